#!/bin/sh
# a fleet
#
#   launch.sh NODE   starts the part of the fleet on one node, from 0 to 1; run it on each
#   launch.sh one    starts a single instance, to replay a trace on for "reprise fit"
#
# NODES lists the hosts of the 2 nodes in their order. Clients connect to PORT on node 0, and all
# servers listen on HOST, by default 0.0.0.0.
# MODEL is the Hugging Face id or the path of the checkpoint.
# PORTS is the first instance's port, from which the others follow in steps of 10, or a list of them
# all. METRICS_PORT is the router's.
# The router is vllm-router --policy cache_aware --cache-threshold 1.0.
# The script places the servers, so it leaves out your --port.
# Of your variables, the servers get these only if you export them: HF_TOKEN.
# The fleet needs a GPU memory utilization above 0.9, and relies on the default of vllm-0.36. An
# older version may not start with it: size the fleet again with its engine.rules.

PORT=${PORT:-9000}
PORTS=${PORTS:-8100}
METRICS_PORT=${METRICS_PORT:-29000}
MODEL=${MODEL:-Qwen/Qwen3-8B}
: "${API_KEY:?set it to the value of --api-key}"
: "${MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY:?set it to the value of secretAccessKey in --model-loader-extra-config}"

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
nodes 2
# instance 0, on 4 h100-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3 VLLM_ATTENTION_BACKEND=FLASHINFER \
vllm serve "$MODEL" --tensor-parallel-size=4 --gpu-memory-utilization=0.973 --api-key "$API_KEY" --trust-remote-code --enable-auto-tool-choice --tool-call-parser hermes --served-model-name 'it'\''s $(prod)' --speculative-config '{"method": "eagle3", "model": "RedHatAI/Qwen3-8B-speculator.eagle3", "num_speculative_tokens": 3}' --model-loader-extra-config '{"concurrency": 8, "aws": {"secretAccessKey": "'"$MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY"'"}}' --host "$HOST" --port "$(port 0)" &
started
# instance 1, on 4 h100-sxm GPUs
CUDA_VISIBLE_DEVICES=4,5,6,7 VLLM_ATTENTION_BACKEND=FLASHINFER \
vllm serve "$MODEL" --tensor-parallel-size=4 --gpu-memory-utilization=0.973 --api-key "$API_KEY" --trust-remote-code --enable-auto-tool-choice --tool-call-parser hermes --served-model-name 'it'\''s $(prod)' --speculative-config '{"method": "eagle3", "model": "RedHatAI/Qwen3-8B-speculator.eagle3", "num_speculative_tokens": 3}' --model-loader-extra-config '{"concurrency": 8, "aws": {"secretAccessKey": "'"$MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY"'"}}' --host "$HOST" --port "$(port 1)" &
started
await "http://$(host 0):$(port 0)" "http://$(host 0):$(port 1)" "http://$(host 1):$(port 2)"
vllm-router --policy cache_aware --cache-threshold 1.0 --worker-startup-timeout-secs 3600 --worker-startup-check-interval 1 --worker-urls "http://$(host 0):$(port 0)" "http://$(host 0):$(port 1)" "http://$(host 1):$(port 2)" --host "$HOST" --port "$PORT" --prometheus-host "$HOST" --prometheus-port "$METRICS_PORT" &
started
;;
1)
nodes 2
# instance 2, on 4 h100-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3 VLLM_ATTENTION_BACKEND=FLASHINFER \
vllm serve "$MODEL" --tensor-parallel-size=4 --gpu-memory-utilization=0.973 --api-key "$API_KEY" --trust-remote-code --enable-auto-tool-choice --tool-call-parser hermes --served-model-name 'it'\''s $(prod)' --speculative-config '{"method": "eagle3", "model": "RedHatAI/Qwen3-8B-speculator.eagle3", "num_speculative_tokens": 3}' --model-loader-extra-config '{"concurrency": 8, "aws": {"secretAccessKey": "'"$MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY"'"}}' --host "$HOST" --port "$(port 2)" &
started
;;
one)
nodes 1
VLLM_ATTENTION_BACKEND=FLASHINFER \
vllm serve "$MODEL" --tensor-parallel-size=4 --gpu-memory-utilization=0.973 --api-key "$API_KEY" --trust-remote-code --enable-auto-tool-choice --tool-call-parser hermes --served-model-name 'it'\''s $(prod)' --speculative-config '{"method": "eagle3", "model": "RedHatAI/Qwen3-8B-speculator.eagle3", "num_speculative_tokens": 3}' --model-loader-extra-config '{"concurrency": 8, "aws": {"secretAccessKey": "'"$MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY"'"}}' --host "$HOST" --port "$PORT" &
started
;;
*)
echo "usage: $0 [0..1|one]" >&2
exit 2
;;
esac

while :; do supervise; done
