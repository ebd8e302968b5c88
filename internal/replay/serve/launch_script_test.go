//go:build unix

package serve_test

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// standIns returns a PATH with the real routers, and before them a shell script for each of some programs.
func (s *loopbackRig) standIns(scripts map[string]string) string {
	venv := installVirtualenv(s.T, "routers", "sglang-router==0.3.2", "smg==1.13.0", "vllm-router==0.2.0")
	dir := s.TempDir()
	for name, text := range scripts {
		script := []byte("#!/bin/sh\n" + text + "\n")
		if err := os.WriteFile(filepath.Join(dir, name), script, 0o777); err != nil {
			s.Fatal(err)
		}
	}
	return "PATH=" + dir + ":" + filepath.Join(venv, "bin") + ":" + os.Getenv("PATH")
}

// runForSummary runs the program, and returns the numbers of the summary that it prints.
func (s *loopbackRig) runForSummary(program string, args ...string) gjson.Result {
	s.Helper()
	var remarks bytes.Buffer
	run := exec.Command(program, append(args, "--json")...)
	run.Env = append(os.Environ(), "REPRISE_API_KEY="+s.key)
	run.Stderr = &remarks
	text, err := run.Output()
	if err != nil {
		s.Fatalf("%s: %v\n%s%s", run, err, &remarks, text)
	}
	return gjson.ParseBytes(text)
}

// simulatedEngine stands in for vllm and sglang. It refuses to start without the key, and simulates the server of its
// arguments. A [workerTap] has its port, so it listens on the one that the variable BEHIND_PORT names.
const simulatedEngine = `command=${0##*/}
for word; do
	[ "$word" = "$DROPPED_FLAG" ] || command="$command '$word'"
	case $last in --port) eval "port=\$BEHIND_$word" ;; --api-key) key=$word ;; esac
	last=$word
done
[ "$key" = "$LITELLM_MASTER_KEY" ] || exit 9
exec "$REPRISE" serve --listen "127.0.0.1:$port" --vocabulary 50000 --server-command "$command" $TIMES`

const (
	fixedTimes = "--set latency.model=fixed --set latency.prefill_ms=20 --set latency.decode_ms=10"

	vllmCommand   = "vllm serve tiny --api-key PLANTED --max-num-seqs 4 --block-size 16 --max-model-len 4096"
	sglangCommand = "sglang serve --model-path tiny --api-key PLANTED --max-running-requests 4 --page-size 16 " +
		"--context-length 4096 --max-total-tokens 65536"
)

// launchFleet runs the launch.sh in the rig's folder, and returns the router's URL.
func (s *loopbackRig) launchFleet(tap *workerTap, numInstances int, variables ...string) string {
	var ports, hiddenPorts []string
	for worker := range numInstances {
		hiddenPort := s.freePort()
		port := tap.listenBefore(s, worker, hiddenPort)
		ports = append(ports, port)
		hiddenPorts = append(hiddenPorts, hiddenPort)
		variables = append(variables, "BEHIND_"+port+"="+hiddenPort)
	}

	port := s.freePort()
	script := exec.Command(filepath.Join(s.dir, "launch.sh"))
	script.Env = append(os.Environ(), "TIMES="+fixedTimes, "API_KEY="+s.key,
		"HOST=127.0.0.1", "PORT="+port, "PORTS="+strings.Join(ports, " "), "METRICS_PORT="+s.freePort())
	script.Env = append(script.Env, variables...)
	awaitPage := s.startServer(script)

	for _, hiddenPort := range hiddenPorts {
		awaitPage(hiddenPort, "/health")
	}
	tap.isOpen.Store(true)
	return awaitPage(port, "/readiness")
}

