# Small, slow instances for the day of traffic.yaml; see docs/scaling.md.
#
#   reprise simulate examples/scaling/day.yaml --trace day.jsonl

trace: {path: day.jsonl}
engine: {max_num_seqs: 4}
latency: {model: fixed, prefill_ms: 1000, decode_ms: 150}
sla: {ttft_ms: 10000}
cluster:
  num_instances: 2
  usd_per_gpu_hour: 2.40
  router: {mode: least_loaded}
  scaling: {policy: utilization, min: 2, max: 16, interval_ms: 30000, startup_ms: 90000, cooldown_ms: 300000}
