# 1,000 chat requests on four H100 GPUs that serve Llama-3.1-8B. The memory decides the number of KV blocks.
#
#   reprise simulate examples/hardware.yaml
trace: {path: mooncake.jsonl.gz}
engine: {block_size: 16}
cluster: {num_instances: 4}
latency: {gpu: h100-sxm, model_name: llama-3.1-8b}
sla: {ttft_ms: 2000, tpot_ms: 50}
