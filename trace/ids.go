package trace

import (
	"fmt"
	"strconv"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// idSet detects duplicate node ids by their 64-bit hash. It stores nothing while all ids derive
// from line numbers.
type idSet struct {
	seen map[uint64]location // nil until a node has an explicit id
	last []Place             // the last row of each file
}

// location is a compact row location.
type location struct{ file, line int32 }

// unique adds the node ids of a task and refuses duplicates. places locates the task's rows.
func (s *idSet) unique(l *Label, places []position, t *Task) error {
	if s.seen == nil {
		if l.Task != "" || l.Named {
			s.begin()
		} else {
			s.trackLast(places[0].Place)
			return nil
		}
	}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		at := placeOf(n, places)
		id := token.Identity(n.ID)
		if w, ok := s.seen[id]; ok {
			firstUse := fmt.Sprintf("line %d", w.line)
			if int(w.file) != at.File.number {
				firstUse += fmt.Sprintf(" of file %d", w.file+1)
			}
			return at.Fault("id", strconv.Quote(n.ID), "a unique id").Worded(jsonrow.RepeatedID(n.ID, firstUse))
		}
		s.seen[id] = location{int32(at.File.number), at.Line}
	}
	return nil
}

// placeOf returns the location of a node's row.
func placeOf(n *Node, places []position) Place {
	first, last := places[0].File, places[len(places)-1].File
	if first != last {
		for _, p := range places {
			if p.Line == n.Line {
				return p.Place
			}
		}
	}
	return Place{first, n.Line}
}

// trackLast records the last row so far whose id derives from its line number.
func (s *idSet) trackLast(p Place) {
	for len(s.last) <= p.File.number {
		s.last = append(s.last, Place{File: p.File})
	}
	s.last[p.File.number] = p
}

// begin starts storing ids, including those of the rows already read.
func (s *idSet) begin() {
	s.seen = map[uint64]location{}
	var name []byte
	for _, last := range s.last {
		for p := (Place{last.File, 1}); p.Line <= last.Line; p.Line++ {
			name = p.AppendNodeID(name[:0])
			s.seen[token.Identity(string(name))] = location{int32(p.File.number), p.Line}
		}
	}
}
