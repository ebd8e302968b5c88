# An hour of synthetic chat requests with long prompts:
#
#   reprise trace generate --spec examples/long-prompts.yaml --out hour.jsonl
#
# mooncake.jsonl.gz holds the first 1,000. Rate, lengths and reuse are close to those of
# Mooncake's public conversation trace.

tasks: 12000
seed: 7
block_size: 512

arrival: {process: gamma, rate: 3.33, cv: 2}     # per second, in bursts

system_prefix_tokens: 512      # shared by all prompts
prefix_groups: 600             # each request belongs to one group, as if it were about a document
shared_prefix_ratio: 0.5       # and shares the first half of its input with it

input: {distribution: lognormal, mean: 11500, std: 15000, min: 256, max: 120000}
output: {distribution: lognormal, mean: 340, std: 250, min: 1, max: 2000}
