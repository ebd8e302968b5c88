package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/experts"
)

// expertWriter writes a recording's expert ids to the trace's sidecar file.
type expertWriter struct {
	blobs  *os.File // the journal's blob file; nil if no response had ids
	tables *tables
	calls  int
	notes  []string
	bySeq  map[int64]*graph.Call
	// known maps each call to the length of its prefix that has expert ids in the trace, including
	// inherited ones.
	known map[int64]int32
	out   *experts.Writer // nil without a source of expert ids
	path  string
}

// addExperts writes each call's expert ids and references them from its node.
func addExperts(g *graph.Recording, blobPath, tracePath string, kept *tables) (*expertWriter, error) {
	r := &expertWriter{tables: kept, bySeq: map[int64]*graph.Call{}, known: map[int64]int32{}, path: experts.Path(tracePath)}
	byID := map[string]*graph.Call{}
	returned := false
	for i := range g.Calls {
		c := &g.Calls[i]
		r.bySeq[c.Seq] = c
		if c.Node != "" {
			byID[c.Node] = c
		}
		returned = returned || c.Experts != nil
	}
	if !returned && kept.dir == "" {
		return r, nil
	}
	var err error
	if returned {
		if r.blobs, err = os.Open(blobPath); err != nil {
			return nil, err
		}
		defer r.blobs.Close()
	}
	if r.out, err = experts.Create(r.path); err != nil {
		return nil, err
	}
	for _, t := range g.Tasks {
		for i := range t.Nodes {
			if c := byID[t.Nodes[i].ID]; c != nil {
				r.add(&t.Nodes[i], c)
			}
		}
	}
	return r, nil
}

// add writes the rows that a call does not inherit. Unusable rows are skipped with a note.
func (r *expertWriter) add(n *trace.Node, c *graph.Call) {
	from := min(r.known[c.Extends], n.Keep)
	r.known[c.Seq] = from
	own, err := r.rows(c, int(from), experts.Positions(n))
	if err == nil && own != nil {
		err = r.out.Add(n.ID, own)
	}
	if err != nil {
		r.notes = append(r.notes, fmt.Sprintf("expert ids of %s are left out: %v", n.ID, err))
		return
	}
	if own == nil {
		return
	}
	n.Details.Experts = &trace.Experts{Key: n.ID, From: from, Holes: own.Holes(from)}
	r.calls++
	if r.known[c.Seq] += int32(own.Rows); len(n.Details.Experts.Holes) > 0 {
		r.known[c.Seq] = n.Details.Experts.Holes[0][0]
	}
}

// rows returns the known expert ids of a call's positions [from, to), or nil. Cached positions come
// from the earlier call that computed them.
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
		if c = r.bySeq[c.IDs.Base]; c == nil || to <= from || all.Slice(0, to-from).Known() == to-from {
			break
		}
		if own, first, err = r.own(c); err != nil {
			return nil, err
		}
		if own == nil {
			own = experts.NewTable(0, all.Layers, all.TopK)
		}
	}
	return all, nil
}

// own returns a call's own rows and the position of the first, or nil. They come from its response,
// or else from the server's route tables.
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
	if e.From < 0 || e.Rows < 0 || rowLen <= 0 || rowLen > size || e.Offset < 0 || int64(e.Rows) > (size-e.Offset)/2/rowLen {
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

// close completes the file. If there are no ids, it removes any file left by an earlier recording.
func (r *expertWriter) close() error {
	if r.out != nil && r.calls > 0 {
		return r.out.Close()
	}
	err := os.Remove(r.path)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, r.abort())
}

// abort drops the file.
func (r *expertWriter) abort() error {
	if r.out == nil {
		return nil
	}
	return r.out.Abort()
}
