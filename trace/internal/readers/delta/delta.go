// Package delta reads Mooncake rows in which a turn holds only the tokens that it adds to
// its session: AISimulate's mooncake-delta and AIPerf's "deltas" context modes.
package delta

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/mooncaketable"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

// Name is the format's name.
const Name = "mooncake-delta"

type row struct {
	at               trace.Place
	call             trace.Node
	startMs, delayMs float64
	mode             string
}

// Synthesized reports whether head starts a data set of aiperf synthesize agentic-code, whose
// rows do not say that they are deltas. Only a session's first row has a group_id there, and
// later rows do not repeat its first block (AIPerf 0.13, agentic_code_gen/writer.py).
func Synthesized(head []byte) (found bool) {
	session, firstBlock := "", ""
	for row := range trace.HeadRows(head) {
		v := gjson.GetManyBytes(row, "session_id", "hash_ids.0", "group_id", "delay")
		name := v[0].Raw
		block := v[1].Raw
		grouped := v[2].Exists()
		delayed := v[3].Exists()
		switch {
		case grouped && !delayed:
			session, firstBlock = name, block
		case !delayed: // cut off at the end of head
		case grouped || name != session || block == firstBlock:
			return false
		default:
			found = true
		}
	}
	return found
}

// Open validates the files and returns their trace.
func Open(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	tables := mooncaketable.Files{}
	var declared mooncaketable.Declared
	for _, in := range inputs {
		first, err := tables.Add(in)
		if err := cmp.Or(err, declared.Add(in, first)); err != nil {
			return nil, err
		}
	}
	o.BlockSize = cmp.Or(o.BlockSize, declared.BlockSize)
	f := readerkit.Format[row]{
		Header: trace.Header{Format: Name, BlockSize: 512, IDs: trace.IDsGlobal, IDsCover: trace.CoverStarted,
			Reading: trace.Reading{Unit: "ms", Origin: "0", Prompts: trace.PromptsAdded}},
		Cut:   mooncaketable.Cut,
		JSON:  tables.JSON,
		Parse: parse,
		Label: func(r *row) trace.Label { return trace.Label{Task: r.call.Session, Named: true, TimeMs: r.startMs} },
		Build: build,
	}
	if o.Prompts == trace.PromptsWhole {
		f.Header.Reading.Prompts = o.Prompts
	}
	return f.Open(inputs, o)
}

func parse(p *readerkit.Pass, v jsonrow.Value, r *row) error {
	id := v.Opt("request_id").Text()
	if id == "" && v.Opt("session_id").Text() == "" {
		id = p.RowName()
	}
	p.BlockSize(v.Opt("block_size"))
	r.at = p.At
	r.call = p.MooncakeCall(id, v)
	r.mode = readerkit.ContextMode(v)
	r.startMs, r.delayMs = v.Opt("timestamp", "created_time").Millis(), v.Opt("delay", "delay_ms").Millis()
	return nil
}

func build(p *readerkit.Pass, rows []row, t *trace.Task) error {
	if !slices.ContainsFunc(rows, func(r row) bool { return math.IsNaN(r.startMs) }) {
		slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.startMs, b.startMs) })
	}
	first := &rows[0]
	if first.call.Session == "" {
		p.Single(t, first.startMs, first.call)
		return nil
	}
	if first.delayMs > 0 {
		return readerkit.DelayOnFirstTurn(first.at, first.delayMs)
	}
	o, mode := taskgraph.Start(p, t, first.call.Session, first.startMs), ""
	for i, r := range rows {
		keep := o.Context()
		mode = cmp.Or(r.mode, mode)
		switch {
		case i == 0 || mode == readerkit.WholeTurns || p.Header.Reading.Prompts == trace.PromptsWhole:
			keep = 0
		case mode == readerkit.DeltasWithResponses:
			keep -= int(rows[i-1].call.OutputTokens)
		}
		if !o.Keep(&r.call, keep) {
			return r.at.Fault("input_length", fmt.Sprint(r.call.InputTokens), taskgraph.WantShorter)
		}
		p.Record(&r.call, r.startMs, math.NaN(), math.NaN())
		o.CallAfter(r.call, r.delayMs)
	}
	return nil
}
