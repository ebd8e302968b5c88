package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/trace"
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
			_, stop := abortUntilWriting(cmd.Context())
			defer stop()

			t, err := in.open(cmd, args)
			if err != nil {
				return err
			}

			if asJSON {
				return asRunFailure(printJSON(cmd.OutOrStdout(), newTraceCheck(t)))
			}
			check := newTraceCheck(t)
			printFileVerdicts(cmd.OutOrStdout(), check)
			printCheck(cmd.OutOrStdout(), check, "")
			return nil
		},
	}

	in.add(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

type traceCheck struct {
	Files   []string `json:"files"`
	Altered []string `json:"altered_files,omitempty"` // recordings that were cut or changed
	traceReading
	Tasks       int   `json:"tasks"`
	Calls       int   `json:"calls"`
	Untimed     int   `json:"untimed_tasks"`
	Measured    int   `json:"measured_calls,omitempty"` // those with a latency
	OutOfOrder  int   `json:"rows_out_of_order"`
	InputTokens int64 `json:"input_tokens"`
	Output      int64 `json:"output_tokens"`

	infersPrefixes bool // the reader made up the ids of the blocks
	hashesAllIDs   bool // no token id can be decoded
}

// traceReading describes how the files were interpreted.
type traceReading struct {
	Format     string         `json:"format"`
	Depth      string         `json:"depth"`
	BlockSize  int            `json:"block_size,omitempty"`
	IDs        string         `json:"ids,omitempty"`
	IDsCover   string         `json:"ids_cover,omitempty"`
	SaltDigest string         `json:"salt_digest,omitempty"`
	Unit       string         `json:"unit,omitempty"`
	Origin     string         `json:"origin,omitempty"`
	Prompts    string         `json:"prompts,omitempty"`
	FirstMs    float64        `json:"first_ms"`
	LastMs     float64        `json:"last_ms"`
	Rows       int            `json:"rows"`
	LeftOut    map[string]int `json:"left_out,omitempty"` // rows by reason
	Notes      []string       `json:"notes,omitempty"`
	NotRead    []string       `json:"not_read,omitempty"` // columns of a request log
}

const depthText = "text"

func newTraceCheck(t trace.Trace) traceCheck {
	header, report := t.Header(), t.Report()
	check := traceCheck{
		traceReading: traceReading{
			Format:     header.Format,
			Depth:      header.Depth.String(),
			BlockSize:  header.BlockSize,
			IDs:        header.IDs,
			IDsCover:   header.IDsCover,
			SaltDigest: header.SaltDigest,
			Unit:       header.Reading.Unit,
			Origin:     header.Reading.Origin,
			Prompts:    header.Reading.Prompts,
			FirstMs:    report.FirstMs,
			LastMs:     report.LastMs,
			Rows:       report.Rows,
			Notes:      report.Notes,
			NotRead:    report.NotRead,
		},
		Tasks: report.Tasks, Calls: report.Calls, Untimed: report.Untimed, OutOfOrder: report.OutOfOrder,
		Measured: report.Measured, InputTokens: report.InputTokens, Output: report.OutputTokens,

		// Only the readers of logs and metrics sum up their assumptions. A log's own ids are global.
		infersPrefixes: report.Summary != "" && header.IDs != trace.IDsGlobal,
		hashesAllIDs:   header.HasOnlyHashedIDs(),
	}
	if header.TextOnly {
		check.Depth = depthText
	}

	for _, f := range report.Files {
		check.Files = append(check.Files, f.Path)
		if f.Altered != "" {
			check.Altered = append(check.Altered, f.Path)
		}
	}
	for _, l := range report.LeftOut {
		if check.LeftOut == nil {
			check.LeftOut = map[string]int{}
		}
		check.LeftOut[l.Reason] += l.Rows
	}
	return check
}

func printFileVerdicts(w io.Writer, check traceCheck) {
	printFirstItems(w, check.Files, func(f string) string {
		if slices.Contains(check.Altered, f) {
			return f + ": valid, but not as it was recorded"
		}
		return f + ": ok"
	})
}

// printCheck prints what the files hold. timeUnit says how their timestamps were read, or is "".
func printCheck(w io.Writer, check traceCheck, timeUnit string) {
	content := map[string]string{
		"lengths": "only the lengths of the prompts",
		"tokens":  "token ids",
		depthText: "text",
	}[check.Depth]
	switch {
	case check.Depth == "tokens" && check.hashesAllIDs:
		content = ", with token ids that redaction has replaced by hashes"
	case content != "":
		content = ", with " + content
	case check.infersPrefixes:
		content = "; shared prefixes inferred in blocks of " + human.Counted(check.BlockSize, "token")
	default:
		content = ", with prefix hashes for blocks of " + human.Counted(check.BlockSize, "token")
	}
	fmt.Fprintln(w, human.Join("; ", "format "+check.Format+content, timeUnit))

	taskNoun := human.Task(check.Tasks == check.Calls)
	fmt.Fprintf(w, "%s: %s", human.Counted(check.Rows, "row"), human.Counted(check.Tasks, taskNoun))
	if check.Tasks != check.Calls {
		fmt.Fprint(w, ", ", human.Counted(check.Calls, "call"))
	}
	if check.Depth != depthText {
		fmt.Fprintf(w, ", %s input and %s",
			human.Count(float64(check.InputTokens)), human.Counted(check.Output, "output token"))
	}
	fmt.Fprintln(w)

	if check.Untimed > 0 {
		fmt.Fprintf(w, "%s without a time\n", human.Counted(check.Untimed, taskNoun))
	}
	if check.OutOfOrder > 0 {
		fmt.Fprintf(w, "%s out of order\n", human.Counted(check.OutOfOrder, "row"))
	}
	for _, reason := range sortedKeys(check.LeftOut) {
		fmt.Fprintf(w, "%s left out: %s\n", human.Counted(check.LeftOut[reason], "row"), reason)
	}
	for _, n := range check.Notes {
		fmt.Fprintln(w, n)
	}
}
