#!/usr/bin/env bash
# serve.sh FOLDER dense|moe|moe-v2|sglang PORT [FLAG...]: one of the servers of the end-to-end tests, in the foreground.
#
#   dense    V1 runner, a KV pool for about one long request and a half, so that requests are preempted;
#            it schedules by priority, and by arrival among equal ones; it has one slot for LoRA adapters,
#            which a test loads and unloads
#   moe      V1 runner that schedules ahead as on a GPU (async_cpu), a dense layer and 3 with 16 experts, top 4;
#            a KV pool for four long requests
#   moe-v2   the same model on Model Runner V2 in Triton's interpreter, with vLLM's own trace replay and
#            returned routes; NEWER_VLLM may name a folder in which pip has installed a release for CUDA
#   sglang   the same model on SGLang, with overlap scheduling, mixed chunks, returned experts, and a KV pool
#            for two long requests, so that requests are retracted
#
# FOLDER comes from install.sh. The plug-ins read their settings from the environment
# (the READMEs in integrations). Further flags go to vLLM, and override those below.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
if [ $# -lt 3 ]; then
	echo "serve.sh: want FOLDER dense|moe|moe-v2|sglang PORT" >&2
	exit 2
fi
folder=$1 kind=$2 port=$3
shift 3
if [ ! -x "$folder/venv/bin/python" ]; then
	echo "serve.sh: $folder: no server is installed there: want install.sh $folder before" >&2
	exit 2
fi
export HF_HUB_OFFLINE=1 VLLM_NO_USAGE_STATS=1 DO_NOT_TRACK=1 TORCHDYNAMO_DISABLE=1 OMP_NUM_THREADS=1
unset PYTHONDONTWRITEBYTECODE # nearly all of the time to ready is Python compiling what it imports
model=tiny-moe blocks=256 more=()
case $kind in
dense)
	model=tiny-dense blocks=24 more=(--scheduling-policy priority --enable-lora)
	export VLLM_ALLOW_RUNTIME_LORA_UPDATING=1
	;;
moe)
	blocks=32
	export PYTHONPATH=$here/async_cpu${PYTHONPATH:+:$PYTHONPATH}
	;;
moe-v2)
	more=(--enable-trace-replay --enable-return-routed-experts)
	# Only this server may see the stand-in Triton backend (install.sh).
	export VLLM_USE_V2_MODEL_RUNNER=1 TRITON_INTERPRET=1 PYTHONPATH=$folder/interp${PYTHONPATH:+:$PYTHONPATH}
	if [ "${NEWER_VLLM:-}" ]; then # its Python code with the installed CPU kernels
		rm -rf "$NEWER_VLLM/cpu"
		mkdir -p "$NEWER_VLLM"/cpu/{vllm,vllm.dist-info}
		sed 's/^Version: .*/&+cpu/' "$NEWER_VLLM"/vllm-*.dist-info/METADATA >"$NEWER_VLLM/cpu/vllm.dist-info/METADATA"
		ln -srf -t "$NEWER_VLLM/cpu/vllm" "$NEWER_VLLM"/vllm/* "$folder"/venv/lib/python3.11/site-packages/vllm/_C*.so
		PYTHONPATH+=:$NEWER_VLLM/cpu:$NEWER_VLLM
	fi
	;;
sglang)
	export SGLANG_USE_CPU_ENGINE=1 SGLANG_EXTERNAL_MODEL_PACKAGE=no_models PYTHONPATH=$here/../../conformance/reference
	# The processes meet in a file, because torch's TCP store would listen on all interfaces.
	store=$(mktemp -u)
	export SGLANG_HOST_IP=127.0.0.1 GLOO_SOCKET_IFNAME=lo SGLANG_DISTRIBUTED_INIT_METHOD_OVERRIDE=file://$store
	exec "$folder/sglang/bin/python" "$here/sglang/launch.py" \
		--model-path "$folder/models/$model" --served-model-name tiny --host 127.0.0.1 --port "$port" \
		--device cpu --dtype float32 --attention-backend torch_native --sampling-backend pytorch --grammar-backend none \
		--context-length 512 --max-total-tokens 1024 --chunked-prefill-size 128 --enable-mixed-chunk --disable-shared-experts-fusion --max-running-requests 8 \
		--schedule-conservativeness 0.1 --skip-server-warmup --sleep-on-idle \
		--enable-return-routed-experts --enable-metrics --enable-cache-report
	;;
*)
	echo "serve.sh: $kind: want dense, moe, moe-v2 or sglang" >&2
	exit 2
	;;
esac

export VLLM_CPU_KVCACHE_SPACE=1 VLLM_ENABLE_V1_MULTIPROCESSING=0 VLLM_PLUGINS=${VLLM_PLUGINS-reprise,reprise_status}
exec "$folder/venv/bin/python" "$here/vllm/launch.py" \
	--model "$folder/models/$model" --served-model-name tiny --host 127.0.0.1 --port "$port" \
	--dtype float32 --enforce-eager --distributed-executor-backend uni \
	--max-model-len 512 --block-size 32 --num-gpu-blocks-override "$blocks" \
	--max-num-batched-tokens 128 --max-num-seqs 8 \
	--enable-prompt-tokens-details --enable-per-request-metrics --enable-scale-out "${more[@]}" "$@"
