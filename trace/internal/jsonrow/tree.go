package jsonrow

import (
	"fmt"
	"strings"
)

// Tree is a parsed row whose fields can be read in any order. Parsing is one pass that reuses its
// memory and decodes id lists eagerly, since they make up most of a trace.
type Tree struct {
	scan   Scanner
	nodes  []node
	ids    []uint64
	faults []Fault
}

// node is one JSON value. Links are indices in Tree.nodes; 0, the root, means none.
type node struct {
	key, text           span
	ids                 span // range in Tree.ids for a list of plain integers, whose children are built lazily
	parent, child, next int32
	failed              bool
	asked               bool // a reader has looked the field up
}

// Parse reads a row. Its values are valid until the next call.
func (t *Tree) Parse(row []byte) Value {
	t.scan.Reset(row)
	t.nodes = t.nodes[:0]
	t.ids = t.ids[:0]
	t.faults = t.faults[:0]
	t.value(0, span{}, 0)
	t.scan.Close()
	if f := t.scan.Fault(); f != nil {
		Value{tree: t, node: int32(len(t.nodes) - 1)}.record(*f)
	}
	return Value{tree: t}
}

// Faults returns the first fault of each entry in the row.
func (t *Tree) Faults() []Fault { return t.faults }

func (t *Tree) value(parent int32, key span, depth int) int32 {
	s, me := &t.scan, int32(len(t.nodes))
	s.skipSpace()
	from := s.at
	t.nodes = append(t.nodes, node{key: key, parent: parent})
	switch {
	case depth == maxDepth:
		s.failAs(tooDeep, "less deeply nested values")
	case s.take('{'):
		t.children(me, '}', "a comma or }", depth)
	case s.take('['):
		if !t.integers(me) {
			t.children(me, ']', "a comma or ]", depth)
		}
	case s.word("NaN") || s.word("Infinity") || s.word("-Infinity"): // Python's json module writes these
	default:
		s.value(depth)
	}
	t.nodes[me].text = span{from, s.at}
	return me
}

func (t *Tree) children(parent int32, end byte, want string, depth int) {
	s, last := &t.scan, int32(0)
	for s.fresh = true; s.step(end, want); {
		var key span
		if from := s.at; end == '}' {
			if !s.skipText() {
				s.failAs(badSyntax, "a key in quotes")
				return
			}
			key = (span{from + 1, s.at - 1})
			if !s.take(':') {
				s.failAs(badSyntax, "a colon")
			}
		}
		child := t.value(parent, key, depth+1)
		if last == 0 {
			t.nodes[parent].child = child
		} else {
			t.nodes[last].next = child
		}
		last = child
	}
}

// integers decodes the rest of a list if it holds only unsigned 64-bit integers.
func (t *Tree) integers(list int32) bool {
	b := t.scan.line
	at := t.scan.at
	ids := t.ids
	for {
		for at < len(b) && b[at] <= ' ' {
			at++
		}
		n, from := uint64(0), at
		for ; at < len(b) && b[at]-'0' <= 9; at++ {
			n = n*10 + uint64(b[at]-'0')
		}
		digits := at - from
		if digits > 0 && digits < 20 && at < len(b) && b[at] == ',' { // the usual case
			ids, at = append(ids, n), at+1
			continue
		}
		// The largest uint64 has 20 digits, and numbers of one length compare like their texts.
		if digits == 0 || digits > 20 || digits == 20 && string(b[from:at]) > "18446744073709551615" {
			return false
		}
		for at < len(b) && b[at] <= ' ' {
			at++
		}
		if at == len(b) || b[at] != ',' && b[at] != ']' {
			return false
		}
		ids = append(ids, n)
		at++
		if b[at-1] == ']' {
			t.nodes[list].ids = span{len(t.ids), len(ids)}
			t.ids, t.scan.at = ids, at
			return true
		}
	}
}

func (t *Tree) bytes(s span) []byte { return t.scan.line[s.from:s.to] }

// path names a node, as in requests[16].hash_ids.
func (t *Tree) path(i int32) string {
	if i == 0 {
		return ""
	}
	n := &t.nodes[i]
	if n.key != (span{}) {
		return strings.TrimPrefix(t.path(n.parent)+"."+Excerpt(t.bytes(n.key)), ".")
	}
	index := 0
	for c := t.nodes[n.parent].child; c != i && c != 0; c = t.nodes[c].next {
		index++
	}
	return fmt.Sprintf("%s[%d]", t.path(n.parent), index)
}

// Unasked yields the name and value of each field that no reader has looked up, in the row and in the
// objects below it that a reader has entered. Of a list it visits the first element.
func (t *Tree) Unasked(yield func(name string, raw []byte) bool) { t.unasked(0, "", yield) }

func (t *Tree) unasked(parent int32, prefix string, yield func(string, []byte) bool) bool {
	first := t.nodes[parent].child
	if first == 0 {
		return true
	}
	if t.nodes[first].key == (span{}) {
		return t.unasked(first, prefix, yield)
	}
	entered := parent == 0
	for c := first; c != 0; c = t.nodes[c].next {
		entered = entered || t.nodes[c].asked
	}
	for c := first; c != 0 && entered; c = t.nodes[c].next {
		n := &t.nodes[c]
		switch {
		case !n.asked && !yield(prefix+string(t.bytes(n.key)), t.bytes(n.text)):
			return false
		case n.asked && n.child != 0 && !t.unasked(c, prefix+string(t.bytes(n.key))+".", yield):
			return false
		}
	}
	return true
}
