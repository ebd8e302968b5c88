# Two ways to shorten the gaps between tokens on eight instances; see docs/pools.md.
setup:
  large chunks: {cluster.num_instances: 8, engine.max_num_batched_tokens: 8192}
  small chunks: {cluster.num_instances: 8, engine.max_num_batched_tokens: 512}
  5+3: {cluster.prefill.num_instances: 5, cluster.decode.num_instances: 3}
