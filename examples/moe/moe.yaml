# Sixteen calls with the experts that a real model chose for them; see docs/models.md.
trace: {path: text.jsonl}
engine: {tensor_parallel_size: 4}
latency: {gpu: l4, model_name: granite-3.1-1b-a400m, expert_parallel_size: 4, request_us: 0}
