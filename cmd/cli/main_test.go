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
	testscript.Main(m, map[string]func(){"reprise": Main})
}

// TestScripts runs the terminal sessions in testdata/script.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		UpdateScripts:       os.Getenv("REPRISE_UPDATE_SCRIPTS") != "",
		Setup:               setUpScript,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "server": servers, "await-bytes": awaitBytes, "await-reader": awaitReader},
	})
}

// slowScripts are those that "make test" leaves out. The others still run the main path of each command.
var slowScripts = []string{
	"buckets-rules", "classes", "commands", "deciding", "deployment", "does-it-fit", "fit-requests", "given", "hidden-changes", "lasting", "launch", "like-tasks", "loads", "one-verdict", "policy", "policy-queue",
	"pools", "rebuilt", "replay-against", "same-work", "screen-rows", "seeds", "servers-own", "sweep", "threads", "users", "verdicts", "vocabulary", "void", "why",
}

func setUpScript(env *testscript.Env) error {
	if slices.Contains(slowScripts, strings.TrimPrefix(filepath.Base(env.WorkDir), "script-")) {
		slow.Skip(env.T())
	} else if os.Getenv("REPRISE_ONLY_SLOW_SCRIPTS") != "" {
		env.T().Skip("make test runs it")
	}
	return withExamples(env)
}

// exits runs a command and checks its exit code:
//
//	exits 2 reprise simulate wrong.yaml
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND...")
	}
	code := 0
	var ended *exec.ExitError
	switch err := ts.Exec(args[1], args[2:]...); {
	case errors.As(err, &ended):
		code = ended.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// withExamples puts the examples where a checkout has them, and lets Python find its package.
func withExamples(env *testscript.Env) error {
	examples, err := filepath.Abs("../../examples")
	if err != nil {
		return err
	}
	env.Setenv("PYTHONPATH", filepath.Join(examples, "..", "python"))
	env.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	return os.CopyFS(filepath.Join(env.WorkDir, "examples"), os.DirFS(examples))
}
