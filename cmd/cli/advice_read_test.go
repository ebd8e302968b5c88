package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// advisedCommand is a command on a screen.
type advisedCommand struct {
	line    string // as a shell reads it
	shape   string // the line without its operands and values
	leftOut string // why it cannot run, or ""
}

var (
	mention     = regexp.MustCompile(`(?:^|[\s("])reprise +`)
	indented    = regexp.MustCompile(`\\?\n +`)
	shellWord   = regexp.MustCompile(`(?:'[^']*'|\S)+`)
	prose       = regexp.MustCompile(`^([a-z]+|[(\[].*)$`)
	placeholder = regexp.MustCompile(`^[A-Z][A-Z0-9_/-]*(\.json)?$|…`)
	// remedyStart matches an indented line that begins a sentence, and so does not continue a command.
	// The sentence on the size of a model begins with its name.
	remedyStart = regexp.MustCompile(`\n +((?:A|[A-Z][a-z]+)[ ,:]|[^\s-]\S* has )`)
	// problemStart matches the next problem of a list, which is indented less than the remedy above it.
	problemStart = regexp.MustCompile(`(\n {4}.*\n) {2}(\S)`)
	// filled matches the placeholders for which the test has a value.
	filled = regexp.MustCompile(`--target URL|--out (DIR|NEW)`)
)

// adviceOn returns the commands on a screen. isOperand tells a plain word that names a file from the sentence around it.
func adviceOn(screen string, isOperand func(string) bool) (found []advisedCommand) {
	screen = problemStart.ReplaceAllString(screen, "$1$2")
	screen = remedyStart.ReplaceAllString(screen, "\n$1")

	for line := range strings.Lines(indented.ReplaceAllString(screen, " ")) {
		for _, rest := range mention.Split(line, -1)[1:] {
			if a := readAdvice(firstClauseWords(rest), isOperand); a.line != "" {
				found = append(found, a)
			}
		}
	}
	return found
}

// firstClauseWords returns the words up to the first punctuation.
func firstClauseWords(text string) (words []string) {
	for _, word := range shellWord.FindAllString(text, -1) {
		bare := strings.TrimRight(word, `)",;.:`)
		words = append(words, bare)
		if bare != word {
			break
		}
	}
	return words
}

// readAdvice reads the command with which some words begin.
func readAdvice(words []string, isOperand func(string) bool) (advice advisedCommand) {
	root := newRoot()
	root.InitDefaultHelpCmd()

	// The first words name the subcommand.
	cmd := root
	n := 0
	for ; n < len(words); n++ {
		sub, rest, err := cmd.Find(words[n : n+1])
		if err != nil || len(rest) > 0 {
			break
		}
		cmd = sub
	}
	if cmd == root {
		return advice
	}

	// Flags and operands follow, until the sentence goes on.
	advice.shape = cmd.CommandPath()
	var operands, flags int
	for ; n < len(words); n++ {
		word := words[n]
		if name, isFlag := strings.CutPrefix(word, "--"); isFlag {
			flags++
			advice.shape += " " + word
			if f := cmd.Flag(name); f != nil && f.NoOptDefVal == "" && n+1 < len(words) {
				n++
			}
		} else if words[0] == "help" || isOperand(word) || !prose.MatchString(word) {
			operands++
		} else {
			break
		}
	}
	advice.line = "reprise " + strings.Join(words[:n], " ")

	onlyShows := words[0] == "help" || strings.HasPrefix(advice.line, "reprise catalog ") || strings.HasSuffix(advice.line, " --help")
	switch {
	case slices.ContainsFunc(strings.Fields(filled.ReplaceAllString(advice.line, "")), placeholder.MatchString):
		advice.leftOut = "has a placeholder"
	case operands == 0 && flags < 2 && !onlyShows:
		advice.leftOut = "only names a command or a flag"
	case n < len(words) && words[n] == "with":
		advice.leftOut = "goes on in words"
	case strings.Contains(advice.line, "://") || (cmd.Name() == "add" && operands > 0):
		advice.leftOut = "needs another host"
	case cmd.Flag("listen") != nil && !onlyShows && !slices.Contains(words[:n], "--listen"):
		advice.leftOut = "listens on a fixed port"
	}
	return advice
}

func TestCommandsAreToldFromTheirSentences(t *testing.T) {
	for screen, want := range map[string]string{
		"next   reprise explain run (shows why)\nnotes":         "reprise explain run|",
		"7 more (see: reprise\n    help config engine)":         "reprise help config engine|",
		"  reprise recommend a.csv --slo 'ttft<=1s, e2e<=2s'\n": "reprise recommend a.csv --slo 'ttft<=1s, e2e<=2s'|",
		"reprise fit --target URL --config c.yaml":              "reprise fit --target URL --config c.yaml|",
		"reprise: results: reprise report run --htlm a.html":    "reprise report run --htlm a.html|",
		"reprise fit can measure its loss.":                     "reprise fit|only names a command or a flag",
		"reprise explain RUN REQUEST shows a decision":          "reprise explain RUN REQUEST|has a placeholder",
		"reprise simulate run with the same --policy":           "reprise simulate run|goes on in words",
		"  Run: reprise catalog models\n  Or give a file.":      "reprise catalog models|",
		"\n    Run: reprise catalog gpus\n  a.yaml:3:5: no":     "reprise catalog gpus|",
		"run: reprise catalog add acme/Tiny":                    "reprise catalog add acme/Tiny|needs another host",
	} {
		var got string
		for _, a := range adviceOn(screen, func(word string) bool { return word == "run" }) {
			got += a.line + "|" + a.leftOut
		}

		expect.Equal(t, screen, got, want)
	}
}
