#!/usr/bin/env bash
# compare.sh FOLDER [SEED]: lets AISimulate and the schedulers of vLLM and SGLang decide random
# workloads, and names the cases that Reprise decides differently. It also checks the flags of
# --server-command and the drafters of launch scripts against both servers' argument parsers, and
# the readers of logs and metrics against both engines' loggers. Packages and cases stay in FOLDER.
#
#   VERSIONS  newest (default): vLLM and SGLang as the package index has them today, 1,000 cases of each kind
#             and all recorded scenarios of test/testdata/loggers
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
	replays=100 vllm_cases=40 sglang_cases=20 VLLM=${VLLM:-0.36.0} SGLANG=${SGLANG:-1.0.2}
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
e2e=${REPRISE_E2E_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/reprise/e2e}
torch=$e2e/venv/bin/python
export PYTHONDONTWRITEBYTECODE= DYN_LOG=error # child processes import the same modules

# install NAME PIP-ARGUMENT...: into an environment of its own.
install() { ../../../internal/testkit/pip-install.sh "$folder/$1" --upgrade "${@:2}"; }

# ai-dynamo-runtime 1.6.1 has AISimulate 0.13, which the aisimulate rules follow. 1.8.0 has AISim 0.15, which differs.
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

# provide NAME VERSION [PACKAGE...]: links FOLDER/engines/NAME to a folder of packages with that engine.
# If make e2e has not installed the version, it is installed without its dependencies, which are CUDA builds.
provide() {
	local packages
	for packages in "$e2e/$1-$2" "$e2e/$1/lib/python3.11/site-packages"; do
		if [ -d "$packages/$1-$2.dist-info" ]; then
			ln -sr "$packages" "$folder/engines/$1"
			return
		fi
	done
	VENV_PYTHON=python3.11 install "$1" --no-deps --only-binary :all: "$1${2:+==$2}" "${@:3}" &&
		ln -sr "$folder/$1/lib/python3.11/site-packages" "$folder/engines/$1"
}

# scheduler NAME VERSION COUNT [PACKAGE...]
scheduler() {
	if [ ! -x "$torch" ]; then
		echo "reference: skipped: $1 needs the environment of make e2e"
	elif ! provide "$1" "$2" "${@:4}"; then
		echo "reference: skipped: $1 $2 cannot be installed"
	elif ! PYTHONPATH=$folder/engines/$1 "$torch" draw.py "$1" "$folder" "${CASES:-$3}" "$seed" ${scenarios[$1]} 2>"$folder/$1.log"; then
		tail -n 30 "$folder/$1.log" >&2
		echo "reference: draw.py cannot drive this version of $1; see $folder/$1.log" >&2
		status=1
	fi
}

# decisions: compares Reprise with the new cases and flags. It leaves out the slow tests that read neither.
decisions() {
	local differs=0
	REPRISE_ORACLE=$cases ${GO_TEST:-go test} -count=1 -timeout 1h -skip 'TestTracesHave|TestBuckets' .. || differs=1
	REPRISE_ORACLE=$cases ${GO_TEST:-go test} -count=1 -short ../../../internal/servers/servercmd || differs=1
	return $differs
}

# readers: tests them on the new scenarios, and their marks on the engines' sources.
readers() {
	[ ! -d "$folder/loggers" ] || REPRISE_LOGGERS=$folder/loggers REPRISE_ENGINES=$folder/engines ${GO_TEST:-go test} -count=1 -run 'TestLoggers|TestMarks' \
		../../../internal/servers/{traffic,enginelog} ../../../internal/plan/explain/health
}

rm -rf "$cases" "$folder/loggers" "$folder/engines"
mkdir "$cases" "$folder/engines"
${GO:-go} build -o "$folder/reprise" ../../../cmd/reprise # it writes the launch scripts for drafters.py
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

if [ -e "$cases/wrong-drafters" ]; then
	echo "reference: launch scripts start other drafters than were simulated; see above" >&2
	status=1
fi
if decisions >"$folder/differences.txt" 2>&1; then
	echo "reference: no case differs"
else
	grep -e '--- FAIL' "$folder/differences.txt" || cat "$folder/differences.txt"
	echo "reference: cases differ; see $folder/differences.txt, and MAINTAINING.md for how to add a version" >&2
	status=1
fi
if ! readers >"$folder/misread.txt" 2>&1; then
	cat "$folder/misread.txt"
	echo "reference: logs or metrics are misread; they are in $folder/loggers" >&2
	status=1
fi
exit $status
