package sheet

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// spans holds the rows of a log in which a row may name another as its parent, as tracing services
// write them. Such a parent often has the sum of the calls below it.
type spans struct {
	byID map[uint64]*node
	sums map[uint64]bool // rows that pass for calls, and sum others

	childless int // rows that sum calls which the log lacks
	larger    int // rows that are taken as calls, and may include those below them
}

// node is a row with its counts, which are 0 if it has none.
type node struct {
	parent        uint64
	input, output int32
	isCall        bool // by its kind
	alwaysSums    bool

	inputBelow, outputBelow int64
}

// maxAncestors bounds the walk up a tree, which only a damaged log makes a cycle.
const maxAncestors = 1000

// spanID returns the hash of a row's own id or its parent's. Such ids may repeat in other traces.
func (f *fileLayout) spanID(id string, cells []string) uint64 {
	if id == "" {
		return 0
	}
	// A data frame writes whole numbers as 7.0 in a column with empty cells.
	return uint64(token.Chain(token.Key(token.Identity(f.textOf(traceID, cells))), token.Identity(strings.TrimSuffix(id, ".0"))))
}

// isCallKind reports whether a row's kind is that of a model's call.
func (f *fileLayout) isCallKind(cells []string) bool {
	text := f.textOf(kind, cells)
	return text == "" || strings.EqualFold(text, f.exporter.callKind) || table.Key(text) == f.exporter.callKind
}

// isSpanCall leaves out a row of a tree that is no call. Its counts must have been read.
func (r *reader) isSpanCall(f *fileLayout, w *row) error {
	s, isCall := &r.format.spans, f.isCallKind(r.cells) || r.format.options.Plain
	id := uint64(token.Chain(token.Key(token.Identity(w.at.File.Path())), uint64(w.at.Line)))
	if f.ownID >= 0 && r.cells[f.ownID] != "" {
		id = f.spanID(r.cells[f.ownID], r.cells)
	}
	if !r.format.checked {
		s.byID[id] = &node{
			parent: f.spanID(f.textOf(parentID, r.cells), r.cells), input: w.input,
			output: w.output, isCall: isCall, alwaysSums: f.exporter.parentsSum,
		}
	}
	switch {
	case w.output == 0 && (!isCall || s.sums[id]):
		return trace.LeaveOut(trace.NoCall)
	case !isCall || s.sums[id]:
		return trace.LeaveOut(trace.SumOfRows)
	}
	return nil
}

// findSums finds the rows that pass for calls and sum others. It reports whether that changes any.
func (s *spans) findSums() (changed bool) {
	sums := map[uint64]bool{}
	for id, n := range s.byID {
		above := n.parent
		for steps := 0; n.output > 0 && above != id && s.byID[above] != nil && steps < maxAncestors; steps++ {
			parent := s.byID[above]
			if parent.output > 0 {
				parent.inputBelow += int64(n.input)
				parent.outputBelow += int64(n.output)
				break
			}
			if parent.isCall && parent.input == 0 { // it only groups calls, and is no failed one
				sums[above] = true
			}
			above = parent.parent
		}
	}
	s.childless = 0
	s.larger = 0
	for id, n := range s.byID {
		moreInput, moreOutput := int64(n.input)-n.inputBelow, int64(n.output)-n.outputBelow
		switch {
		case n.output == 0:
		case !n.isCall && n.outputBelow == 0:
			s.childless++
		case !n.isCall || n.outputBelow == 0:
		case n.alwaysSums || moreInput == 0 && moreOutput == 0:
			sums[id] = true
		case moreInput >= 0 && moreOutput >= 0:
			s.larger++
		}
	}
	changed = len(sums) != len(s.sums)
	s.sums = sums
	s.byID = map[uint64]*node{}
	return changed
}

// doubts returns what the tree leaves open.
func (s *spans) doubts() (notes []trace.Note) {
	if s.childless > 0 {
		text := fmt.Sprintf("the log lacks the calls below %s with their sums, so the load is too low: export all runs, not only the roots", human.Plural(s.childless, "row"))
		notes = append(notes, trace.Note{Text: text})
	}
	if s.larger > 0 {
		text := fmt.Sprintf("the counts of %s exceed those of their children, and are taken as calls of their own: remove them if they are sums ", human.Plural(s.larger, "parent"))
		notes = append(notes, trace.Note{Text: text + confirmCalls.Text, Advice: confirmCalls})
	}
	return notes
}

// findOwnID returns the column of the ids by which rows name their parents, or -1.
func (c *columns) findOwnID() int {
	if c.says(parentID) && !c.isNamed(meaningWords[requestID]) {
		if i := c.Column(strings.Replace(c.Keys[c.means[parentID][0]], "parent", "", 1), "id"); i >= 0 && i != c.means[parentID][0] {
			return i
		}
	}
	if ids := c.candidates(requestID); len(ids) > 0 {
		return ids[0]
	}
	return -1
}
