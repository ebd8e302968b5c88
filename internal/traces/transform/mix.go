package transform

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// mixture merges several traces by time.
type mixture struct {
	tasks.Derived
	traces   []trace.Trace
	prefixes []string
	user     map[uint64]int // by name: the trace that has it, or -1 if several do
	MixOptions
}

// MixOptions configure [Mix].
type MixOptions struct {
	Aligned bool // each trace starts at 0 with its first task
	Apart   bool // equal block ids of two traces are never the same content
}

// Mix merges traces by time. A name used in several traces is prefixed with its trace's label. The
// report has files and notes only.
func Mix(traces []trace.Trace, labels []string, o MixOptions) (trace.Trace, error) {
	m := &mixture{traces: traces, user: map[uint64]int{}, MixOptions: o}
	m.Open = m.open
	if err := m.header(labels); err != nil {
		return nil, err
	}
	distinct := len(slices.Compact(slices.Sorted(slices.Values(labels)))) == len(labels)
	for i := range traces {
		m.prefixes = append(m.prefixes, labels[i]+":")
		if !distinct {
			m.prefixes[i] = fmt.Sprintf("file%d:", i+1)
		}
	}
	for i, t := range traces {
		if err := trace.Each(t, func(task *trace.Task) error { m.noteNames(i, task); return nil }); err != nil {
			return nil, err
		}
		m.Counts.Notes = append(m.Counts.Notes, t.Report().RemarksOn(labels[i])...)
		for _, f := range t.Report().Files {
			f.Mark = m.prefixes[i] + f.Mark
			m.Counts.Files = append(m.Counts.Files, f)
		}
	}
	return m, nil
}

// noteNames records which trace uses each name. A name that already looks prefixed, as after an
// earlier mix, counts as a collision.
func (m *mixture) noteNames(i int, t *trace.Task) {
	for name := range names(t) {
		id := token.Identity(name)
		user, seen := m.user[id]
		m.user[id] = i
		if seen && user != i || slices.ContainsFunc(m.prefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			m.user[id] = -1
		}
	}
}

// header merges the headers. The block size is the greatest common divisor of the traces' block sizes.
func (m *mixture) header(labels []string) error {
	first := m.traces[0].Header()
	h := &m.Head
	sum := sha256.New()
	*h = trace.Header{Format: trace.Native, Model: first.Model, Tokenizer: first.Tokenizer, Template: first.Template, TextOnly: first.TextOnly}
	withBlocks := 0
	var blocks *trace.Header // the first with block ids
	for i, t := range m.traces {
		o := t.Header()
		if o.TextOnly != h.TextOnly {
			return usererr.New("only one of %s and %s has token counts", labels[0], labels[i]).
				Remedy("Tokenize the other first, with reprise trace retokenize.")
		}
		if o.Tokenizer != first.Tokenizer && o.Depth == trace.Tokens && first.Depth == trace.Tokens {
			m.Counts.Notes = append(m.Counts.Notes, "the traces name different tokenizers: use trace retokenize before a live replay")
		}
		fmt.Fprintln(sum, o.Source.Digest)
		h.Model = ifSame(h.Model, o.Model)
		h.Tokenizer = ifSame(h.Tokenizer, o.Tokenizer)
		h.Template = ifSame(h.Template, o.Template)
		h.Depth = max(h.Depth, o.Depth)
		h.Prioritized = h.Prioritized || o.Prioritized
		h.Extended = h.Extended || o.Extended
		h.Incomplete = cmp.Or(h.Incomplete, o.Incomplete)
		h.Doubt = cmp.Or(h.Doubt, o.Doubt)
		if o.Depth != trace.Blocks {
			continue
		}
		blocks, withBlocks = cmp.Or(blocks, &o), withBlocks+1
		hasLocalIDs := cmp.Or(o.IDs, trace.IDsGlobal) != trace.IDsGlobal
		hasOtherBlocks := o.BlockSize != blocks.BlockSize || o.Tokenizer != blocks.Tokenizer ||
			(o.IDsCover == trace.CoverFull) != (blocks.IDsCover == trace.CoverFull)
		m.Apart = m.Apart || hasLocalIDs || hasOtherBlocks
		for size := o.BlockSize; size > 0; { // Euclid's algorithm
			h.BlockSize, size = size, h.BlockSize%size
		}
		h.IDs, h.IDsCover = trace.IDsGlobal, o.IDsCover
	}
	h.Source = (trace.Origin{Format: "mix", Digest: fmt.Sprintf("sha256:%x", sum.Sum(nil))})
	if m.Apart && blocks != nil {
		h.IDs, h.IDsCover = trace.IDsFile, trace.CoverStarted
		m.Counts.Notes = append(m.Counts.Notes, fmt.Sprintf("the traces share no blocks with each other; the mix has blocks of %d tokens", h.BlockSize))
	} else if withBlocks > 1 {
		m.Counts.Notes = append(m.Counts.Notes, "equal block ids of the traces count as equal content; --ids file keeps them apart")
	}
	return nil
}

func ifSame(a, b string) string {
	if a != b {
		return ""
	}
	return a
}

// adopt rewrites a task of trace i for the mixture.
func (m *mixture) adopt(i int, t *trace.Task) {
	tasks.Unmeasure(t)
	if m.Aligned {
		tasks.Move(t, -m.traces[i].Report().FirstMs)
	}
	for k := range t.Nodes {
		if d := t.Nodes[k].Details; d != nil && d.Experts != nil {
			d.Experts = new(*d.Experts)
			d.Experts.Key = m.prefixes[i] + d.Experts.Key
		}
		if m.Apart {
			m.reblock(i, &t.Nodes[k])
		}
	}
	rewrite(t, func(name string) string {
		if m.user[token.Identity(name)] < 0 {
			return m.prefixes[i] + name
		}
		return name
	}, nil, func(_, _ int, l token.Leaf) token.Leaf { return l })
}

// reblock splits a call's new tokens into blocks of the mixture's size, with ids unique to trace i.
func (m *mixture) reblock(i int, n *trace.Node) {
	pieces := tasks.Pieces(nil, n.Input, int(n.Keep))
	if len(pieces) == 0 || pieces[0].BlockIDs == nil {
		return
	}
	l := pieces[0]
	size := m.Head.BlockSize
	own := int(n.InputTokens - n.Keep)
	ids, scope := make([]uint64, (own+size-1)/size), tasks.BlockID(uint64(i), l.Scope)
	for k := range ids {
		id := token.Identity(n.ID) // identifies a tail without ids
		if at := k * size; at < l.Length {
			id = l.BlockIDs[at/l.BlockSize]
		}
		ids[k] = tasks.BlockID(scope+uint64(k*size%l.BlockSize), id)
	}
	n.Input = n.Input.Extend(int(n.Keep), token.Blocks(ids, size, own, token.Identity("mix")))
	if n.Output != nil && n.Output.Leaf().BlockIDs != nil {
		n.Output = trace.BlockOutput(tasks.BlockID(scope, n.Output.Leaf().BlockIDs[0]), n.Output.Len(), token.Identity("mix"))
	}
}

func (m *mixture) open() (trace.Source, error) {
	var sources []trace.Source
	for i, t := range m.traces {
		src, err := t.Tasks()
		if err != nil {
			return nil, errors.Join(err, tasks.Merge(sources).Close())
		}
		sources = append(sources, tasks.Map(src, func(task *trace.Task) bool { m.adopt(i, task); return true }))
	}
	return tasks.Merge(sources), nil
}
