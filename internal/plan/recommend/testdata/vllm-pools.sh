#!/bin/sh
# a fleet
#
#   launch.sh NODE   starts the part of the fleet on one node, from 0 to 3; run it on each
#   launch.sh one    starts a single instance, to replay a trace on for "reprise fit"
#   launch.sh POOL   starts a single instance of a pool: prefill, decode
#
# NODES lists the hosts of the 4 nodes in their order. Clients connect to PORT on node 0, and all
# servers listen on HOST, by default 0.0.0.0.
# MODEL is the Hugging Face id or the path of the checkpoint.
# PORTS is the first instance's port, from which the others follow in steps of 10, or a list of them
# all. METRICS_PORT is the router's.
# A single instance on several nodes needs NODES too, and each node's number as a second argument.
# The router is vllm-router --prefill-policy consistent_hash --decode-policy consistent_hash;
# clients must name their session in the header X-Session-ID.
# vLLM's recipes serve deepseek-ai/DeepSeek-V3 with --trust-remote-code, which runs code from its
# repository: set TRUST_REMOTE_CODE=1 to allow that.

PORT=${PORT:-8000}
PORTS=${PORTS:-8100}
METRICS_PORT=${METRICS_PORT:-29000}
MODEL=${MODEL:-deepseek-ai/DeepSeek-V3}

set -f
pids=
# nodes N: what follows runs on N nodes.
nodes() {
	if [ "$1" = 1 ]; then
		HOST=${HOST:-127.0.0.1}
		NODES=$HOST
	else
		HOST=${HOST:-0.0.0.0}
		NODES=$(printf %s "$NODES" | tr , ' ')
	fi
	if [ "$(set -- $NODES; echo $#)" != "$1" ]; then
		echo "$0: NODES must list the hosts of $1 nodes, separated by spaces" >&2
		exit 2
	fi
}
host() { n=$1; set -- $NODES; shift "$n"; echo "$1"; }
port() {
	n=$1; set -- $PORTS
	if [ $# = 1 ]; then echo $(($1 + 10 * n)); else shift "$n"; echo "$1"; fi
}
started() { pids="$pids $!"; }
stop() {
	trap '' HUP INT TERM
	kill $pids 2>/dev/null
	wait
	exit "$1"
}
# supervise: waits a second. If one process has ended, it ends the others.
supervise() {
	sleep 1
	for pid in $pids; do
		kill -0 "$pid" 2>/dev/null && continue
		wait "$pid"
		stop $?
	done
}
trap 'stop 129' HUP
trap 'stop 130' INT
trap 'stop 143' TERM

# await URL...: waits until these servers have started.
await() {
	for url; do
		echo "$0: waiting for $url" >&2
		while python3 -I -S -c "$probe" "$url/health" 2>/dev/null; [ $? = 1 ]; do supervise; done
	done
}
probe='import ssl, sys, urllib.request as r
r.build_opener(r.ProxyHandler({}), r.HTTPSHandler(context=ssl._create_unverified_context())).open(sys.argv[1], timeout=5)'

case "$#:${2-}" in [012]:|2:[0-9]*) ;; *) echo "$0: takes no flags: add them to the server's command in this script" >&2; exit 2 ;; esac
case "${1:-0}" in
0)
nodes 4
# prefill instance 0, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 0)" VLLM_NIXL_SIDE_CHANNEL_PORT=5600 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --master-addr "$(host 0)" --host "$HOST" --port "$(port 0)" &
started
await "http://$(host 0):$(port 0)" "http://$(host 2):$(port 1)"
vllm-router --prefill-policy consistent_hash --decode-policy consistent_hash --intra-node-data-parallel-size 16 --worker-startup-timeout-secs 3600 --worker-startup-check-interval 1 --vllm-pd-disaggregation --prefill "http://$(host 0):$(port 0)" --decode "http://$(host 2):$(port 1)" --host "$HOST" --port "$PORT" --prometheus-host "$HOST" --prometheus-port "$METRICS_PORT" &
started
;;
1)
nodes 4
# prefill instance 0, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 1)" VLLM_NIXL_SIDE_CHANNEL_PORT=5600 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --master-addr "$(host 0)" --headless &
started
;;
2)
nodes 4
# decode instance 1, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 2)" VLLM_NIXL_SIDE_CHANNEL_PORT=5610 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_low_latency --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --master-addr "$(host 2)" --host "$HOST" --port "$(port 1)" &
started
;;
3)
nodes 4
# decode instance 1, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 3)" VLLM_NIXL_SIDE_CHANNEL_PORT=5610 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_low_latency --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --master-addr "$(host 2)" --headless &
started
;;
one)
nodes 2
case "${2:-0}" in
0)
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --master-addr "$(host 0)" --host "$HOST" --port "$PORT" &
started
;;
1)
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --master-addr "$(host 0)" --headless &
started
;;
*)
echo "usage: $0 $1 [0..1]" >&2
exit 2
;;
esac
;;
prefill)
nodes 2
case "${2:-0}" in
0)
VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 0)" VLLM_NIXL_SIDE_CHANNEL_PORT=5600 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --master-addr "$(host 0)" --host "$HOST" --port "$PORT" &
started
;;
1)
VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 1)" VLLM_NIXL_SIDE_CHANNEL_PORT=5600 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_high_throughput --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --master-addr "$(host 0)" --headless &
started
;;
*)
echo "usage: $0 $1 [0..1]" >&2
exit 2
;;
esac
;;
decode)
nodes 2
case "${2:-0}" in
0)
VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 0)" VLLM_NIXL_SIDE_CHANNEL_PORT=5610 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_low_latency --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --master-addr "$(host 0)" --host "$HOST" --port "$PORT" &
started
;;
1)
VLLM_NIXL_SIDE_CHANNEL_HOST="$(host 1)" VLLM_NIXL_SIDE_CHANNEL_PORT=5610 \
vllm serve "$MODEL" --enable-expert-parallel --tensor-parallel-size 1 --data-parallel-size 16 --all2all-backend deepep_low_latency --gpu-memory-utilization 0.92 --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}' ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --master-addr "$(host 0)" --headless &
started
;;
*)
echo "usage: $0 $1 [0..1]" >&2
exit 2
;;
esac
;;
*)
echo "usage: $0 [0..3|one|prefill|decode]" >&2
exit 2
;;
esac

while :; do supervise; done
