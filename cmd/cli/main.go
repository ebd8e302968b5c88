package cli

import (
	"context"
	"io"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/questions/mingpus"
)

// Main runs the command line of the process and exits. Routers that a program has registered by
// then are available in every command.
func Main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// gcPercent trades a little memory for time: the heap is small, and at Go's default of 100,
// collection would take a tenth of a run.
const gcPercent = 200

// run executes a command line and returns the exit code.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	root := newRoot()
	acceptSeconds(root)
	explainArgumentErrors(root)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return explainFlagError(cmd, args, err) })
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)

	// With --json, a command that fails before it has printed anything prints its error as JSON too.
	var jsonOutput *watchedWriter
	if asksForJSON(root, args) {
		jsonOutput = &watchedWriter{Writer: stdout}
		root.SetOut(jsonOutput)
	}

	cmd, err := root.ExecuteContextC(context.Background())

	// Each of these steps rewords the errors that it recognises, and passes the others on.
	err = mingpus.WithRemedies(err)
	err = explainValues(cmd, err)
	err = explainMisplacedFile(cmd, err)
	err = offerUpload(cmd, err)
	err = explainForcedFormat(cmd, err)
	err = explainStrayArgument(cmd, args, err)
	err = offerCommands(err, args)
	err = explainUsage(root, args, err)

	code := reportError(withModelSize(err), stderr)
	if err != nil && jsonOutput != nil && !jsonOutput.written {
		_ = printJSON(stdout, describeFailure(err, code)) // the error is already on standard error
	}
	return code
}
