# Variants of buckets.yaml, all on eight GPUs; README.md discusses them.
variant:
  one pool: {cluster.buckets: null, cluster.num_instances: 8}
  strict: {cluster.global_router.mode: strict_input_length}
  lower borders:
    cluster.buckets:
      - {name: short, input_length_min: 0, input_length_max: 4096, num_instances: 1}
      - {name: medium, input_length_min: 4097, input_length_max: 16384, num_instances: 3}
      - {name: long, input_length_min: 16385, input_length_max: null, num_instances: 4}
  higher borders:
    cluster.buckets:
      - {name: short, input_length_min: 0, input_length_max: 16384, num_instances: 4}
      - {name: medium, input_length_min: 16385, input_length_max: 49152, num_instances: 2}
      - {name: long, input_length_min: 49153, input_length_max: null, num_instances: 2}
  score: {cluster.global_router.mode: bucket_score}
  score, no cache: {cluster.global_router.mode: bucket_score, cluster.global_router.cache_weight: 0}
  score by slots: {cluster.global_router.mode: bucket_score, cluster.global_router.load_basis: slots}
  spill: {cluster.global_router.mode: spill}
  round robin: {cluster.router.mode: round_robin}
  affinity: {cluster.router.mode: cache_affinity}
  longer key: {cluster.router.mode: cache_affinity, cluster.router.prefix_k: 16}
