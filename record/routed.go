package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace/experts"
)

// experts stores the MoE expert ids of a response in the blob file, one row for each token position. It skips the
// positions before from, which earlier calls have stored. prompt and output are the call's lengths. routed is the
// number of leading positions whose experts are now known; the first unknown position, a hole, ends them.
func (c *call) experts(from, prompt, output int) (stored *journal.Experts, routed int) {
	hasExperts := len(c.reply.Experts) > 0 || c.reply.FlatExperts != ""
	if !hasExperts || c.request == nil {
		return nil, from
	}
	t, err := c.table(prompt, output)
	if err != nil {
		c.r.opts.Log("expert ids of a call are left out: " + usererr.Of(err).Statement())
		return nil, from
	}
	from = min(from, t.Rows)
	impossible := dropImpossible(t, from)
	own := t.Slice(from, t.Rows)
	packed := make([]byte, 0, 2*len(own.IDs))
	for _, id := range own.IDs {
		packed = binary.LittleEndian.AppendUint16(packed, id)
	}
	offset, ok := c.r.journal.Blob(packed)
	if !ok {
		return nil, from
	}
	routed = t.Rows
	if holes := own.Holes(int32(from)); len(holes) > 0 {
		routed = int(holes[0][0])
	}
	return &journal.Experts{Offset: offset, From: int32(from), Rows: int32(own.Rows), Layers: int32(t.Layers), TopK: int32(t.TopK),
		Checksum: linelog.Checksum(packed), Impossible: int32(impossible)}, routed
}

// table returns the expert ids of a response, with holes before the first position that it covers.
func (c *call) table(prompt, output int) (*experts.Table, error) {
	first := min(c.request.ExpertsFrom, prompt)
	if first < 0 { // the client asked for the prompt's last position
		first = max(0, prompt-1)
	}
	if c.reply.FlatExperts == "" { // vLLM sends arrays with a shape, and SGLang a flat list
		return experts.Join(c.reply.Experts, first, prompt)
	}
	r := c.r
	known := cmp.Or(r.opts.ExpertsPerToken, int(r.topK.Load()))
	// The last output token never passes through the model, so it has no experts.
	rest, err := experts.DecodeFlat(c.reply.FlatExperts, prompt+output-1-first, known)
	if err != nil {
		return nil, err
	}
	const enough = 8 // positions; from fewer, too many experts per token may be inferred
	if known == 0 && rest.Rows >= enough && r.topK.CompareAndSwap(0, int64(rest.TopK)) {
		r.opts.Log(fmt.Sprintf("expert ids come without a shape and are read as %d in each of %d layers; --experts-per-token corrects that", rest.TopK, rest.Layers))
	}
	if first == 0 {
		return rest, nil
	}
	all := experts.NewTable(first+rest.Rows, rest.Layers, rest.TopK)
	return all, all.Fill(rest, first, all.Rows)
}

// dropImpossible turns impossible choices, in which one layer names an expert twice, into holes. It returns how many
// rows from a position on have lost an id.
func dropImpossible(t *experts.Table, from int) (rows int) {
	after := t.Slice(from, t.Rows)
	before := *after
	before.IDs = slices.Clone(after.IDs)
	t.DropImpossible()
	kept := func(was, is uint16) bool { return was == is || was == experts.Hole }
	for i := range after.Rows {
		if !slices.EqualFunc(before.Row(i), after.Row(i), kept) {
			rows++
		}
	}
	return rows
}
