# One of four busy instances crashes for a minute; see docs/faults.md.

trace: {path: ../mooncake.jsonl.gz}
arrival: {speedup: 2}
cluster:
  num_instances: 4
  faults:
    - {at_ms: 90000, instance: 2, kind: crash, for_ms: 60000, detect_ms: 5000}