func TestALaunchScriptStartsTheSimulatedFleet(t *testing.T) {
	sharedRig := newStage(t)
	program := sharedRig.buildReprise()
	path := sharedRig.standIns(map[string]string{"vllm": simulatedEngine, "sglang": simulatedEngine})
	trace := filepath.Join(sharedRig.dir, "turns.jsonl")
	mustRunCommand(t, program, append(strings.Fields(`trace generate --tasks 18 --turns 4 --rate 6 --input 256 --output 30
		--set think.distribution=fixed --set think.value=100
		--set turn_input.distribution=fixed --set turn_input.value=16 --out`), trace)...)

	for name, c := range map[string]struct {
		command, flags string
		droppedFlag    string // the servers do not get it, so the fleet must differ from the simulated one
		isReplayed     bool   // the trace is also sent as token ids
		comparesReuse  bool   // of that replay
	}{
		"vllm-router": {command: vllmCommand, isReplayed: true, comparesReuse: true},
		"vllm-router with two pools": {
			command: vllmCommand,
			// Slow prefills make the search choose several prefill instances.
			flags: "--set cluster.prefill.engine.max_num_seqs=1 --set cluster.prefill.latency.prefill_ms=60 " +
				"--set cluster.decode.router.mode=round_robin",
			isReplayed: true,
		},
		"vllm-router without the flag": {command: vllmCommand, droppedFlag: "--enable-scale-out"},
		"sglang-router":                {command: sglangCommand},
		"smg":                          {command: sglangCommand, flags: "--set cluster.router.gateway=smg"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rig := newStage(t)
			search := "recommend --router cache_aware --slo ttft<=150ms --attain 90% --vary seed=1 --max-gpus 8"
			search += " " + fixedTimes + " " + c.flags
			answer := rig.runForSummary(program,
				append(strings.Fields(search), trace, "--out", rig.dir, "--server-command", c.command)...)
			numInstances := int(answer.Get("best.instances").Int())
			runFolder := filepath.Join(t.TempDir(), "run")
			simulated := rig.runForSummary(program, "simulate", rig.dir, "--out", runFolder)
			conversations := readConversations(t, runFolder)
			if !slices.ContainsFunc(conversations, func(turns []turn) bool { return turns[0].worker != conversations[0][0].worker }) {
				t.Fatalf("one worker computes all prompts, so every turn returns to it: %s", answer.Get("best"))
			}

			tap := newWorkerTap()
			router := rig.launchFleet(tap, numInstances, path, "REPRISE="+program, "DROPPED_FLAG="+c.droppedFlag)
			rig.sendAsText(router, conversations)

			// The routers draw among equally loaded workers, and real times differ from simulated ones. In some runs, smg
			// moves about a tenth of the turns. A router that goes by load moves over half.
			const maxGap = 0.25
			realShare, simulatedShare := returnShare(tap.placed(t, conversations)), returnShare(conversations)
			t.Logf("on %d instances, %.2f of the turns return, and %.2f when simulated", numInstances, realShare, simulatedShare)
			expect.Equal(t, "the shares agree", math.Abs(realShare-simulatedShare) <= maxGap, c.droppedFlag == "")

			if c.isReplayed {
				replay := []string{"replay", trace, "--target", router, "--cache-salt", "none"}
				real := rig.runForSummary(program, replay...).Get("repetitions.0.summary")

				const reuse = "prefix_cache_reused_ratio"
				t.Logf("a replay reuses %v, and %v when simulated", real.Get(reuse), simulated.Get(reuse))
				reuseGap := math.Abs(real.Get(reuse).Float() - simulated.Get(reuse).Float())
				expect.Equal(t, "completed calls", real.Get("completed_requests").Int(), 18*4)
				expect.Equal(t, "the reuse differs", c.comparesReuse && reuseGap > 0.02, false)
			}
			expect.Equal(t, "instances that got a request", tap.numUsedWorkers(), numInstances)
		})
	}
}

func TestTheRoutersParseTheirLinesInLaunchScripts(t *testing.T) {
	rig := newStage(t)
	const parse = `exec python -c 'import sys, %s.launch_router as r; r.parse_router_args(sys.argv[1:])._validate_router_args()' "$@"`
	path := rig.standIns(map[string]string{
		"vllm":        "exec sleep 600",
		"sglang":      "exec sleep 600",
		"vllm-router": fmt.Sprintf(parse, "vllm_router"),
		"python3": "[ \"$1\" = -m ] || exit 0\nshift 2\n" + // every server counts as started
			fmt.Sprintf(parse, "sglang_router"),
	})

	for name, nodes := range map[string]string{"vllm": "a b", "vllm-pools": "a b c d", "sglang": "a,b", "sglang-pools": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := exec.Command("sh", "../../plan/recommend/testdata/"+name+".sh")
			script.Env = append(os.Environ(), path, "NODES="+nodes, "API_KEY=k", "MODEL_LOADER_EXTRA_CONFIG_SECRET_ACCESS_KEY=k")

			if text, err := script.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, text)
			}
		})
	}
}
