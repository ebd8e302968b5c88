package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/moe"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

// outputFlags control where and how a trace is written.
type outputFlags struct {
	out, to           string
	overwrite, strict bool
	routes            *moe.Routes // if set, they replace the experts of the input
}

// writers returns the formats that can be written, by name.
func writers() map[string]formats.Format {
	all := map[string]formats.Format{}
	for _, f := range formats.All() {
		if f.Write != nil {
			all[f.Name] = f
		}
	}
	return all
}

func (f *outputFlags) add(cmd *cobra.Command, format, formatDoc string) {
	flags, names := cmd.Flags(), sortedKeys(writers())
	flags.StringVarP(&f.out, "out", "o", "-", "`FILE` to write; .gz and .zst are compressed; -: standard output")
	flags.StringVar(&f.to, "to", format, "format: "+strings.Join(names, ", ")+formatDoc)
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVar(&f.strict, "strict", false, "fail if the format would lose a field")
	complete(cmd, "to", oneOf(names...))
}

// create opens the output.
func (f *outputFlags) create(stdout io.Writer, path string, h trace.Header) (trace.Sink, error) {
	format, ok := writers()[f.to]
	switch {
	case !ok:
		return nil, usererr.Unknown("--to", "format", f.to, sortedKeys(writers()))
	case h.TextOnly && f.to != trace.Native && !strings.HasPrefix(f.to, "aiperf"):
		return nil, usererr.New("--to %s needs token counts, but the trace has only text", f.to).
			Remedy("Add --tokenizer DIR, the folder with the model's tokenizer.json.")
	case f.out == "-":
		return format.Write(stdout, h)
	}
	return format.Create(path, h)
}

// write writes the tasks of src, which come from t, and closes src. If ctx is cancelled or
// a task is refused, no file is left. A trace without tasks goes beside an existing file.
func (f *outputFlags) write(ctx context.Context, cmd *cobra.Command, t trace.Trace, src trace.Source) error {
	ahead := &peeked{Source: src}
	ahead.task, ahead.err = src.Next()
	if _, err := os.Stat(f.out); err != nil || ahead.err != io.EOF || !f.overwrite || f.out == "-" {
		return f.save(ctx, cmd, t, ahead)
	}
	old := f.out
	f.out = atomicfile.Beside(old)
	return cmp.Or(f.save(ctx, cmd, t, ahead), notReplaced(old, f.out, "has no tasks"))
}

// peeked is a source whose first task has been read.
type peeked struct {
	trace.Source
	task  *trace.Task
	err   error
	taken bool
}

func (p *peeked) Next() (*trace.Task, error) {
	if p.taken {
		return p.Source.Next()
	}
	p.taken = true
	return p.task, p.err
}

func (f *outputFlags) save(ctx context.Context, cmd *cobra.Command, t trace.Trace, src trace.Source) error {
	var held bytes.Buffer // with --strict, standard output gets all or nothing
	stdout := cmd.OutOrStdout()
	if f.strict {
		stdout = &held
	}

	var count int
	var lossy lossySink
	isSourceOpen := true
	err := f.replaceWithCompanions(cmd, func(path string) error {
		dst, err := f.create(stdout, path, t.Header())
		if err != nil {
			return err
		}
		lossy, _ = dst.(lossySink)
		if lossy != nil && f.strict {
			dst = strictSink{lossy, f.to}
		}
		dst, err = f.withExperts(cmd, dst, path, t.Report().Files)
		if err != nil {
			return fail(err)
		}

		isSourceOpen = false // Save closes it
		count, err = trace.Save(dst, trace.Until(ctx, src))
		if errors.Is(err, errStrict) {
			return err
		}
		return fail(err)
	})
	if isSourceOpen {
		src.Close()
	}
	if err != nil {
		return err
	}

	f.report(cmd.ErrOrStderr(), count, lossy)
	_, err = held.WriteTo(cmd.OutOrStdout())
	return fail(err)
}

func (f *outputFlags) report(w io.Writer, count int, lossy lossySink) {
	if f.out != "-" {
		remark(w, fmt.Sprintf("%s: %s written", f.out, human.Plural(count, "task")))
	}
	if lossy == nil || len(lossy.LeftOut()) == 0 {
		return
	}
	var fields []string
	for _, l := range lossy.LeftOut() {
		fields = append(fields, fmt.Sprintf("%s (%d)", l.Reason, l.Rows))
	}
	remark(w, fmt.Sprintf("left out, as %s cannot hold it: %s", f.to, strings.Join(fields, ", ")))
}

// lossySink is a writer that drops fields its format cannot represent.
type lossySink interface {
	trace.Sink
	LeftOut() []trace.LeftOut // by field, in order of their first loss
	FirstLoss() (node string)
}

var errStrict = errors.New("--strict")

// strictSink turns the first loss into an error.
type strictSink struct {
	lossySink
	format string
}

func (s strictSink) Write(t *trace.Task) error {
	err := s.lossySink.Write(t)
	if lost := s.LeftOut(); err == nil && len(lost) > 0 {
		return usererr.New("%w allows no loss, but %s cannot hold a part of the node %q (%s)",
			errStrict, s.format, s.FirstLoss(), lost[0].Reason).
			Remedy("Choose another --to, or remove --strict to leave that out.")
	}
	return err
}

// transformFlags are the flags of a command that reads a trace and writes another.
type transformFlags struct {
	in       traceFlags
	out      outputFlags
	compares bool // print the reusable share before and after
}

func (f *transformFlags) add(cmd *cobra.Command) {
	f.in.add(cmd)
	f.out.add(cmd, trace.Native, "")
}

// run reads a trace, applies change and writes the result.
func (f *transformFlags) run(cmd *cobra.Command, files []string, change func(trace.Trace) (trace.Source, error)) error {
	writing, stop := whilePreparing(cmd.Context())
	defer stop()
	t, err := f.in.open(cmd, files)
	if err != nil {
		return err
	}
	src, err := change(t)
	if err != nil {
		return err
	}
	remark(cmd.ErrOrStderr(), t.Report().Remarks()...)
	if f.compares {
		return f.out.writeCompared(writing(), cmd, t, src, t)
	}
	return f.out.write(writing(), cmd, t, src)
}
