package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"reprise": mainWithAdvice, "try": tryMain})
}

// TestScripts runs the terminal sessions in testdata/script.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		UpdateScripts:       os.Getenv("REPRISE_UPDATE_SCRIPTS") != "",
		Setup:               scriptSetup(t),
		Cmds:                scriptCommands,
	})
}

var scriptCommands = map[string]func(*testscript.TestScript, bool, []string){
	"exits": expectExitCode, "transcript": runTranscript, "server": startScriptServer, "hub": mockHub, "await-bytes": awaitBytes, "await-reader": awaitReader,
}

// slowScripts are those that "make test" leaves out. The others still run the main path of each command.
var slowScripts = []string{
	"adapter-slots", "adapter-traffic", "advice-of-findings", "again", "asked-comparisons", "assumed", "assumed-startup", "benchmark-failures", "buckets-rules", "checkpoint-drafts", "classes",
	"close-calls", "commands", "common-start", "concurrency-limit", "context_parallel", "costly-flags", "deciding", "default-context", "default-margin", "deployment", "desktop", "does-it-fit", "drafts", "engine-log", "error_places",
	"eviction-study", "findings", "firm", "fit-experts", "fit-log", "fit-passes", "fit-requests", "fit-target",
	"fit-terms", "flag_names", "frontier", "gateways", "given", "habits", "hidden-changes", "images", "initial-size", "lasting", "later-traffic",
	"launch", "like-server", "like-tasks", "loads", "log-text", "logs", "manual-pages", "margin", "margin-evidence", "max-load", "metrics_speed", "mistakes", "moe",
	"normal", "num-prompts", "objectives", "old_image", "one-schedule", "one-verdict", "one-window", "one-workload", "other_names", "own-files",
	"oscillation", "own-words", "parallel-searches", "peak", "policy", "policy-keep", "policy-queue", "policy-reject", "pools", "profile", "prompt-tokens",
	"ranges", "rebuilt", "recipes", "recommend-claims", "refusals", "repeated-log", "replay-against", "run-lengths", "same-work", "screen-length", "screen-rows", "seeds",
	"server-defaults", "servers-own", "several-loads", "sglang-hybrid", "short-log", "short-requests", "simulate-hardware", "sizes", "slow-trigger",
	"standing_queue", "stored-version", "stray-inputs", "sweep", "sweep_live", "tasks", "threads", "tiers", "too-few-gpus", "trace-agents",
	"true_remedies", "tuned-autoscaler", "ui_confined", "understood-flags", "users", "value-forms", "verdicts", "verdicts-of-replays",
	"vocabulary", "void", "which-mistake", "why",
}

// scriptSetup prepares the scripts of a test. They share a folder for Python's bytecode, so that policy programs
// compile the package once, and write nothing into the checkout.
func scriptSetup(t *testing.T) func(*testscript.Env) error {
	bytecodeDir := t.TempDir()

	return func(env *testscript.Env) error {
		if slices.Contains(slowScripts, strings.TrimPrefix(filepath.Base(env.WorkDir), "script-")) {
			slow.Skip(env.T())
		}

		env.Setenv("PYTHONPYCACHEPREFIX", bytecodeDir)
		followAdvice(env)
		return withExamples(env)
	}
}

// expectExitCode runs a command and checks its exit code:
//
//	exits 2 reprise simulate wrong.yaml
func expectExitCode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	if code := exitCodeOf(ts, args[1:]); strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// exitCodeOf runs a command in a script.
func exitCodeOf(ts *testscript.TestScript, command []string) int {
	err := ts.Exec(command[0], command[1:]...)
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return ended.ExitCode()
	}
	ts.Check(err)
	return 0
}

// withExamples puts the examples where a checkout has them, and lets Python find its package.
func withExamples(env *testscript.Env) error {
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		return err
	}

	env.Setenv("PYTHONPATH", filepath.Join(examples, "..", "python"))
	env.Setenv("GOGC", os.Getenv("GOGC"))
	return os.CopyFS(filepath.Join(env.WorkDir, "examples"), os.DirFS(examples))
}
