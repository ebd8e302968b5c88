package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/experts"
)

// expertWriter writes a recording's expert ids to the trace's sidecar file. A row holds the experts that a MoE model
// chose for one token position, in all layers; a hole is a position whose experts are unknown. Each call stores only
// the rows that it does not inherit from the call that it extends.
type expertWriter struct {
	blobPath string
	blobs    *os.File                  // the journal's blob file; nil if no response had ids
	tables   tables                    // the files in which the vLLM plug-in saves expert ids
	nodes    map[string]*trace.Experts // where the ids of each node are
	failed   []error                   // one for each node whose ids are unusable
	bySeq    map[int64]*graph.Call
	// known maps each call to the length of its prefix that has expert ids in the trace, including
	// inherited ones.
	known map[int64]int32
	out   *experts.Writer
	// impossible counts the rows that stay unknown because they named an expert twice.
	impossible int
}

// write writes each call's expert ids beside the trace at tracePath, if there are any, and adds the
// outcome to result.
func (r *expertWriter) write(g *graph.Recording, tracePath string, result *Result) (err error) {
	returned := slices.ContainsFunc(g.Calls, func(c graph.Call) bool { return c.Experts != nil })
	if !returned && r.tables.dir == "" {
		return nil
	}
	r.nodes = map[string]*trace.Experts{}
	r.bySeq = map[int64]*graph.Call{}
	r.known = map[int64]int32{}
	byID := map[string]*graph.Call{}
	for i := range g.Calls {
		c := &g.Calls[i]
		r.bySeq[c.Seq], byID[c.Node] = c, c
	}
	if returned {
		r.blobs, err = os.Open(r.blobPath)
		if err != nil {
			return err
		}
		defer r.blobs.Close()
	}
	r.out, err = experts.Create(experts.Path(tracePath))
	if err != nil {
		return err
	}
	for t := range g.Tasks {
		for i := range t.Nodes {
			if n := &t.Nodes[i]; n.Kind == trace.LLM {
				r.add(n, byID[n.ID])
			}
		}
	}
	r.account(result)
	if len(r.nodes) == 0 {
		return r.out.Abort()
	}
	return r.out.Close()
}

// account adds the numbers of calls with and without expert ids to a result.
func (r *expertWriter) account(result *Result) {
	result.Experts, result.tables = len(r.nodes), r.tables.read
	if r.tables.missed > 0 && (len(r.tables.read) > 0 || r.tables.hurried) {
		result.Partial += r.tables.missed
		result.Incomplete = append(result.Incomplete, fmt.Sprintf("the expert ids of %s did not arrive in --routes-dir in time", human.Plural(r.tables.missed, "call")))
	} else if r.tables.missed > 0 {
		result.Notes = append(result.Notes, "--routes-dir has no expert ids of these calls: start the server with REPRISE_RECORD_ROUTES=all")
	}
	result.ImpossibleExperts = r.impossible
	if r.impossible > 0 {
		result.Notes = append(result.Notes, "the experts of "+human.Plural(r.impossible, "token")+" are recorded as unknown: the server named one expert twice, which no router does")
	}
	if len(r.failed) > 0 {
		result.Partial += len(r.failed)
		firstFailure := usererr.Of(r.failed[0]).Statement()
		result.Incomplete = append(result.Incomplete,
			fmt.Sprintf("the expert ids of %s are left out (first: %s)", human.Plural(len(r.failed), "call"), firstFailure))
	}
}

// add writes the rows that a call does not inherit. Unusable rows are skipped.
func (r *expertWriter) add(n *trace.Node, c *graph.Call) {
	from := min(r.known[c.Extends], n.Keep) // the prompt starts with Keep tokens of the call Extends
	r.known[c.Seq] = from
	own, err := r.rows(c, int(from), experts.Positions(n))
	hasIDs := own != nil && (from > 0 || own.Known() > 0)
	if hasIDs {
		err = r.out.Add(n.ID, own)
	}
	if err != nil {
		r.failed = append(r.failed, fmt.Errorf("%s: %w", n.ID, err))
		return
	}
	if own == nil {
		if c.Outcome == journal.Done && r.tables.dir != "" {
			r.tables.missed++
		}
		return
	}
	dropped := r.tables.impossible[c.Response]
	if c.Experts != nil {
		dropped = int(c.Experts.Impossible)
	}
	r.impossible += min(dropped, own.Rows-own.Known()) // earlier calls may have supplied the others
	if !hasIDs {
		return
	}
	holes := own.Holes(from)
	r.nodes[n.ID] = &trace.Experts{Key: n.ID, From: from, Holes: holes}
	r.known[c.Seq] += int32(own.Rows)
	if len(holes) > 0 {
		r.known[c.Seq] = holes[0][0]
	}
}

// rows returns the known expert ids of a call's positions [from, to), or nil. A server reports no experts for cached
// tokens, so holes are filled from the earlier call with the same prefix (IDs.Base), then from that call's base, and so
// on.
func (r *expertWriter) rows(c *graph.Call, from, to int) (*experts.Table, error) {
	own, first, err := r.own(c)
	if own == nil || err != nil {
		return nil, err
	}
	to = min(to, first+own.Rows)
	all := experts.NewTable(max(0, to-from), own.Layers, own.TopK)
	for range r.bySeq { // bounded, in case a damaged journal has a cycle
		if err := all.Fill(own, first-from, to-from); err != nil {
			return nil, err
		}
		if c.IDs == nil {
			break
		}
		to = min(to, int(c.IDs.Keep))
		c = r.bySeq[c.IDs.Base]
		if c == nil || to <= from || all.Slice(0, to-from).Known() == to-from {
			break
		}
		own, first, err = r.own(c)
		if err != nil {
			return nil, err
		}
		if own == nil {
			own = experts.NewTable(0, all.Layers, all.TopK)
		}
	}
	return all, nil
}

// own returns the rows that the server gave for a call itself, or nil, and the position of the first row. The rows come
// from the call's response, or else from the plug-in's files.
func (r *expertWriter) own(c *graph.Call) (own *experts.Table, first int, err error) {
	if c.Experts == nil {
		own, err = r.tables.of(c.Response)
		return own, 0, err
	}
	own, err = r.returned(c.Experts)
	return own, int(c.Experts.From), err
}

// returned reads rows from the journal's blob file.
func (r *expertWriter) returned(e *journal.Experts) (*experts.Table, error) {
	info, err := r.blobs.Stat()
	if err != nil {
		return nil, err
	}
	size, rowLen := info.Size(), int64(e.Layers)*int64(e.TopK)
	// The sizes come from the journal, which may be damaged, so they are checked before anything is allocated.
	hasShape := e.From >= 0 && e.Rows >= 0 && rowLen > 0 && rowLen <= size
	if !hasShape || e.Offset < 0 || int64(e.Rows) > (size-e.Offset)/2/rowLen { // an id takes 2 bytes
		return nil, errors.New("they are not in the file beside the journal")
	}
	packed := make([]byte, 2*int64(e.Rows)*rowLen)
	if _, err := r.blobs.ReadAt(packed, e.Offset); err != nil {
		return nil, err
	}
	if e.Checksum != 0 && e.Checksum != linelog.Checksum(packed) {
		return nil, errors.New("the file beside the journal is damaged")
	}
	t := &experts.Table{Rows: int(e.Rows), Layers: int(e.Layers), TopK: int(e.TopK), IDs: make([]uint16, len(packed)/2)}
	for i := range t.IDs {
		t.IDs[i] = binary.LittleEndian.Uint16(packed[2*i:])
	}
	return t, nil
}
