package cli

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"mvdan.cc/sh/v3/shell"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func allCommands(parent *cobra.Command) (commands []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		commands = append(commands, cmd)
		commands = append(commands, allCommands(cmd)...)
	}
	return commands
}

func TestACommandThatNeedsArgumentsShowsItsCommonestUse(t *testing.T) {
	// These need no arguments, but would serve, write files or take long.
	leftOut := []string{"ui", "serve", "init", "latency validate", "trace generate"}

	numRefused := 0
	for _, cmd := range allCommands(newRoot()) {
		name := commandName(cmd)
		if slices.Contains(leftOut, name) || strings.HasPrefix(name, "completion") {
			continue
		}
		code, message := runForError(name)
		if code == exitOK {
			continue
		}

		numRefused++
		expect.Equal(t, name, code, exitBadInput)
		if !strings.Contains(message, "\n    reprise "+name+" ") || strings.Contains(message, "more arguments") {
			t.Errorf("%s does not show what it needs:\n%s", name, message)
		}
	}
	expect.Equal(t, "commands that need arguments", numRefused, len(commonUses))
}

var isListening = regexp.MustCompile(`^reprise: (?:serving|recording|playing) .*?(http://[\d.:]+)`)

func TestTheCommonestUsesRunAfterInit(t *testing.T) {
	slow.Skip(t)
	dir := t.TempDir()

	// start runs a command to its end, or until it listens at the returned URL.
	start := func(line string) (url string) {
		words, err := shell.Fields(line, nil)
		if err != nil {
			t.Fatal(err)
		}
		if cmd, _, _ := newRoot().Find(words[1:]); cmd.Flag("listen") != nil {
			words = append(words, "--listen", "127.0.0.1:0")
		}

		process := exec.Command(words[0], words[1:]...)
		process.Dir = dir
		t.Cleanup(func() { killAndWait(process) })
		match, err := startAndAwaitStderr(process, isListening, 5*time.Minute)
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
		if match == nil {
			return ""
		}
		return match[1]
	}

	start("reprise init")
	serverURL := start(exampleServer)
	for _, use := range commonUses {
		if use.precondition != "" {
			continue
		}
		for _, line := range use.example {
			start(strings.ReplaceAll(line, exampleURL, serverURL))
		}
	}
}
