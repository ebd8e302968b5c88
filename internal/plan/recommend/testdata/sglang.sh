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
# A single instance on several nodes needs NODES too, and each node's number as a second argument.
# The router is sglang-router --policy round_robin.
# The script places the servers, so it leaves out your --dist-init-addr, --nnodes, --node-rank.
# vLLM's recipes serve deepseek-ai/DeepSeek-V3 with --trust-remote-code, which runs code from its
# repository: set TRUST_REMOTE_CODE=1 to allow that.

PORT=${PORT:-30000}
PORTS=${PORTS:-8100}
METRICS_PORT=${METRICS_PORT:-29000}
MODEL=${MODEL:-deepseek-ai/DeepSeek-V3}
: "${API_KEY:?set it to the value of --api-key}"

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

case "$#:${2-}" in [012]:|2:[0-9]*) ;; *) echo "$0: takes no flags: add them to the server's command in this script" >&2; exit 2 ;; esac
case "${1:-0}" in
0)
nodes 2
# instance 0, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK=512 \
sglang serve --model-path "$MODEL" --tp 16 --attn-dp-size 16 --moe-a2a-backend deepep --api-key "$API_KEY" --enable-two-batch-overlap --mem-fraction-static 0.8 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --dist-init-addr "$(host 0):5000" --host "$HOST" --port "$(port 0)" &
started
python3 -m sglang_router.launch_router --policy round_robin --api-key "$API_KEY" --worker-startup-timeout-secs 3600 --worker-startup-check-interval 1 --worker-urls "http://$(host 0):$(port 0)" --host "$HOST" --port "$PORT" --prometheus-host "$HOST" --prometheus-port "$METRICS_PORT" &
started
;;
1)
nodes 2
# instance 0, on 8 h200-sxm GPUs
CUDA_VISIBLE_DEVICES=0,1,2,3,4,5,6,7 SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK=512 \
sglang serve --model-path "$MODEL" --tp 16 --attn-dp-size 16 --moe-a2a-backend deepep --api-key "$API_KEY" --enable-two-batch-overlap --mem-fraction-static 0.8 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --dist-init-addr "$(host 0):5000" --host "$HOST" --port "$(port 0)" &
started
;;
one)
nodes 2
case "${2:-0}" in
0)
SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK=512 \
sglang serve --model-path "$MODEL" --tp 16 --attn-dp-size 16 --moe-a2a-backend deepep --api-key "$API_KEY" --enable-two-batch-overlap --mem-fraction-static 0.8 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 0 --dist-init-addr "$(host 0):5000" --host "$HOST" --port "$PORT" &
started
;;
1)
SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK=512 \
sglang serve --model-path "$MODEL" --tp 16 --attn-dp-size 16 --moe-a2a-backend deepep --api-key "$API_KEY" --enable-two-batch-overlap --mem-fraction-static 0.8 ${TRUST_REMOTE_CODE:+--trust-remote-code} --nnodes 2 --node-rank 1 --dist-init-addr "$(host 0):5000" --host "$HOST" --port "$PORT" &
started
;;
*)
echo "usage: $0 $1 [0..1]" >&2
exit 2
;;
esac
;;
*)
echo "usage: $0 [0..1|one]" >&2
exit 2
;;
esac

while :; do supervise; done
