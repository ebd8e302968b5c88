package cli

import (
	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
)

func newTraceConvert() *cobra.Command {
	var f transformFlags
	redact, expertsFrom := false, ""
	cmd := &cobra.Command{
		Use:   "convert FILE...",
		Short: "Write a trace in another format",
		Long: `Write a trace in another format. Several files become one trace, ordered by time.
What the format cannot hold is left out and counted; --strict refuses it.

--experts-from adds the experts that a model chose for the trace's tokens. Get that
recording by replaying the trace through reprise record with every token forced.`,
		Example: `  reprise trace convert examples/mooncake.jsonl.gz --out native.jsonl.zst
  reprise trace convert native.jsonl.zst --to mooncake --out back.jsonl`,
		Args: requireFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if redact && expertsFrom != "" {
				return usererr.Conflict("--experts-from", "--redact").
					Because("expert ids give the text away, so redaction drops them").
					Remedy("Remove --redact. To keep all ids without the messages, then use trace redact with --ids=false.")
			}
			if redact {
				return f.redact(cmd, args, redactionWith(""))
			}

			return f.run(cmd, args, func(t trace.Trace) (trace.Source, error) {
				if expertsFrom != "" {
					if err := f.out.openExpertsFrom(expertsFrom, t); err != nil {
						return nil, err
					}
				}

				src, err := t.Tasks()
				return src, asRunFailure(err)
			})
		},
	}

	f.add(cmd)
	cmd.Flags().StringVar(&expertsFrom, "experts-from", "",
		"give each call the experts of the call with the same tokens in this `RECORDING`")
	cmd.Flags().BoolVar(&redact, "redact", false, "remove the text and hide the ids, as trace redact does")
	return cmd
}
