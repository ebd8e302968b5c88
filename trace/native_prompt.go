package trace

import (
	"fmt"
	"math"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/token"
)

// fill sets the input and output of node i.
func (r *nativeReader) fill(w *nativeRow, t *Task, i int, slab *Slab) error {
	n := &t.Nodes[i]
	n.InputTokens, n.OutputTokens = w.input.length, w.output.length
	switch w.output.kind {
	case Tokens:
		n.Output = slab.Seq(token.IDs(w.output.tokens))
	case Blocks:
		n.Output = BlockOutput(w.output.ids[0], int(n.OutputTokens), r.scope(w))
	}
	if w.extends == "" {
		r.prompts[w.input.kind]++
		if w.input.kind != Lengths {
			n.Input = r.prompt(nil, 0, w, slab)
		}
		return nil
	}
	n.Extends = r.nodeOf[r.rowNamed(w.extends)]
	if err := checkKeep(w, &t.Nodes[n.Extends]); err != nil {
		return err
	}
	if w.input.length > 0 {
		r.prompts[w.input.kind]++
	}
	r.extended = r.extended || n.Keep > 0
	n.InputTokens += n.Keep
	n.Input = r.prompt(r.context(t, n.Extends, n.Keep, slab), int(n.Keep), w, slab)
	return nil
}

// checkKeep checks that from has at least as many tokens as w keeps.
func checkKeep(w *nativeRow, from *Node) error {
	keep, own := int64(w.node.Keep), int64(w.input.length)
	switch there := int64(from.InputTokens) + int64(from.OutputTokens); {
	case from.Kind != LLM:
		return w.at.Fault("input.extends", from.ID, "a node of kind llm")
	case keep > there:
		return w.at.Fault("input.keep", fmt.Sprint(keep), fmt.Sprintf("at most %d, the input and output tokens of %s", there, from.ID))
	case keep+own > math.MaxInt32:
		return w.at.Fault("input", fmt.Sprintf("%d + %d tokens", keep, own), "at most 2,147,483,647 tokens")
	}
	return nil
}

// context returns a sequence that begins with the first keep tokens of the input and output of node i.
// Content known only by its length becomes tokens unique to that node.
func (r *nativeReader) context(t *Task, i, keep int32, slab *Slab) *token.Seq {
	n := &t.Nodes[i]
	if n.Input == nil {
		n.Input = slab.Seq(PrivatePrompt(n.ID, int(n.InputTokens)))
	}
	if keep <= n.InputTokens {
		return n.Input
	}
	if n.Output == nil {
		n.Output = slab.Seq(Generated(n.ID, int(n.OutputTokens)))
	}
	if r.contexts[i] == nil {
		r.contexts[i] = n.Input.Extend(n.Input.Len(), n.Output)
	}
	return r.contexts[i]
}

// prompt returns the first keep tokens of context followed by the row's new tokens.
func (r *nativeReader) prompt(context *token.Seq, keep int, w *nativeRow, slab *Slab) *token.Seq {
	c := &w.input
	length := int(c.length)
	switch c.kind {
	case Tokens:
		return extend(context, keep, token.IDs(c.tokens), slab)
	case Blocks:
		size := r.format.heads[w.at.File].BlockSize
		covered := min(length, len(c.ids)*size)
		prompt := extend(context, keep, token.Blocks(c.ids, size, covered, r.scope(w)), slab)
		if covered < length {
			prompt = prompt.Extend(keep+covered, PrivatePrompt(w.node.ID, length-covered))
		}
		return prompt
	}
	return extend(context, keep, PrivatePrompt(w.node.ID, length), slab)
}

// extend appends leaf to the first keep tokens of context, which may be nil.
func extend(context *token.Seq, keep int, leaf *token.Seq, slab *Slab) *token.Seq {
	if context == nil {
		return slab.Seq(leaf)
	}
	return context.Extend(keep, leaf)
}

// scope returns the scope of a row's block ids.
func (r *nativeReader) scope(w *nativeRow) uint64 {
	switch r.format.heads[w.at.File].IDs {
	case IDsFile:
		return w.at.File.Scope()
	case IDsSession:
		if w.node.Session == "" {
			return SessionScope(w.at.File, w.task)
		}
		return SessionScope(w.at.File, w.node.Session)
	}
	return 0
}

// Describe fills in the merged header and the depth of the prompts.
func (r *nativeReader) Describe(h *Header, report *Report) error {
	f := r.format
	source := h.Source
	*h = f.shared
	if len(report.Files) > 1 {
		h.Source = source
	}
	h.Extended = r.extended
	for _, in := range f.files {
		report.Files[in.number].Mark = f.prefix(in)
		report.noteLeftOutCalls(in)
		switch problem := in.seal.Problem(); {
		case in.seal.Cut(): // traces made from this one inherit the warning
			h.Incomplete = human.Join("; ", h.Incomplete, filepath.Base(in.Name())+" "+problem)
			report.Files[in.number].Altered = problem
		case problem != "":
			report.Notes = append(report.Notes, in.Name()+" "+problem)
			report.Files[in.number].Altered = problem
		}
	}
	switch {
	case r.prompts[Blocks] > 0:
		h.Depth = Blocks
	case r.prompts[Tokens] > 0:
		h.Depth = Tokens
	}
	if h.Incomplete != "" {
		report.Notes = append(report.Notes, "the recording is incomplete: "+h.Incomplete)
	}
	estimated := h.Source.Format == "record" && h.Depth == Blocks // the recorder gives block ids only to first prompts
	if n := r.prompts[Lengths]; n > 0 && h.Depth != Lengths && !estimated {
		report.Notes = append(report.Notes, fmt.Sprintf("%d of %d prompts are known by their length only: their new tokens share no prefix", n, report.Calls))
	}
	return nil
}
