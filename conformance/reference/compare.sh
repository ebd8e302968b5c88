#!/usr/bin/env bash
# compare.sh FOLDER [SEED]: lets AISimulate and the schedulers of vLLM and SGLang decide random
# workloads, and names the cases that Reprise decides differently. It also checks the flags of
# --server-command against both servers' argument parsers, and the readers of logs and metrics against
# both engines' loggers. Packages and cases stay in FOLDER.
#
#   VERSIONS  newest (default): vLLM and SGLang as the package index has them today, 1,000 cases of each kind
#             and all recorded scenarios of testdata/loggers
#             pinned: the versions that the newest rule sets follow, and few cases
#   VLLM, SGLANG  one version instead, such as 0.5.23
#   CASES     another number of cases
#   ONLY      some of: aisimulate vllm sglang
#
# The schedulers run without a GPU, in the Python environment that `make e2e` installs.
# A package that cannot be installed is skipped with a one-line notice.
set -euo pipefail

declare -A scenarios=([vllm]= [sglang]=)
case ${VERSIONS:-newest} in
newest) replays=1000 vllm_cases=1000 sglang_cases=1000 ;;
pinned)
	replays=100 vllm_cases=40 sglang_cases=20 VLLM=${VLLM:-0.36.0} SGLANG=${SGLANG:-1.0.1}
	scenarios=([vllm]="cancelled compute" [sglang]=cancelled)
	;;
*)
	echo "reference: VERSIONS: $VERSIONS: want newest or pinned" >&2
	exit 2
	;;
esac

mkdir -p "$1"
folder=$(cd "$1" && pwd)
seed=${2:-0}
cd "$(dirname "${BASH_SOURCE[0]}")"
cases=$folder/cases
torch=${REPRISE_E2E_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/reprise/e2e}/venv/bin/python
export PYTHONDONTWRITEBYTECODE= DYN_LOG=error # SGLang is imported twice

# install NAME PIP-ARGUMENT...: into an environment of its own.
install() {
	local python=$folder/$1/bin/python
	{ [ -x "$python" ] || python3.11 -m venv "$folder/$1"; } &&
		"$python" -m pip install -qqq --disable-pip-version-check --retries 0 --timeout 30 --no-compile --upgrade "${@:2}"
}

simulator() {
	if ! install aisimulate ai-dynamo-runtime==1.6.1; then
		echo "reference: skipped: ai-dynamo-runtime cannot be installed"
		return
	fi
	for backend in vllm sglang trtllm; do
		"$folder/aisimulate/bin/python" aisimulate_replay.py $backend "$cases/aisimulate-$backend" "${CASES:-$replays}" "$seed"
	done
	"$folder/aisimulate/bin/python" aisimulate_graphs.py "$cases/graphs" "${CASES:-100}" "$seed"
}

# scheduler NAME VERSION COUNT [PACKAGE...]: without its dependencies, which are CUDA builds.
scheduler() {
	if [ ! -x "$torch" ]; then
		echo "reference: skipped: $1 needs the environment of make e2e"
	elif ! install "$1" --no-deps --only-binary :all: "$1${2:+==$2}" "${@:4}"; then
		echo "reference: skipped: $1 $2 cannot be installed"
	elif ! PYTHONPATH=$folder/$1/lib/python3.11/site-packages "$torch" draw.py "$1" "$folder" "${CASES:-$3}" "$seed" ${scenarios[$1]} 2>"$folder/$1.log"; then
		tail -n 30 "$folder/$1.log" >&2
		echo "reference: draw.py cannot drive this version of $1; see $folder/$1.log" >&2
		status=1
	elif ! PYTHONPATH=$folder/$1/lib/python3.11/site-packages "$torch" server_flags.py "$1" "$cases/flags-$1.json" 2>"$folder/$1.log"; then
		tail -n 30 "$folder/$1.log" >&2
		echo "reference: server_flags.py cannot read the flags of this version of $1; see $folder/$1.log" >&2
		status=1
	fi
}

# readers: tests them on the new scenarios, and their marks on the engines' sources.
readers() {
	[ ! -d "$folder/loggers" ] || REPRISE_LOGGERS=$folder/loggers REPRISE_ENGINES=$folder go test -count=1 -run 'TestLoggers|TestMarks' \
		../../internal/servers/{traffic,enginelog} ../../internal/questions/verdict
}

rm -rf "$cases" "$folder/loggers"
mkdir "$cases"
status=0
for part in ${ONLY:-aisimulate vllm sglang}; do
	case $part in
	aisimulate) simulator ;;
	vllm) scheduler vllm "${VLLM:-}" $vllm_cases ;;
	sglang) scheduler sglang "${SGLANG:-}" $sglang_cases 'meteorjson<4' orjson dill xxhash zstandard ;;
	*)
		echo "reference: ONLY: $part: want aisimulate, vllm or sglang" >&2
		exit 2
		;;
	esac
done

if REPRISE_ORACLE=$cases go test -count=1 -timeout 1h .. ../../internal/servers/servercmd >"$folder/differences.txt" 2>&1; then
	echo "reference: no case differs"
else
	grep -e '--- FAIL' "$folder/differences.txt" || cat "$folder/differences.txt"
	echo "reference: cases differ; see $folder/differences.txt, and CONTRIBUTING.md for how to add a version" >&2
	status=1
fi
if ! readers >"$folder/misread.txt" 2>&1; then
	cat "$folder/misread.txt"
	echo "reference: logs or metrics are misread; they are in $folder/loggers" >&2
	status=1
fi
exit $status
