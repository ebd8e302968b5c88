package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"mvdan.cc/sh/v3/shell"
)

// runTranscript runs the commands in a file, and prints that file with their actual messages, for cmp to compare:
//
//	# A comment.
//	$ reprise COMMAND    is followed by its whole standard error and its exit status
//	> reprise COMMAND    must succeed, or with --listen begin to listen
func runTranscript(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: transcript FILE")
	}

	var actual strings.Builder
	var failures []string
	for line := range strings.Lines(ts.ReadFile(args[0])) {
		marker, command, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		switch {
		case marker == "$":
			code, message := runTranscriptLine(ts, command)
			fmt.Fprintf(&actual, "%s%s[exit %d]\n", line, message, code)
		case marker == ">":
			if code, message := runTranscriptLine(ts, command); code != exitOK {
				failures = append(failures, fmt.Sprintf("%s%s[exit %d]", line, message, code))
			}
			actual.WriteString(line)
		case marker == "#" || line == "\n":
			actual.WriteString(line)
		}
	}

	if failures != nil {
		ts.Fatalf("these commands must succeed:\n%s", strings.Join(failures, "\n"))
	}
	fmt.Fprint(ts.Stdout(), actual.String())
}

// runTranscriptLine runs a command with a shell's quoting and the script's variables.
func runTranscriptLine(ts *testscript.TestScript, line string) (code int, stderr string) {
	words, err := shell.Fields(line, ts.Getenv)
	ts.Check(err)
	if !slices.Contains(words, "--listen") {
		code = exitCodeOf(ts, words)
		return code, ts.ReadFile("stderr")
	}

	server := exec.Command(words[0], words[1:]...)
	server.Dir = ts.MkAbs(".")
	defer killAndWait(server)
	if match, err := startAndAwaitStderr(server, isListening, 5*time.Minute); match == nil {
		ts.Fatalf("%s does not listen: %v", line, err)
	}
	return exitOK, ""
}

// mockHub points a script at a Hugging Face hub on loopback, which has one model:
//
//	hub ORG/NAME CONFIG.json
func mockHub(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: hub ORG/NAME CONFIG.json")
	}

	modelConfig := ts.ReadFile(args[1])
	routes := http.NewServeMux()
	routes.HandleFunc("/"+args[0]+"/resolve/main/config.json", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, modelConfig)
	})

	server := httptest.NewServer(routes)
	ts.Defer(server.Close)
	ts.Setenv("HF_ENDPOINT", server.URL)
}
