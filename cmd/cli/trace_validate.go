package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
)

func newTraceValidate() *cobra.Command {
	var in traceFlags
	asJSON := false
	cmd := &cobra.Command{
		Use:   "validate FILE...",
		Short: "Check every row of a trace",
		Long: `Check every row of a trace. If any are bad, list the first 20 with line, field, value and
expectation, and exit with 2. Of a request log, list the first few.`,
		Example: `  reprise trace validate examples/mooncake.jsonl.gz
  reprise trace validate examples/sessions.jsonl --block-size 16`,
		Args: requireFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, stop := whilePreparing(cmd.Context())
			defer stop()
			t, err := in.open(cmd, args)
			if err != nil {
				return err
			}
			if asJSON {
				return fail(printJSON(cmd.OutOrStdout(), newTraceCheck(t)))
			}
			printCheck(cmd.OutOrStdout(), newTraceCheck(t))
			return nil
		},
	}
	in.add(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// traceCheck is the result of validating a trace.
type traceCheck struct {
	Files   []string `json:"files"`
	Altered []string `json:"altered_files,omitempty"` // recordings that were cut or changed
	traceReading
	Tasks       int   `json:"tasks"`
	Calls       int   `json:"calls"`
	Untimed     int   `json:"untimed_tasks"`
	OutOfOrder  int   `json:"rows_out_of_order"`
	InputTokens int64 `json:"input_tokens"`
	Output      int64 `json:"output_tokens"`
}

// traceReading describes how the files were interpreted.
type traceReading struct {
	Format    string         `json:"format"`
	Depth     string         `json:"depth"`
	BlockSize int            `json:"block_size,omitempty"`
	IDs       string         `json:"ids,omitempty"`
	IDsCover  string         `json:"ids_cover,omitempty"`
	Unit      string         `json:"unit,omitempty"`
	Origin    string         `json:"origin,omitempty"`
	Prompts   string         `json:"prompts,omitempty"`
	FirstMs   float64        `json:"first_ms"`
	LastMs    float64        `json:"last_ms"`
	Rows      int            `json:"rows"`
	LeftOut   map[string]int `json:"left_out,omitempty"` // rows by reason
	Notes     []string       `json:"notes,omitempty"`
	NotRead   []string       `json:"not_read,omitempty"` // columns of a request log
}

const depthText = "text"

func newTraceCheck(t trace.Trace) traceCheck {
	h, r := t.Header(), t.Report()
	c := traceCheck{
		traceReading: traceReading{
			Format: h.Format, Depth: h.Depth.String(), BlockSize: h.BlockSize, IDs: h.IDs, IDsCover: h.IDsCover,
			Unit: h.Reading.Unit, Origin: h.Reading.Origin, Prompts: h.Reading.Prompts,
			FirstMs: r.FirstMs, LastMs: r.LastMs, Rows: r.Rows, Notes: r.Notes, NotRead: r.NotRead,
		},
		Tasks: r.Tasks, Calls: r.Calls, Untimed: r.Untimed, OutOfOrder: r.OutOfOrder,
		InputTokens: r.InputTokens, Output: r.OutputTokens,
	}
	if h.TextOnly {
		c.Depth = depthText
	}
	for _, f := range r.Files {
		c.Files = append(c.Files, f.Path)
		if f.Altered != "" {
			c.Altered = append(c.Altered, f.Path)
		}
	}
	for _, l := range r.LeftOut {
		if c.LeftOut == nil {
			c.LeftOut = map[string]int{}
		}
		c.LeftOut[l.Reason] += l.Rows
	}
	return c
}

func printCheck(w io.Writer, c traceCheck) {
	printSome(w, c.Files, func(f string) string {
		if slices.Contains(c.Altered, f) {
			return f + ": valid, but not as it was recorded"
		}
		return f + ": ok"
	})
	content := map[string]string{"lengths": "only the lengths of the prompts", "tokens": "token ids", depthText: "text"}[c.Depth]
	if content == "" {
		content = fmt.Sprintf("ids for blocks of %d tokens", c.BlockSize)
	}
	fmt.Fprintf(w, "format %s, with %s\n", c.Format, content)
	task := human.Task(c.Tasks == c.Calls)
	fmt.Fprintf(w, "%s: %s", human.Plural(c.Rows, "row"), human.Plural(c.Tasks, task))
	if c.Tasks != c.Calls {
		fmt.Fprint(w, ", ", human.Plural(c.Calls, "call"))
	}
	if c.Depth != depthText {
		fmt.Fprintf(w, ", %d input and %d output tokens", c.InputTokens, c.Output)
	}
	fmt.Fprintln(w)
	if c.Untimed > 0 {
		fmt.Fprintf(w, "%s without a time\n", human.Plural(c.Untimed, task))
	}
	if c.OutOfOrder > 0 {
		fmt.Fprintf(w, "%s out of order\n", human.Plural(c.OutOfOrder, "row"))
	}
	for _, reason := range sortedKeys(c.LeftOut) {
		fmt.Fprintf(w, "%s left out: %s\n", human.Plural(c.LeftOut[reason], "row"), reason)
	}
	for _, n := range c.Notes {
		fmt.Fprintln(w, n)
	}
}
