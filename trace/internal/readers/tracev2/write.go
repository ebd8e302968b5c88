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

// columns are in the order that BLIS requires: it reads all but the last two by position.
const columns = "request_id,client_id,tenant_id,slo_class,session_id,round_index,prefix_group,prefix_length,streaming," +
	"input_tokens,output_tokens,text_tokens,image_tokens,audio_tokens,video_tokens,reason_ratio,model,deadline_us," +
	"server_input_tokens,arrival_time_us,send_time_us,first_chunk_time_us,last_chunk_time_us,num_chunks,status," +
	"error_message,finish_reason,think_time_us,input_tokens_reset"

type writer struct {
	flat.Writer
	rows       *csv.Writer
	count      int
	accumulate bool
	header     *linefile.Output // nil if only the table is written

	// Prefix groups depend on all prompts, so rows with content are held until Close.
	blockSize int // 0 if the trace has only lengths
	members   []*member
	held      []*line
}

// NewWriter writes the table alone, with whole prompts.
func NewWriter(out flat.Output, h trace.Header) trace.Sink { return newWriter(out, h) }

func newWriter(out flat.Output, h trace.Header) *writer {
	w := &writer{Writer: flat.Writer{Output: out, Holds: []string{"model", "finish", "recorded"}}, rows: csv.NewWriter(out)}
	if h.Depth != trace.Lengths {
		w.blockSize = cmp.Or(h.BlockSize, defaultBlockSize)
	}
	_ = w.rows.Write(strings.Split(columns, ",")) // buffered: Close reports errors
	return w
}

// Create starts the table NAME.csv and the header NAME.yaml beside it.
func Create(path string, h trace.Header) (trace.Sink, error) {
	headerPath := stem(path) + ".yaml"
	if old, err := os.ReadFile(headerPath); headerPath == path || err == nil && !isHeader(old) {
		return nil, usererr.New("the TraceV2 header needs the name %s, which is taken", headerPath).
			Remedy("Choose another NAME.csv for the table.")
	}
	out, err := linefile.Create(path)
	if err != nil {
		return nil, err
	}
	w := newWriter(out, h)
	text := "trace_version: 3\ntime_unit: microseconds\nmode: generated\nwarm_up_requests: 0\n"
	w.accumulate = h.Extended
	if w.accumulate {
		text += "session_context_growth: accumulate\n"
	}
	w.header, err = linefile.Create(headerPath)
	if err == nil {
		_, err = io.WriteString(w.header, text)
	}
	if err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	return w, nil
}

// line is a row of the table before its prefix group is known.
type line struct {
	member                       *member // nil: it gets no prefix
	session, class, model        string
	finish, think, reset         string
	round, input, output         int
	arrivalMs                    float64
	sentMs, firstTokenMs, lastMs float64
}

func (w *writer) Write(t *trace.Task) error {
	members := map[string]*member{}
	for u := range w.Flatten(t) {
		l := w.line(u)
		if w.blockSize == 0 {
			if err := w.put(l); err != nil {
				return err
			}
			continue
		}
		if u.Previous == nil {
			members[u.Session] = &member{}
			w.members = append(w.members, members[u.Session])
		}
		if u.Previous == nil || !w.accumulate {
			l.member = members[u.Session]
			l.member.add(w.blocks(u.Node))
		}
		w.held = append(w.held, l)
	}
	return nil
}

// blocks returns the blocks of a prompt that can go into a prefix. One token must remain.
func (w *writer) blocks(n *trace.Node) []uint64 {
	if n.Input.Len() == 0 || n.InputTokens > longestPrompt {
		return nil
	}
	return n.Input.Words(nil, w.blockSize)[:(n.Input.Len()-1)/w.blockSize]
}

// line converts a turn and counts the dropped fields.
func (w *writer) line(u *flat.Turn) *line {
	n, d := u.Node, cmp.Or(u.Node.Details, &trace.Details{})
	l := &line{session: u.Session, class: d.Class, model: d.Model, finish: d.Finish, round: u.Number,
		input: int(n.InputTokens), output: int(n.OutputTokens), arrivalMs: readerkit.Known(u.TimeMs, u.DueMs)}
	if u.Previous != nil {
		l.think = micros(u.PauseMs)
	}
	keep := 0
	if w.accumulate && u.Context() <= l.input {
		keep = u.Context()
		l.input -= keep
	} else if w.accumulate {
		l.input, l.reset = 0, strconv.Itoa(l.input)
	}
	l.sentMs = l.arrivalMs
	if r := d.Recorded; r != nil {
		l.sentMs = r.StartMs
		l.firstTokenMs = r.FirstTokenMs
		l.lastMs = r.EndMs
	}
	w.Lose(keep != int(n.Keep), "input.keep")
	w.Lose(slices.ContainsFunc(tasks.Pieces(nil, n.Input, int(n.Keep)), func(l token.Leaf) bool { return l.Stream == 0 }), "input ids")
	w.Lose(n.Output != nil && n.Output.Leaf().Tokens != nil, "output.tokens")
	w.Lose(n.Priority != 0 || d.StrictPriority != 0, "priority")
	return l
}

// put writes a row.
func (w *writer) put(l *line) error {
	m := cmp.Or(l.member, &member{})
	prefix := m.length * w.blockSize
	text, number := table.EscapeFormula, strconv.Itoa
	w.count++
	return w.rows.Write([]string{number(w.count - 1), "", "", text(l.class), text(l.session), number(l.round), m.group, number(prefix), "true",
		number(l.input - prefix), number(l.output), number(l.input - prefix), "0", "0", "0", "0", text(l.model), "0",
		"0", micros(l.arrivalMs), micros(l.sentMs), micros(l.firstTokenMs), micros(l.lastMs), "0", "ok",
		"", text(l.finish), l.think, l.reset})
}

func micros(ms float64) string { return strconv.FormatFloat(readerkit.Known(ms, 0)*1000, 'f', 0, 64) }

func (w *writer) Close() error {
	assignGroups(w.members)
	for _, l := range w.held {
		if err := w.put(l); err != nil {
			return errors.Join(err, w.Abort())
		}
	}
	w.rows.Flush()
	if w.rows.Error() != nil {
		return errors.Join(w.rows.Error(), w.Abort())
	}
	switch err := w.Output.Close(); {
	case w.header == nil:
		return err
	case err != nil:
		return errors.Join(err, w.header.Abort())
	}
	return w.header.Close()
}

func (w *writer) Abort() error {
	if w.header == nil {
		return w.Output.Abort()
	}
	return errors.Join(w.Output.Abort(), w.header.Abort())
}
