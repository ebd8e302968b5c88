package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/experts"
	"github.com/reprise-sim/reprise/internal/trace/formats"
	"github.com/reprise-sim/reprise/internal/trace/moe"
)

// withExperts wraps dst, which writes to path, so that the input's expert ids are copied along with its tasks.
func (f *traceOutputFlags) withExperts(
	cmd *cobra.Command, dst trace.Sink, path string, inputFiles []trace.File,
) (trace.Sink, error) {
	if f.dropsExperts {
		hasExperts := func(file trace.File) bool {
			_, err := input.Stat(experts.Find(file.Path))
			return err == nil
		}
		if slices.ContainsFunc(inputFiles, hasExperts) {
			printRemark(cmd.ErrOrStderr(),
				"expert ids are dropped, because they may give the text away: trace redact --ids=false keeps all ids")
		}
		return dst, nil
	}
	if f.expertRoutes != nil {
		return f.expertRoutes.Along(dst, experts.Path(path))
	}

	file, err := experts.Beside(inputFiles)
	if err != nil {
		return nil, errors.Join(err, dst.Abort())
	}
	if file == nil {
		return dst, nil
	}

	if f.path == "-" || f.format != trace.Native {
		printRemark(cmd.ErrOrStderr(),
			"the experts beside the trace stay behind: only a native trace file can keep expert ids")
		return dst, file.Close()
	}
	if f.dropsText {
		printRemark(cmd.ErrOrStderr(), "expert ids stay and may give the text away: trace redact --ids drops them")
	}

	sink, err := experts.Along(dst, experts.Path(path), file)
	if err != nil {
		return nil, errors.Join(err, dst.Abort())
	}
	return sink, nil
}

// openExpertsFrom opens the recording of --experts-from, and checks that it has the experts of every call of t.
func (f *traceOutputFlags) openExpertsFrom(path string, t trace.Trace) error {
	if f.format != trace.Native {
		return usererr.Conflict("--experts-from", "--to "+f.format).Because("only the native format keeps expert ids").
			Remedy("Remove --to.")
	}
	if f.path == "-" {
		return usererr.Needs("--experts-from", "an output file").Because("the expert ids are written beside it").
			Remedy("Add --out FILE.")
	}

	recording, err := formats.Open([]string{path}, formats.Options{})
	if err == nil {
		f.expertRoutes, err = moe.OpenRoutes(recording, t)
	}
	if err != nil {
		return usererr.New("--experts-from %s cannot be used: %w", path, err)
	}
	return nil
}
