package ui

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/results/study"
)

const (
	maxChildren    = 5 // three setups, a benchmark and a search for a fleet
	maxChildTime   = 5 * time.Minute
	maxCacheBytes  = 32 << 20
	maxRemarkBytes = 16 << 10
)

// noFleetCode is the exit code of a search whose answer is that no fleet meets the SLO.
const noFleetCode = 3

// Runner runs the program with some arguments until it ends or ctx does.
type Runner func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error

// readableKey is the key of [command.readable] in the context of a Runner.
type readableKey struct{}

// child returns the Runner that starts the program at a path, without a shell. A killed child cannot
// delete its temporary files, so they go to a folder under dir that is deleted for it.
func child(path, dir string) Runner {
	return func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
		temporary, err := os.MkdirTemp(dir, "child")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temporary)
		cmd := exec.CommandContext(ctx, path, args...)
		cmd.Env = append(cmd.Environ(), "TMPDIR="+temporary)
		if paths, _ := ctx.Value(readableKey{}).([]string); paths != nil {
			cmd.Env = append(cmd.Env, input.Confine(append(paths, temporary)...))
		}
		cmd.Stdin = stdin
		cmd.Stdout = stdout
		cmd.Stderr = stderr
		return cmd.Run()
	}
}

// command is a call of the program.
type command struct {
	args  []string // as the page shows them
	line  string   // a launch line, which may hold secrets and so goes to standard input
	files []upload // the uploads that it uses
	out   string   // the folder that it writes, if any
}

func (c command) key() string { return fmt.Sprintf("%q %q", c.args, c.line) }

// with returns the command with further arguments.
func (c command) with(args ...string) command {
	c.args = slices.Concat(c.args, args)
	return c
}

// named replaces the paths of the command's files in JSON by the names that they were uploaded with.
func (c command) named(text []byte) []byte {
	unquoted := func(s string) []byte {
		quoted, _ := json.Marshal(s) // a string cannot fail
		return quoted[1 : len(quoted)-1]
	}
	for _, file := range c.files {
		if file.path != "" {
			text = bytes.ReplaceAll(text, unquoted(file.path), unquoted(file.name))
			text = bytes.ReplaceAll(text, unquoted(filepath.Base(file.path)), unquoted(file.name))
		}
	}
	return text
}

// commandError is the error of a command that gave no result, or of a form that gave no command.
type commandError struct {
	study.Failure
	field string // the field at fault, if the page itself has refused it
	title string // of the headline, if the entry is not wrong
}

func (r *commandError) Error() string { return r.Message }

// refuse returns the refusal of a field.
func refuse(field, format string, args ...any) *commandError {
	return &commandError{Failure: study.Failure{Message: fmt.Sprintf(format, args...)}, field: field}
}

// asRefusal returns any error as a refusal.
func asRefusal(err error) *commandError {
	if r, ok := errors.AsType[*commandError](err); ok {
		return r
	}
	return refuse("", "%v", err)
}

// program runs commands, a few at a time. The same command gives the same bytes, so it keeps answers.
type program struct {
	run     Runner
	slots   chan struct{}
	limit   time.Duration
	answers *shelf[[]byte]
}

func newProgram(run Runner) *program {
	return &program{run: run, slots: make(chan struct{}, maxChildren), limit: maxChildTime, answers: newShelf[[]byte](maxCacheBytes, nil)}
}

// ask decodes the JSON of a command into v. If the command runs, and each is not nil, each gets its events.
func (p *program) ask(ctx context.Context, c command, v any, each func(study.Event)) error {
	c = c.with("--json")
	if each != nil {
		c = c.with("--progress=json", "--quiet")
	}
	key := c.key()
	text, known := p.answers.get(key)
	if !known {
		var err error
		text, err = p.output(ctx, c, each)
		if err != nil {
			return err
		}
		p.answers.put(key, text, len(key)+len(text))
	}
	return json.Unmarshal(text, v)
}

// output runs a command and returns its standard output.
func (p *program) output(ctx context.Context, c command, each func(study.Event)) ([]byte, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	tooLong := refuse("", "This was stopped after %g minutes. The command line has no such limit.", p.limit.Minutes())
	ctx, cancel := context.WithTimeoutCause(ctx, p.limit, tooLong)
	defer cancel()
	var stdout bytes.Buffer
	stderr := remarks{command: c, each: each}
	err := p.run(context.WithValue(ctx, readableKey{}, c.readable()), c.args, strings.NewReader(c.line), &stdout, &stderr)
	text := c.named(stdout.Bytes())
	exit, _ := errors.AsType[*exec.ExitError](err)
	answersNo := exit != nil && exit.ExitCode() == noFleetCode && json.Valid(text)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case gjson.GetBytes(text, "schema").Str == study.FailureSchema:
		var r commandError
		return nil, cmp.Or(json.Unmarshal(text, &r.Failure), error(&r))
	case err != nil && !answersNo:
		return nil, errors.New(cmp.Or(strings.TrimSpace(string(stderr.text)), err.Error()))
	}
	return text, nil
}

// remarks divides a command's standard error into events and text.
type remarks struct {
	command    command
	each       func(study.Event)
	rest, text []byte
}

func (r *remarks) Write(p []byte) (int, error) {
	r.rest = append(r.rest, p...)
	for {
		line, rest, whole := bytes.Cut(r.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		r.rest = rest
		line = r.command.named(line)
		var event study.Event
		if r.each != nil && json.Unmarshal(line, &event) == nil {
			r.each(event)
		} else if len(r.text) < maxRemarkBytes {
			r.text = fmt.Appendln(r.text, strings.TrimPrefix(string(line), "reprise: "))
		}
	}
}
