package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/record"
	"github.com/reprise-sim/reprise/tokenize"
)

// recordFlags are the flags of `reprise record`.
type recordFlags struct {
	upstream    string
	listen      string
	out         string
	ask         string
	ids         string
	tokenizer   string
	routesDir   string
	maxCallMiB  int
	redact      bool
	overwrite   bool
	keepJournal bool
	quiet       bool
}

// Shutdown timeouts for open calls. Container runtimes kill a process 10 s after SIGTERM, so
// termLimit bounds the whole shutdown, including lookups of token and expert ids.
const (
	grace     = 10 * time.Second
	termGrace = 5 * time.Second
	termLimit = 6500 * time.Millisecond
)

// recorderGCPercent keeps the heap close to the size of the buffered calls.
const recorderGCPercent = 50

func newRecord() *cobra.Command {
	var f recordFlags
	cmd := &cobra.Command{
		Use:   "record --upstream URL --out FILE",
		Short: "Record an agent's model calls as a trace",
		Long: `Record an agent's calls as a trace. A proxy between the agent and its server keeps token
ids, times, tool calls and dependencies.

  reprise record --upstream http://localhost:8000 --listen :8080 --out agent.jsonl.zst
  OPENAI_BASE_URL=http://localhost:8080/v1 python agent.py

The recorder captures completions, chats, responses, messages and vLLM's generate; other
requests pass through. Its only change is to ask for token ids (--return-token-ids).
Keys never reach the disk.

Ctrl-C ends the recording and writes the trace. After a second Ctrl-C or a kill,
"reprise record finish FILE.journal" writes it. See docs/record.md.

Exit codes: 0 success, 1 the recording failed or lost calls, 2 bad command line.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.upstream, "upstream", "", "server `URL`")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8080", "`ADDRESS` to listen on; port 0 picks a free one")
	flags.StringVarP(&f.out, "out", "o", "", "`FILE` for the trace; .gz and .zst are compressed")
	flags.StringVar(&f.ask, "return-token-ids", record.AskAuto, "ask the server for token ids: `auto|always|never`")
	flags.StringVar(&f.ids, "ids", record.IDsAuto, "get missing ids from the server and then --tokenizer, only from --tokenizer, or not at all: `auto|local|answer`")
	flags.StringVar(&f.tokenizer, "tokenizer", "", "model `DIR` with tokenizer.json")
	f.addRoutesDir(cmd)
	flags.IntVar(&f.maxCallMiB, "max-call-mib", record.DefaultMaxCallBytes>>20, "largest request or response to record, in `MiB`")
	flags.BoolVar(&f.redact, "redact", false, "omit messages, tool arguments and tool results")
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVar(&f.keepJournal, "keep-journal", false, "keep the journal after writing the trace")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	complete(cmd, "return-token-ids", oneOf(record.AskAuto, record.AskAlways, record.AskNever))
	complete(cmd, "ids", oneOf(record.IDsAuto, record.IDsLocal, record.IDsAnswer))
	cmd.AddCommand(newRecordFinish(), newRecordOTLP(), newRecordPlay())
	return cmd
}

func newRecordFinish() *cobra.Command {
	var f recordFlags
	cmd := &cobra.Command{
		Use:   "finish JOURNAL --out FILE",
		Short: "Recover the trace of a killed recorder",
		Long: `Recover the trace from the journal of a killed recorder. It has every call that had
ended. The journal stays.

  reprise record finish agent.jsonl.zst.journal --out agent.jsonl.zst`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.checkOut(); err != nil {
				return err
			}
			result, err := record.Finish(args[0], f.out, f.routesDir)
			if err != nil {
				return err
			}
			f.printResult(cmd.ErrOrStderr(), result)
			return lossOf(result)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.out, "out", "o", "", "`FILE` for the trace; .gz and .zst are compressed")
	f.addRoutesDir(cmd)
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	return cmd
}

func (f *recordFlags) addRoutesDir(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.routesDir, "routes-dir", "", "`DIR` where the server saves expert ids that responses lack")
}

// checkOut validates --out and --routes-dir.
func (f *recordFlags) checkOut() error {
	if f.routesDir != "" {
		if info, err := os.Stat(f.routesDir); err != nil || !info.IsDir() {
			return fmt.Errorf("--routes-dir: %s: want a folder", f.routesDir)
		}
	}
	if f.out == "" || f.out == "-" {
		return errors.New("--out: want a file for the trace")
	}
	if _, err := os.Stat(f.out); err == nil && !f.overwrite {
		return fmt.Errorf("%s: exists: want a new name, or --overwrite", f.out)
	}
	return nil
}

// options validates the flags and converts them to recorder options.
func (f *recordFlags) options(stderr io.Writer) (record.Options, error) {
	o := record.Options{Journal: f.out + ".journal", Ask: f.ask, IDs: f.ids, Redact: f.redact, MaxCallBytes: f.maxCallMiB << 20, DescribeServer: true}
	if f.maxCallMiB < 1 || f.maxCallMiB > 255 {
		return o, fmt.Errorf("--max-call-mib: %d: want a number from 1 to 255", f.maxCallMiB)
	}
	if linelog.InUse(o.Journal) {
		return o, fmt.Errorf("%s: is being written by another recorder: want another --out", o.Journal)
	}
	if !f.quiet {
		o.Log = func(line string) { remark(stderr, line) }
	}
	if f.upstream == "" {
		return o, errors.New("--upstream: want the URL of the server, such as http://localhost:8000")
	}
	u, err := url.Parse(f.upstream)
	if err != nil {
		return o, fmt.Errorf("--upstream: %w", err)
	}
	o.Upstream = u
	if f.tokenizer != "" {
		if o.Tokenizer, err = tokenize.Open(f.tokenizer); err != nil {
			return o, fmt.Errorf("--tokenizer: %w", err)
		}
	}
	if err := o.Validate(); err != nil {
		return o, fmt.Errorf("--%w", err)
	}
	if err := f.checkOut(); err != nil {
		return o, err
	}
	if _, err := os.Stat(o.Journal); err == nil {
		return o, fmt.Errorf("%s: exists: an earlier recording was stopped; reprise record finish %[1]s --out FILE recovers its trace; then remove the journal", o.Journal)
	}
	return o, nil
}

func (f *recordFlags) run(cmd *cobra.Command) error {
	stderr := cmd.ErrOrStderr()
	o, err := f.options(stderr)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	if loopsBack(o.Upstream, listener) {
		return errors.Join(fmt.Errorf("--upstream: %s: want the server: this is where the recorder itself listens (--listen)", o.Upstream.Redacted()), listener.Close())
	}
	tightenUmask(0o077)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(recorderGCPercent)
	}
	r, err := record.New(o)
	if err != nil {
		return errors.Join(fmt.Errorf("--out: %w", err), listener.Close())
	}
	stopped := aborter{left: fmt.Sprintf("interrupted: all calls that had ended are in %s; reprise record finish %[1]s --out %s recovers the trace", o.Journal, f.out)}
	stopped.running.Store(true)
	ctx, stop := onInterrupt(cmd.Context(), &stopped)
	defer stop()
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	// A second Ctrl-C does not wait for the calls in flight; the journal stays.
	if !f.quiet {
		remark(stderr, fmt.Sprintf("recording http://%s, which passes on to %s; Ctrl-C ends it", listener.Addr(), o.Upstream.Redacted()))
	}
	server, served := serveUntil(ctx, listener, r)
	signal.Stop(terminated)
	result, err := f.shutdown(server, r, o, len(terminated) > 0)
	if err = errors.Join(served, err); err != nil {
		if lost := r.Counts().LostCalls; lost > 0 {
			err = fmt.Errorf("%s could not be written: %w", human.Plural(lost, "call"), err)
		}
		return f.unfinished(o.Journal, err)
	}
	f.printResult(stderr, result)
	if f.keepJournal || len(result.Incomplete) > 0 {
		return lossOf(result)
	}
	return fail(record.Discard(o.Journal, result))
}

// unfinished returns the error for a recording that has only a journal, with the command that
// recovers it.
func (f *recordFlags) unfinished(journal string, err error) error {
	return fail(fmt.Errorf("%w; what was recorded is in %s; reprise record finish %[2]s --out FILE recovers the trace", err, journal))
}

// loopsBack reports whether u points to the listener itself, which would make requests loop.
func loopsBack(u *url.URL, l net.Listener) bool {
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok || u.Port() != strconv.Itoa(at.Port) {
		return false
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	ips, err := net.LookupIP(u.Hostname())
	if err != nil {
		return false // the first call will report the error
	}
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		here := ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
		return here && (at.IP.IsUnspecified() || ip.IsUnspecified() || at.IP.Equal(ip))
	})
}

// serveUntil serves until ctx ends or the listener fails.
func serveUntil(ctx context.Context, l net.Listener, h http.Handler) (*http.Server, error) {
	server := &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	select {
	case err := <-failed:
		return server, err
	case <-ctx.Done():
		return server, nil
	}
}

// shutdown gives open calls a grace period, cancels the rest and writes the trace.
func (f *recordFlags) shutdown(server *http.Server, r *record.Recorder, o record.Options, terminated bool) (*record.Result, error) {
	wait, limit := grace, time.Hour
	if terminated {
		wait, limit = termGrace, termLimit
	}
	if n := r.Counts().InFlight; n > 0 && o.Log != nil {
		o.Log(fmt.Sprintf("waiting for %s in flight, %v at most; Ctrl-C stops waiting", human.Plural(n, "call"), wait))
	}
	all, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	calls, cancelCalls := context.WithTimeout(all, wait)
	defer cancelCalls()
	if server.Shutdown(calls) != nil {
		_ = server.Close() // frees calls whose clients have stopped reading
	}
	if err := r.Close(calls); err != nil {
		return nil, err
	}
	return record.FinishContext(all, o.Journal, f.out, f.routesDir)
}

// lossOf returns an error if part of the recording could not be written.
func lossOf(r *record.Result) error {
	if r.Lost == 0 {
		return nil
	}
	return fail(errors.New("part of the recording is lost"))
}

// printResult summarizes a recording. Losses are printed even with --quiet.
func (f *recordFlags) printResult(w io.Writer, r *record.Result) {
	if f.quiet && r.Lost+r.Damaged+r.LeftOut["too_large"] == 0 {
		return
	}
	line := fmt.Sprintf("%s: %s, %s (%d with token ids", f.out, human.Plural(r.Tasks, "task"), human.Plural(r.Calls, "call"), r.WithIDs)
	if r.Experts > 0 {
		line += fmt.Sprintf(", %d with expert ids", r.Experts)
	}
	remark(w, line+"), "+human.Plural(r.Tools, "tool run"))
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
}
