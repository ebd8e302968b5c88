# The scaling policies that docs/scaling.md compares on day.yaml.
policy:
  utilization: {cluster.scaling.policy: utilization}
  queue: {cluster.scaling.policy: queue}
  slo: {cluster.scaling.policy: slo}
  hpa: {cluster.scaling.policy: hpa, cluster.scaling.hpa.triggers: [{metric: running, threshold: 4}]}
  planner:
    cluster.scaling.policy: planner
    cluster.scaling.max: null
    cluster.scaling.planner: {optimization_target: sla, load_predictor: constant, enable_load_scaling: true, max_gpu_budget: 64}
  fixed at 3: {cluster.num_instances: 3, cluster.scaling.min: 3, cluster.scaling.max: 3}
