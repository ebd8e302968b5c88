# A vLLM Deployment that KEDA scales on its requests and its TTFT; see docs/scaling.md.
apiVersion: apps/v1
kind: Deployment
metadata: {name: chat}
spec:
  selector: {matchLabels: {app: chat}}
  template:
    metadata: {labels: {app: chat}}
    spec:
      containers:
        - name: vllm
          image: vllm/vllm-openai:v0.35.0
          args: [Qwen/Qwen3-32B, --tensor-parallel-size, "2"]
          ports: [{name: http, containerPort: 8000}]
          resources: {limits: {nvidia.com/gpu: 2}}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: chat}
spec:
  selector: {matchLabels: {app: chat}}
  podMetricsEndpoints: [{port: http, interval: 15s}]
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: chat}
spec:
  scaleTargetRef: {name: chat}
  minReplicaCount: 1
  maxReplicaCount: 8
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: sum(vllm:num_requests_running) + sum(vllm:num_requests_waiting)
        threshold: "8"
    - type: prometheus
      metricType: Value
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: histogram_quantile(0.95, sum by (le) (rate(vllm:time_to_first_token_seconds_bucket[2m])))
        threshold: "2"
