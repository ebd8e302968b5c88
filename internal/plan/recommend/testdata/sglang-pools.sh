#!/bin/sh
# a fleet
#
#   launch.sh        starts the fleet
#   launch.sh one    starts a single instance, to replay a trace on for "reprise fit"
#   launch.sh POOL   starts a single instance of a pool: prefill, decode
#
# Clients connect to HOST and PORT. HOST is 127.0.0.1, unless you set it: 0.0.0.0 lets other
# machines in.
# MODEL is the Hugging Face id or the path of the checkpoint.
# PORTS is the first instance's port, from which the others follow in steps of 10, or a list of them
# all. METRICS_PORT is the router's.
# The router is sglang-router --prefill-policy round_robin --decode-policy cache_aware
# --cache-threshold 1.0.

PORT=${PORT:-30000}
PORTS=${PORTS:-8100}
METRICS_PORT=${METRICS_PORT:-29000}
MODEL=${MODEL:-Qwen/Qwen3-8B}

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
nodes 1
# prefill instance 0, on 1 h100-sxm GPU
CUDA_VISIBLE_DEVICES=0 \
sglang serve --model-path "$MODEL" --tp-size 1 --disaggregation-mode prefill --disaggregation-bootstrap-port 8998 --host "$HOST" --port "$(port 0)" &
started
# prefill instance 1, on 1 h100-sxm GPU
CUDA_VISIBLE_DEVICES=1 \
sglang serve --model-path "$MODEL" --tp-size 1 --disaggregation-mode prefill --disaggregation-bootstrap-port 8999 --host "$HOST" --port "$(port 1)" &
started
# decode instance 2, on 1 h100-sxm GPU
CUDA_VISIBLE_DEVICES=2 \
sglang serve --model-path "$MODEL" --tp-size 1 --disaggregation-mode decode --host "$HOST" --port "$(port 2)" &
started
python3 -m sglang_router.launch_router --prefill-policy round_robin --decode-policy cache_aware --cache-threshold 1.0 --worker-startup-timeout-secs 3600 --worker-startup-check-interval 1 --pd-disaggregation --prefill "http://$(host 0):$(port 0)" 8998 --prefill "http://$(host 0):$(port 1)" 8999 --decode "http://$(host 0):$(port 2)" --host "$HOST" --port "$PORT" --prometheus-host "$HOST" --prometheus-port "$METRICS_PORT" &
started
;;
one)
nodes 1
sglang serve --model-path "$MODEL" --tp-size 1 --host "$HOST" --port "$PORT" &
started
;;
prefill)
nodes 1
sglang serve --model-path "$MODEL" --tp-size 1 --disaggregation-mode prefill --disaggregation-bootstrap-port 8998 --host "$HOST" --port "$PORT" &
started
;;
decode)
nodes 1
sglang serve --model-path "$MODEL" --tp-size 1 --disaggregation-mode decode --host "$HOST" --port "$PORT" &
started
;;
*)
echo "usage: $0 [0|one|prefill|decode]" >&2
exit 2
;;
esac

while :; do supervise; done
