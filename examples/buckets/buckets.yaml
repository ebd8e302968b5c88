# Three isolated pools for short, medium and long prompts.
#
#   reprise simulate examples/buckets/buckets.yaml --out run
#   reprise explain run request_701
#
# README.md has a study of this setup. Omitted keys have their defaults:
# docs/configuration.md.

trace:
  path: ../mooncake.jsonl.gz          # 1,000 generated chat requests

arrival:
  speedup: 2                          # twice the trace's rate, with occasional overload

engine:
  block_size: 64                      # tokens in a KV block
  max_num_batched_tokens: 8192

latency:                              # these also decide the size of the KV cache
  gpu: h100-sxm
  model_name: llama-3.1-8b

cluster:
  buckets:                            # bounds are inclusive; order does not matter
    - {name: short,  input_length_min: 0,     input_length_max: 8192,  num_instances: 2}
    - {name: medium, input_length_min: 8193,  input_length_max: 32768, num_instances: 3}
    - {name: long,   input_length_min: 32769, input_length_max: null,  num_instances: 3}

  global_router:                      # picks the bucket
    mode: strict_input_length         # by prompt length

  router:                             # picks the instance in it
    mode: least_tokens                # fewest prompt tokens to compute

  meta_store:                         # tracks which instance of a bucket has which blocks
    ttl_seconds: 1000
    withdraw_delay_ms: 0              # above 0: evicted blocks stay listed for this long

  cache:                              # tiers below GPU memory
    l1_gib: 128                       # CPU offload: host memory per instance
    l1_gbps: 32GB/s
    remote_gbps: 100Gbit/s            # loads from other instances in the bucket
    remote_latency_us: 10
