package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"
)

// docCommand is a command line.
type docCommand struct {
	line   string
	shown  bool // the page shows its output
	prints string
}

// stepsOf extracts a page's commands. A text block after an sh block is the expected output of its
// last command, or an excerpt of it.
func stepsOf(t *testing.T, page, text string) (steps []docCommand) {
	t.Helper()
	for _, part := range strings.Split(text, "\n```sh\n")[1:] {
		block, rest, _ := strings.Cut(part, "\n```\n")
		for line := range strings.SplitSeq(strings.ReplaceAll(block, "\\\n", ""), "\n") {
			line = strings.Replace(line, "go run ./cmd/reprise ", "reprise ", 1)
			if strings.HasPrefix(line, "reprise ") || strings.HasPrefix(line, "awk ") {
				steps = append(steps, docCommand{line: line})
			} else {
				t.Errorf("%s: cannot run %q", page, line)
			}
		}

		if shown, ok := strings.CutPrefix(rest, "\n```text\n"); ok && len(steps) > 0 {
			last := &steps[len(steps)-1]
			last.prints, _, last.shown = strings.Cut(shown, "\n```\n")
		}
	}
	return steps
}

// withPrints replaces the outputs that a page shows.
func withPrints(text string, steps []docCommand, prints []string) string {
	for i, s := range steps {
		if s.shown {
			text = strings.Replace(text, "```text\n"+s.prints+"\n```\n", "```text\n"+prints[i]+"\n```\n", 1)
		}
	}
	return text
}

// replayOfFleet matches the replay of a whole recommendation or run, whose folder has a plain name.
var replayOfFleet = regexp.MustCompile(`^reprise replay \w+ --target \S+( --out \w+)?$`)

// buildTestScript turns steps into a test script with a file for each expected output.
func buildTestScript(steps []docCommand) *txtar.Archive {
	var commands strings.Builder
	archive := &txtar.Archive{}
	for i, step := range steps {
		line, _, _ := strings.Cut(strings.ReplaceAll(step.line, shownServer, "$SERVER"), " > ")
		if strings.HasPrefix(line+" ", "reprise ui ") { // it runs until Ctrl-C, so only its flags are checked
			line += " --help"
		}
		if strings.HasPrefix(line, "reprise fit --target ") || replayOfFleet.MatchString(line) { // it takes minutes, on a server that it describes
			line = "try " + line
		}
		if strings.Contains(line, " | ") {
			line = "sh -c '" + strings.ReplaceAll(line, "'", "''") + "'"
		}

		fmt.Fprintf(&commands, "exec %s\n", line)
		if step.shown {
			name := fmt.Sprint("want-", i)
			fmt.Fprintf(&commands, "excerpt $WORK/%s\n", name)
			fmt.Fprintf(&commands, "cmp stdout $WORK/%s\n", name)
			archive.Files = append(archive.Files, txtar.File{Name: name, Data: []byte(step.prints + "\n")})
		}
	}

	archive.Comment = []byte(commands.String())
	return archive
}

// runAll runs steps in order in a new folder, after "reprise init" unless they do that themselves.
// It returns the output of the steps that show one, which with -update may differ from what they showed.
func runAll(t *testing.T, name string, steps []docCommand) (prints []string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "commands.txtar")
	if err := os.WriteFile(file, txtar.Format(buildTestScript(steps)), 0o666); err != nil {
		t.Fatal(err)
	}

	setup := func(env *testscript.Env) error {
		if !slices.ContainsFunc(steps, func(s docCommand) bool { return s.line == "reprise init" }) {
			if err := writeStarter(env.Cd, true); err != nil {
				return err
			}
		}
		followAdvice(env)
		return withServer(env)
	}
	t.Run(name, func(t *testing.T) {
		testscript.Run(t, testscript.Params{
			Files:               []string{file},
			Cmds:                map[string]func(*testscript.TestScript, bool, []string){"excerpt": cutToExcerpt},
			RequireExplicitExec: true,
			Setup:               setup,
			UpdateScripts:       *updateGenerated,
		})
	})

	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}

	prints = make([]string, len(steps))
	for i := range steps {
		for _, f := range archive.Files {
			if f.Name == fmt.Sprint("want-", i) {
				prints[i] = strings.TrimSuffix(string(f.Data), "\n")
			}
		}
	}
	return prints
}
