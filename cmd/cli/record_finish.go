package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record"
)

// Shutdown timeouts for open calls. Container runtimes kill a process 10 s after SIGTERM, so
// termLimit bounds all waiting, also for token and expert ids.
const (
	grace     = 10 * time.Second
	termGrace = 5 * time.Second
	termLimit = 6500 * time.Millisecond
)

// progressEvery is the time between lines of progress while a recording ends.
const progressEvery = 3 * time.Second

func newRecordFinish() *cobra.Command {
	var f recordFlags
	cmd := &cobra.Command{
		Use:   "finish JOURNAL --out FILE",
		Short: "Recover the trace of a killed recorder",
		Long: `Recover the trace from the journal of a killed recorder. It has every call that had
ended. The journal stays.

  reprise record finish agent.jsonl.zst.journal --out agent.jsonl.zst

Calls that still wait for their token ids get them from --upstream or --tokenizer.
REPRISE_API_KEY is sent to the server as a bearer token.

Exit codes: 0 success, 1 the trace cannot be written or calls are lost, 2 bad command line.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.finish(cmd, args[0]) },
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.out, "out", "o", "", "`FILE` for the trace; .gz and .zst are compressed")
	flags.StringVar(&f.upstream, "upstream", "", "server `URL` to ask for missing token ids")
	flags.StringVar(&f.tokenizer, "tokenizer", "", "model `DIR` with tokenizer.json")
	f.addConversion(cmd)
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	return cmd
}

func (f *recordFlags) finish(cmd *cobra.Command, journal string) error {
	if err := f.checkOut(); err != nil {
		return err
	}
	collectEagerly()
	var abort aborter
	ctx, stop := onInterrupt(cmd.Context(), &abort)
	defer stop()
	stderr := cmd.ErrOrStderr()
	if err := f.lookUp(ctx, stderr, journal); err != nil {
		return writingFailed(err)
	}
	result, err := f.writeTrace(ctx, stderr, journal, &abort)
	if err != nil {
		return writingFailed(err)
	}
	f.printResult(stderr, result)
	return f.verdict(stderr, journal, result)
}

// lookUp adds missing token ids to a journal, if there is a source for them.
func (f *recordFlags) lookUp(ctx context.Context, stderr io.Writer, journal string) error {
	if f.upstream == "" && f.tokenizer == "" {
		return nil
	}
	o := record.Options{Journal: journal, Ask: record.AskNever, Log: func(line string) { remark(stderr, line) }}
	if err := f.addSources(&o); err != nil {
		return err
	}
	header := http.Header{}
	if key := strings.TrimSpace(os.Getenv(keyVariable)); key != "" {
		header.Set("Authorization", "Bearer "+key)
	}
	return record.LookUp(ctx, o, header)
}

// writingFailed tells a failure to write a recording from bad input.
func writingFailed(err error) error {
	if errors.Is(err, record.ErrNotWritten) {
		return fail(err)
	}
	return err
}

// recovery says how to get the trace of a recorder that is stopped early.
func (f *recordFlags) recovery(journal string) string {
	command := fmt.Sprintf("reprise record finish %s --out %s", journal, f.out)
	if f.overwrite {
		command += " --overwrite"
	}
	return fmt.Sprintf("all calls that had ended are in %s; %s recovers the trace", journal, command)
}

// shutdown gives open calls a grace period, cancels the rest and writes the trace.
func (f *recordFlags) shutdown(stderr io.Writer, server *http.Server, r *record.Recorder, abort *aborter, terminated bool) (*record.Result, error) {
	wait := grace
	limit := time.Duration(math.MaxInt64)
	journal := f.out + ".journal"
	if terminated {
		wait, limit = termGrace, termLimit
	}
	if n := r.Counts().InFlight; n > 0 && !f.quiet {
		remark(stderr, fmt.Sprintf("waiting for %s in flight, %v at most; Ctrl-C stops waiting", human.Plural(n, "call"), wait))
	}
	all, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	calls, cancelCalls := context.WithTimeout(all, wait)
	defer cancelCalls()
	if terminated { // a kill may follow, so this is not hidden by --quiet
		defer time.AfterFunc(termLimit+time.Second, func() { remark(stderr, "the trace is not written yet: "+f.recovery(journal)) }).Stop()
	}
	if server.Shutdown(calls) != nil {
		_ = server.Close() // frees calls whose clients have stopped reading
	}
	r.EndCalls(calls)
	stop := f.tell(stderr, func() string {
		return fmt.Sprintf("looking up token ids: %s left", human.Plural(r.Counts().Unresolved, "call"))
	})
	err := r.Close(all)
	stop()
	if err != nil {
		return nil, err
	}
	return f.writeTrace(all, stderr, journal, abort)
}

// writeTrace converts a journal, and shows its progress if that takes long.
func (f *recordFlags) writeTrace(ctx context.Context, stderr io.Writer, journal string, abort *aborter) (*record.Result, error) {
	var percent atomic.Int32
	safe := "; " + f.recovery(journal) + " if this is stopped"
	defer f.tell(stderr, func() (line string) {
		line, safe = fmt.Sprintf("writing the trace: %d%%%s", percent.Load(), safe), ""
		return line
	})()
	out := f.output(abort)
	out.Progress = func(share float64) { percent.Store(int32(100 * share)) }
	return out.Finish(ctx, journal)
}

func (f *recordFlags) output(abort *aborter) record.Output {
	return record.Output{Path: f.out, RoutesDir: f.routesDir, PauseTool: f.pauseTool, Protect: true, Begun: abort.arm}
}

// tell prints a line of progress now and then, until stop is called.
func (f *recordFlags) tell(w io.Writer, line func() string) (stop func()) {
	if f.quiet {
		return func() {}
	}
	done, ticks := make(chan struct{}), time.Tick(progressEvery)
	go func() {
		for {
			select {
			case <-ticks:
				remark(w, line())
			case <-done:
				return
			}
		}
	}()
	return func() { done <- struct{}{} }
}

// verdict returns an error if part of a recording is lost, or if it could not replace --out.
func (f *recordFlags) verdict(stderr io.Writer, journal string, r *record.Result) error {
	loss := usererr.New("part of the recording is lost")
	if r.Waiting > 0 {
		remedy := fmt.Sprintf("%s can still get token ids: reprise record finish %s --out %s --overwrite, with --upstream URL or --tokenizer DIR",
			human.Plural(r.Waiting, "call"), journal, f.out)
		if r.Loss() {
			loss = loss.Remedy("%s", remedy)
		} else {
			remark(stderr, remedy)
		}
	}

	if !r.Loss() {
		return f.displaced(r)
	}
	return fail(errors.Join(loss, f.displaced(r)))
}

// displaced returns an error if a recording went beside --out.
func (f *recordFlags) displaced(r *record.Result) error {
	switch {
	case r.Path == f.out:
		return nil
	case r.Calls == 0:
		return notReplaced(f.out, r.Path, "has no calls")
	}
	return notReplaced(f.out, r.Path, "is incomplete")
}

// printResult summarizes a recording. What it lacks is printed even with --quiet.
func (f *recordFlags) printResult(w io.Writer, r *record.Result) {
	if f.quiet && len(r.Incomplete) == 0 {
		return
	}
	line := fmt.Sprintf("%s: %s, %s (%d with token ids", r.Path, human.Plural(r.Tasks, "task"), human.Plural(r.Calls, "call"), r.WithIDs)
	if r.Experts > 0 {
		line += fmt.Sprintf(", %d with expert ids", r.Experts)
	}
	line += "), " + human.Plural(r.Tools, "tool run")
	if r.PlayOnly > 0 {
		line += ", and " + human.Plural(r.PlayOnly, "call") + " that can only be played"
	}
	remark(w, line)
	for _, why := range sortedKeys(r.LeftOut) {
		line := fmt.Sprintf("%s left out: %s", human.Plural(r.LeftOut[why], "call"), why)
		switch why {
		case "failed":
			line += fmt.Sprintf(" (first: %s)", r.Failure)
		case "too_large":
			line += " (passed unrecorded; --max-call-mib raises the limit)"
		}
		remark(w, line)
	}
	remark(w, r.Notes...)
	for _, why := range r.Incomplete {
		remark(w, "the recording is incomplete: "+why)
	}
	if r.Calls > 0 && len(r.Incomplete) == 0 {
		remark(w, `next: give the trace to "reprise replay" or "reprise simulate"`)
	}
}
