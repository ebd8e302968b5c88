#!/usr/bin/env bash
# run.sh INSTALL OUT: compares how much free runs of an agent and replays of one vary, in the new folder OUT.
# vLLM downloads the model from Hugging Face.
# INSTALL is the folder that e2e/env/install.sh filled. reprise must be on the PATH.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
install=$1 out=$2 n=${REPETITIONS:-10} port=${PORT:-8000}
server=http://127.0.0.1:$port recorder=http://127.0.0.1:$((port + 1))
mkdir "$out"
trap 'kill $(jobs -p) 2>/dev/null' EXIT

# await URL waits for the last background job to answer, and fails if that job has ended.
await() {
	until curl --silent --fail --output /dev/null "$1"; do
		kill -0 $!
		sleep 0.5
	done
}

record() {
	reprise record --upstream "$server" --listen "${recorder#http://}" --out "$out/$1.jsonl" &
	await "$recorder/reprise/v1/status"
	PYTHONPATH=$here/../../integrations/agent python3 "$here/agent.py" "$recorder" smol
	kill -TERM $!
	wait $!
}

VLLM_NO_USAGE_STATS=1 TORCHDYNAMO_DISABLE=1 OMP_NUM_THREADS=1 VLLM_CPU_KVCACHE_SPACE=1 \
	VLLM_ENABLE_V1_MULTIPROCESSING=0 VLLM_PLUGINS=reprise,reprise_status \
	"$install/venv/bin/python" -m vllm.entrypoints.openai.api_server \
	--model "${MODEL:-HuggingFaceTB/SmolLM2-135M-Instruct}" --served-model-name smol --host 127.0.0.1 --port "$port" \
	--dtype float32 --enforce-eager --distributed-executor-backend uni --block-size 32 \
	--max-model-len 1024 --max-num-batched-tokens 128 --max-num-seqs 4 \
	--enable-prompt-tokens-details --enable-per-request-metrics --enable-scale-out >"$out/server.log" 2>&1 &
await "$server/health"

record warm-up
for i in $(seq "$n"); do
	record "free-$i"
done
reprise replay "$out/free-1.jsonl" --target "$server" --tokens exact -n "$n" --out "$out/replayed" >&2
reprise compare --variation "$out"/free-*.jsonl -- "$out/replayed" --md
