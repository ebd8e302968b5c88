// Package delta reads Mooncake rows in which a turn holds only the tokens that it adds to
// its session: AISimulate's mooncake-delta and AIPerf's "deltas" context modes.
package delta

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/mooncaketable"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/internal/trace/internal/taskgraph"
)

// Name is the format's name.
const Name = "mooncake-delta"

type turnRow struct {
	place            trace.Place
	call             trace.Node
	startMs, delayMs float64
	contextMode      string
}

// Synthesized reports whether head starts a data set of aiperf synthesize agentic-code, whose
// rows do not say that they are deltas. Only a session's first row has a group_id there, and
// later rows do not repeat its first block (AIPerf 0.13, agentic_code_gen/writer.py).
func Synthesized(head []byte) (hasDeltaRow bool) {
	session, firstBlock := "", ""
	for row := range trace.HeadRows(head) {
		v := gjson.GetManyBytes(laxjson.Standard(row), "session_id", "hash_ids.0", "group_id", "delay")
		name := v[0].Raw
		block := v[1].Raw
		hasGroup := v[2].Exists()
		hasDelay := v[3].Exists()

		switch {
		case hasGroup && !hasDelay:
			session, firstBlock = name, block
		case !hasDelay: // cut off at the end of head
		case hasGroup || name != session || block == firstBlock:
			return false
		default:
			hasDeltaRow = true
		}
	}
	return hasDeltaRow
}

// Open validates the files and returns their trace.
func Open(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	tables := mooncaketable.Files{}
	var declared mooncaketable.DeclaredBlockSize
	for _, in := range inputs {
		first, err := tables.Add(in)
		if err := cmp.Or(err, declared.Add(in, first)); err != nil {
			return nil, err
		}
	}
	o.BlockSize = cmp.Or(o.BlockSize, declared.BlockSize)

	f := readerkit.Format[turnRow]{
		Header: trace.Header{Format: Name, BlockSize: 512, IDs: trace.IDsGlobal, IDsCover: trace.CoverStarted,
			Reading: trace.Reading{Unit: "ms", Origin: "0", Prompts: trace.PromptsAdded}},
		Cut:   mooncaketable.Cut,
		JSON:  tables.JSON,
		Parse: parse,
		Label: func(r *turnRow) trace.Label {
			return trace.Label{Task: r.call.Session, Named: true, TimeMs: r.startMs}
		},
		Build: build,
	}
	if o.Prompts == trace.PromptsWhole {
		f.Header.Reading.Prompts = o.Prompts
	}
	return f.Open(inputs, o)
}

func parse(p *readerkit.Pass, v jsonrow.Value, r *turnRow) error {
	id := v.Opt("request_id").Text()
	if id == "" && v.Opt("session_id").Text() == "" {
		id = p.RowName()
	}

	p.BlockSize(v.Opt("block_size"))
	r.place = p.At
	r.call = p.MooncakeCall(id, v)
	r.contextMode = readerkit.ContextMode(v)
	r.startMs, r.delayMs = v.Opt("timestamp", "created_time").Millis(), v.Opt("delay", "delay_ms").Millis()
	return nil
}

func build(p *readerkit.Pass, rows []turnRow, t *trace.Task) error {
	// The turns keep their file order unless all of them have a time.
	if !slices.ContainsFunc(rows, func(r turnRow) bool { return math.IsNaN(r.startMs) }) {
		slices.SortStableFunc(rows, func(a, b turnRow) int { return cmp.Compare(a.startMs, b.startMs) })
	}

	first := &rows[0]
	if first.call.Session == "" {
		p.Single(t, first.startMs, first.call)
		return nil
	}
	if first.delayMs > 0 {
		return readerkit.DelayOnFirstTurn(first.place, first.delayMs)
	}

	agent, mode := taskgraph.Start(p, t, first.call.Session, first.startMs), ""
	for i, r := range rows {
		// The context mode decides how much of the context the turn keeps.
		// A mode holds until a later row states another.
		keep := agent.Context()
		mode = cmp.Or(r.contextMode, mode)
		switch {
		case i == 0 || mode == readerkit.WholeTurns || p.Header.Reading.Prompts == trace.PromptsWhole:
			keep = 0
		case mode == readerkit.DeltasWithResponses:
			keep -= int(rows[i-1].call.OutputTokens)
		}
		if !agent.Keep(&r.call, keep) {
			return r.place.Fault("input_length", fmt.Sprint(r.call.InputTokens), taskgraph.WantShorter)
		}

		p.Record(&r.call, r.startMs, math.NaN(), math.NaN())
		agent.CallAfter(r.call, r.delayMs)
	}
	return nil
}
