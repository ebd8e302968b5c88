# A service of three length buckets. The file names no hardware, so give it with flags:
#
#   reprise simulate examples/buckets/minimal.yaml --gpu h100-sxm --model llama-3.1-8b
#
# To let a busy bucket overflow into the others, add --set cluster.global_router.mode=bucket_score.

trace: {path: ../mooncake.jsonl.gz}

cluster:
  meta_store:
    ttl_seconds: 1000
  router:                         # picks the instance, in every bucket alike
    mode: cache_affinity
    load_alpha: 0.1
    prefix_k: 16                  # more blocks than all prompts of the example trace share
    affinity_fan_out: 0
  global_router:                  # picks the bucket
    mode: strict_input_length
    length_penalty_weight: 1      # the three weights are those of bucket_score
    load_weight: 1
    cache_weight: 1
  buckets:
    - name: short
      input_length_min: 0
      input_length_max: 32768
      num_instances: 3
    - name: medium
      input_length_min: 32769
      input_length_max: 81920
      num_instances: 4
    - name: long
      input_length_min: 81921
      input_length_max: 131072
      num_instances: 3
