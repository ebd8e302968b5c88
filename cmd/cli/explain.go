package cli

import (
	"errors"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/explain"
	"github.com/reprise-sim/reprise/internal/screen"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

func newExplain() *cobra.Command {
	asJSON := false
	var files []string
	cmd := &cobra.Command{
		Use:   "explain RUN REQUEST-ID",
		Short: "Explain where a request went and what it waited for",
		Long: `Explain one request of a run: the candidates of each routing decision and why one won,
its waits in the router, in each pool and on the wire, and any instance that it lost.

Decisions come from routing_log.jsonl. Simulations write it unless they use round robin
in one bucket (set output.routing_log=true), and so do replays on several servers.
A request without a name in the trace is named by its line: request_1 is the first.`,
		Example: `  reprise simulate examples/buckets/buckets.yaml --out run
  reprise explain run request_8
  reprise explain run request_8 --json`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, stop := whilePreparing(cmd.Context())
			defer stop()
			story, err := findRequest(args[0], args[1], files)
			if err != nil {
				return err
			}
			if asJSON {
				return fail(printJSON(cmd.OutOrStdout(), story))
			}
			return fail(story.WriteText(screen.Fit(cmd.OutOrStdout())))
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().StringArrayVar(&files, "trace", nil, "trace `FILE`, to explain unreleased calls (default: from run.json)")
	return cmd
}

type explanation interface{ WriteText(io.Writer) error }

// findRequest looks for a request in a run, and then among the calls that the run never released.
func findRequest(dir, request string, files []string) (explanation, error) {
	story, err := explain.Find(dir, request)
	if err == nil {
		return story, nil
	}
	return explain.FindUnreleased(dir, request, err, func() (trace.Trace, error) {
		t, err := config.TraceOfRun(filepath.Join(dir, rundir.InfoFile), files)
		if err != nil {
			return nil, err
		}
		if slices.Contains(t.Path, "-") && files == nil {
			return nil, errors.New("the trace came from standard input")
		}
		return t.Open()
	})
}
