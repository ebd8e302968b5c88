package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/moe"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/experts"
	"github.com/reprise-sim/reprise/trace/formats"
)

// withExperts wraps dst, which writes to path, so that the input's expert ids are copied along with its tasks.
func (f *outputFlags) withExperts(cmd *cobra.Command, dst trace.Sink, path string, from []trace.File) (trace.Sink, error) {
	if f.routes != nil {
		return f.routes.Along(dst, experts.Path(path))
	}
	file, err := experts.Beside(from)
	if err != nil {
		return nil, errors.Join(err, dst.Abort())
	}
	if file == nil {
		return dst, nil
	}
	if f.out == "-" || f.to != trace.Native {
		remark(cmd.ErrOrStderr(), "the experts beside the trace stay behind: only a native trace file can keep expert ids")
		return dst, file.Close()
	}
	both, err := experts.Along(dst, experts.Path(path), file)
	if err != nil {
		return nil, errors.Join(err, dst.Abort())
	}
	return both, nil
}

// takeExperts opens the recording of --experts-from, and checks that it has the experts of every call of t.
func (f *outputFlags) takeExperts(path string, t trace.Trace) error {
	if f.to != trace.Native {
		return usererr.Conflict("--experts-from", "--to "+f.to).Because("only the native format keeps expert ids").
			Remedy("Remove --to.")
	}
	if f.out == "-" {
		return usererr.Needs("--experts-from", "an output file").Because("the expert ids are written beside it").
			Remedy("Add --out FILE.")
	}
	recording, err := formats.Open([]string{path}, formats.Options{})
	if err == nil {
		f.routes, err = moe.OpenRoutes(recording, t)
	}
	if err != nil {
		return usererr.New("--experts-from %s cannot be used: %w", path, err)
	}
	return nil
}
