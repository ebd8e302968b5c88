package tracev2

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

type row struct {
	at               trace.Place
	call             trace.Node // without the prefix
	round, prefix    int32
	group            string
	reset            bool // the context was compacted to the call's input
	startMs, thinkMs float64
}

const (
	microsecond   = 0.001
	longestPrompt = 10_000_000 // limit for prompts with a prefix group, whose block ids are generated here
)

func parse(p *readerkit.Pass, c *readerkit.Cells, r *row) error {
	switch status := strings.ToLower(c.Text("status")); {
	case strings.Trim(status, "abcdefghijklmnopqrstuvwxyz_") != "":
		c.Fail("status", "a word such as ok, error or timeout")
	case status != "" && status != "ok":
		return trace.LeaveOut(tasks.FailedRequest)
	}
	n := p.Call(p.RowName(), c.Count("input_tokens"), c.Count("output_tokens"))
	if id := c.Text("request_id"); id != "" {
		n.ID = strings.TrimRight(n.ID, "0123456789") + id
	}
	if counted := c.Count("server_input_tokens"); counted > 0 && c.Text("prefix_group") == "" {
		n.InputTokens = counted // with the chat template, as in effectiveInputTokenCount of BLIS
	}
	r.reset = c.Text("input_tokens_reset") != ""
	if r.reset {
		n.InputTokens = c.Count("input_tokens_reset")
	}
	r.group = c.Text("prefix_group")
	if r.group != "" {
		r.prefix = c.Count("prefix_length")
		if int(r.prefix)+int(n.InputTokens) > longestPrompt {
			c.Fail("prefix_length", "small enough for a prompt of at most "+human.Count(longestPrompt)+" tokens")
		}
	}
	n.Session, n.Priority = c.Text("session_id"), c.Count("vllm_priority")
	d := p.Details(&n)
	d.Model = c.Text("model")
	d.ImageTokens = c.Count("image_tokens")
	d.Class = c.Text("slo_class")
	d.Finish = c.Text("finish_reason")
	r.startMs, r.thinkMs = c.Time("arrival_time_us", microsecond), c.Time("think_time_us", microsecond)
	chunk := func(column string) float64 { // chunks are on the clock of send_time_us; 0 is unknown
		if ms := c.Time(column, microsecond); ms > 0 {
			return r.startMs + (ms - c.Time("send_time_us", microsecond))
		}
		return math.NaN()
	}
	p.Record(&n, r.startMs, chunk("first_chunk_time_us"), chunk("last_chunk_time_us"))
	r.at = p.At
	r.call = n
	r.round = c.Count("round_index")
	return nil
}

func build(p *readerkit.Pass, rows []row, t *trace.Task) error {
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.round, b.round) })
	first := &rows[0]
	if first.call.Session == "" {
		first.addPrefix(p)
		p.Single(t, first.startMs, first.call)
		return nil
	}
	o := taskgraph.Start(p, t, first.call.Session, first.startMs)
	for i, r := range rows {
		if i == 0 || r.reset || p.Header.Reading.Prompts == trace.PromptsWhole {
			r.addPrefix(p)
		} else if !o.Keep(&r.call, o.Context()) {
			return r.at.Fault("input_tokens", fmt.Sprint(r.call.InputTokens), taskgraph.WantShorter)
		}
		if i > 0 && r.thinkMs > 0 {
			o.Run(taskgraph.Person, "", math.NaN(), r.thinkMs)
		}
		if math.IsNaN(r.thinkMs) {
			o.Call(r.call, taskgraph.Person)
		} else {
			o.CallAfter(r.call, 0)
		}
	}
	return nil
}

// addPrefix puts the group's prefix in front of the prompt. Its full blocks are shared.
func (r *row) addPrefix(p *readerkit.Pass) {
	if r.prefix == 0 {
		return
	}
	n, size := &r.call, p.Header.BlockSize
	n.InputTokens += r.prefix
	ids := make([]uint64, (int(n.InputTokens)+size-1)/size)
	owner, own := token.Identity("group/"+r.group), trace.SessionScope(r.at.File, n.ID)
	for i := range ids {
		if i == int(r.prefix)/size {
			owner = own
		}
		ids[i] = tasks.BlockID(owner, uint64(i))
	}
	n.Input = p.Blocks(ids, n.InputTokens, 0)
}
