package cli

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/rundir"
)

func newReplayFinish() *cobra.Command {
	f := replayFlags{verbose: true} // a journal is recovered only once
	cmd := &cobra.Command{
		Use:   "finish DIR",
		Short: "Recover the results of a killed replay",
		Long: `Recover the results of a replay that was killed or ran out of disk space, from the journal in
its --out folder. Calls that were open count as unfinished. No server is needed.

  reprise replay finish run

To run the missing repetitions, repeat the replay command with --resume.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, dir := range []string{args[0], cmp.Or(rundir.Later(args[0]), args[0])} {
				journals, _ := filepath.Glob(filepath.Join(dir, "*", rundir.JournalFile)) // only a bad pattern fails
				inheritMode(append(journals, filepath.Join(dir, rundir.JournalFile))...)
			}
			result, err := live.Finish(args[0])
			if len(result.Repetitions) == 0 {
				return err
			}
			err = errors.Join(err, f.show(cmd, result))
			if beside := displaced(result); beside != nil {
				remark(cmd.ErrOrStderr(), beside.Error())
			}
			return fail(err)
		},
	}
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	cmd.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	return cmd
}

// verdict returns an error if a finished replay is invalid or unfaithful.
func (f *replayFlags) verdict(r *live.Result) error {
	var outage error
	for _, one := range r.Repetitions {
		if err := one.Invalid(); err != nil {
			return fail(err)
		}
		outage = cmp.Or(outage, one.Outage())
	}
	switch {
	case r.Faithful() || f.allow:
		return nil
	case outage != nil:
		return fail(usererr.Of(outage).Remedy("To exit with 0 although the run is not faithful, add --allow-unfaithful."))
	}
	return fail(usererr.New("the run is not faithful, because calls failed or differ from the recording").
		Remedy("To exit with 0 all the same, add --allow-unfaithful."))
}
