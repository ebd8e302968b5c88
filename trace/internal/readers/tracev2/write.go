package tracev2

import (
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/flat"
	"github.com/reprise-sim/reprise/trace/internal/linefile"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// outputColumns are in the order that BLIS requires: it reads all but the last two by position.
const outputColumns = "request_id,client_id,tenant_id,slo_class,session_id,round_index,prefix_group,prefix_length,streaming," +
	"input_tokens,output_tokens,text_tokens,image_tokens,audio_tokens,video_tokens,reason_ratio,model,deadline_us," +
	"server_input_tokens,arrival_time_us,send_time_us,first_chunk_time_us,last_chunk_time_us,num_chunks,status," +
	"error_message,finish_reason,think_time_us,input_tokens_reset"

type writer struct {
	flat.Writer
	csvWriter          *csv.Writer
	numRows            int
	accumulatesContext bool
	headerFile         *linefile.Output // nil if only the table is written

	// Prefix groups depend on all prompts, so rows with content are held until Close.
	blockSize   int // 0 if the trace has only lengths
	members     []*groupMember
	pendingRows []*outputRow
}

// NewWriter writes the table alone, with whole prompts.
func NewWriter(out flat.Output, h trace.Header) trace.Sink { return newWriter(out, h) }

func newWriter(out flat.Output, h trace.Header) *writer {
	w := &writer{
		Writer:    flat.Writer{Output: out, Holds: []string{"model", "finish", "recorded", "class"}},
		csvWriter: csv.NewWriter(out),
	}
	if h.Depth != trace.Lengths {
		w.blockSize = cmp.Or(h.BlockSize, defaultBlockSize)
	}
	_ = w.csvWriter.Write(strings.Split(outputColumns, ",")) // buffered: Close reports errors
	return w
}

// Create starts the table NAME.csv and the header NAME.yaml beside it.
func Create(path string, h trace.Header) (trace.Sink, error) {
	headerPath := stem(path) + ".yaml"
	if old, err := os.ReadFile(headerPath); headerPath == path || (err == nil && !isHeader(old)) {
		return nil, usererr.New("the TraceV2 header needs the name %s, which is taken", headerPath).
			Remedy("Choose another NAME.csv for the table.")
	}

	out, err := linefile.Create(path)
	if err != nil {
		return nil, err
	}

	w := newWriter(out, h)
	headerText := "trace_version: 3\ntime_unit: microseconds\nmode: generated\nwarm_up_requests: 0\n"
	w.accumulatesContext = h.Extended
	if w.accumulatesContext {
		headerText += "session_context_growth: accumulate\n"
	}

	w.headerFile, err = linefile.Create(headerPath)
	if err == nil {
		_, err = io.WriteString(w.headerFile, headerText)
	}
	if err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	return w, nil
}

// outputRow is a row of the table before its prefix group is known.
type outputRow struct {
	member                           *groupMember // nil if the row gets no prefix
	session, class, model            string
	finish, thinkUs, resetTokens     string
	round, inputTokens, outputTokens int
	arrivalMs                        float64
	sentMs, firstTokenMs, endMs      float64
}

func (w *writer) Write(t *trace.Task) error {
	members := map[string]*groupMember{}
	for turn := range w.Flatten(t) {
		row := w.convertTurn(turn)
		if w.blockSize == 0 {
			if err := w.writeRow(row); err != nil {
				return err
			}
			continue
		}

		if turn.Previous == nil {
			members[turn.Session] = &groupMember{}
			w.members = append(w.members, members[turn.Session])
		}

		// If the context accumulates, later turns already hold the prefix, so only the first turn gets it.
		if turn.Previous == nil || !w.accumulatesContext {
			row.member = members[turn.Session]
			row.member.addPrompt(w.shareableBlocks(turn.Node))
		}
		w.pendingRows = append(w.pendingRows, row)
	}
	return nil
}

// shareableBlocks returns the hashes of the blocks of a prompt that can go into a prefix. At least one token must
// remain outside the prefix.
func (w *writer) shareableBlocks(n *trace.Node) []uint64 {
	if n.Input.Len() == 0 || n.InputTokens > maxGroupedPrompt {
		return nil
	}
	return n.Input.Words(nil, w.blockSize)[:(n.Input.Len()-1)/w.blockSize]
}

// convertTurn converts a turn and counts the dropped fields.
func (w *writer) convertTurn(turn *flat.Turn) *outputRow {
	n, d := turn.Node, cmp.Or(turn.Node.Details, &trace.Details{})
	row := &outputRow{
		session:      turn.Session,
		class:        d.Class,
		model:        d.Model,
		finish:       d.Finish,
		round:        turn.Number,
		inputTokens:  int(n.InputTokens),
		outputTokens: int(n.OutputTokens),
		arrivalMs:    readerkit.FirstKnown(turn.TimeMs, turn.DueMs),
	}
	if turn.Previous != nil {
		row.thinkUs = formatMicros(turn.PauseMs)
	}

	// If the context accumulates, a row holds only the added tokens.
	// A prompt that is shorter than the context causes a context reset.
	keep := 0
	if w.accumulatesContext && turn.Context() <= row.inputTokens {
		keep = turn.Context()
		row.inputTokens -= keep
	} else if w.accumulatesContext {
		row.inputTokens, row.resetTokens = 0, strconv.Itoa(row.inputTokens)
	}

	row.sentMs = row.arrivalMs
	if r := d.Recorded; r != nil {
		row.sentMs = r.StartMs
		row.firstTokenMs = r.FirstTokenMs
		row.endMs = r.EndMs
	}

	w.Lose(keep != int(n.Keep), "input.keep")
	w.Lose(
		slices.ContainsFunc(tasks.Pieces(nil, n.Input, int(n.Keep)), func(l token.Leaf) bool {
			return l.Stream == 0
		}),
		"input ids",
	)
	w.Lose(n.Output != nil && n.Output.Leaf().Tokens != nil, "output.tokens")
	return row
}

// writeRow writes the cells in the order of outputColumns. The input lengths exclude the group's prefix.
func (w *writer) writeRow(row *outputRow) error {
	m := cmp.Or(row.member, &groupMember{})
	prefix := m.prefixBlocks * w.blockSize
	escape, number := table.EscapeFormula, strconv.Itoa
	w.numRows++
	return w.csvWriter.Write([]string{number(w.numRows - 1), "", "", escape(row.class),
		escape(row.session), number(row.round), m.group, number(prefix), "true",
		number(row.inputTokens - prefix), number(row.outputTokens),
		number(row.inputTokens - prefix), "0", "0", "0", "0", escape(row.model), "0",
		"0", formatMicros(row.arrivalMs), formatMicros(row.sentMs),
		formatMicros(row.firstTokenMs), formatMicros(row.endMs), "0", "ok",
		"", escape(row.finish), row.thinkUs, row.resetTokens})
}

func formatMicros(ms float64) string {
	return strconv.FormatFloat(readerkit.FirstKnown(ms, 0)*1000, 'f', 0, 64)
}

func (w *writer) Close() error {
	assignGroups(w.members)
	for _, row := range w.pendingRows {
		if err := w.writeRow(row); err != nil {
			return errors.Join(err, w.Abort())
		}
	}

	w.csvWriter.Flush()
	if w.csvWriter.Error() != nil {
		return errors.Join(w.csvWriter.Error(), w.Abort())
	}
	switch err := w.Output.Close(); {
	case w.headerFile == nil:
		return err
	case err != nil:
		return errors.Join(err, w.headerFile.Abort())
	}
	return w.headerFile.Close()
}

func (w *writer) Abort() error {
	if w.headerFile == nil {
		return w.Output.Abort()
	}
	return errors.Join(w.Output.Abort(), w.headerFile.Abort())
}
