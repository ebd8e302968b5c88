# One of four busy instances crashes for a minute; see docs/scaling.md.

trace: {path: ../mooncake.jsonl.gz}
latency: {gpu: h100-sxm, model_name: llama-3.1-8b}
cluster:
  num_instances: 4
  faults:
    - {at_ms: 120000, instance: 2, kind: crash, for_ms: 60000, detect_ms: 5000}
