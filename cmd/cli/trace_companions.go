package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record"
	"github.com/reprise-sim/reprise/trace/experts"
)

// checkFree refuses an output whose name belongs to another trace, unless --overwrite is given.
func (f *outputFlags) checkFree() error {
	if f.out == "-" || f.overwrite {
		return nil
	}
	for _, path := range []string{f.out, f.out + record.CallsSuffix} {
		if _, err := os.Stat(path); err == nil {
			return fileExistsError("--out", path)
		}
	}
	return nil
}

// replaceWithCompanions calls write with the path at which to write the trace and its expert ids. These files then
// replace those at --out together, so that no trace is paired with another's expert ids or call log.
func (f *outputFlags) replaceWithCompanions(cmd *cobra.Command, write func(path string) error) error {
	if f.out == "" {
		return usererr.Invalid("--out", f.out, "the name of a file, or - for standard output")
	}
	if err := f.checkFree(); err != nil {
		return err
	}
	if f.out == "-" || f.to == "tracev2" { // TraceV2 names and guards its second file itself
		return write(f.out)
	}

	files, err := atomicfile.New(f.out)
	if err != nil {
		return err
	}
	defer files.Discard()
	if err := write(files.Path()); err != nil {
		return files.Explain(err)
	}

	// A recording that is edited in place keeps the companions that are not written anew.
	isInPlace := checkNoInput(cmd, "out", f.out) != nil
	var replaced []string
	if f.overwrite && !isInPlace {
		replaced = append(experts.Suffixes(), record.CallsSuffix)
	} else if _, err := os.Stat(experts.Path(files.Path())); err == nil {
		replaced = experts.Suffixes()
	}
	return fail(files.Publish(f.out, replaced...))
}
