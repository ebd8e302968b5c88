package arch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// maxSize is the largest width or count in a model.
const maxSize = 1 << 24

// sizeErrors collects distinct descriptions of invalid sizes.
type sizeErrors []string

func (m *sizeErrors) require(ok bool, format string, args ...any) {
	if !ok {
		if text := fmt.Sprintf(format, args...); !slices.Contains(*m, text) {
			*m = append(*m, text)
		}
	}
}

func (m *sizeErrors) atLeast(least int, name string, sizes ...int) {
	for _, v := range sizes {
		if v < least || v > maxSize {
			m.require(false, "%s %d", name, v)
		}
	}
}

// check validates the sizes of the shape and its layers.
func (s *shape) check(layers []Layer) error {
	var wrong sizeErrors
	wrong.atLeast(1, "layers", s.layers)
	wrong.atLeast(1, "hidden size", s.hidden)
	wrong.atLeast(1, "vocabulary", s.vocab)
	wrong.atLeast(0, "layers without an MLP", s.bare)
	wrong.atLeast(0, "size of the vision encoder", s.vision.Layers, s.vision.Hidden, s.vision.MLP)
	_, known := visionFamilies[s.vision.Family]
	wrong.require(known || s.vision.Family == "", "vision_family %q, which is none of %s", s.vision.Family, strings.Join(visionFamilyNames(), " "))
	wrong.require(s.others >= 0, "other parameters %d", s.others)
	if slices.Contains(s.kinds, windowed) {
		wrong.atLeast(1, "window", s.window)
	}
	for i := range layers {
		wrong.attention(&layers[i].Attention)
		wrong.ffn(&layers[i].FFN)
	}
	if len(wrong) > 0 {
		return usererr.New("the model's sizes must be positive and consistent, but it has %s", strings.Join(wrong, ", "))
	}
	return nil
}

func (m *sizeErrors) attention(a *Attention) {
	if l := a.Linear; l != nil {
		m.atLeast(1, "value heads or size of linear attention", l.ValueHeads, l.ValueDim)
		if l.KeyHeads != 0 || l.KeyDim != 0 {
			m.atLeast(1, "key heads or size of linear attention", l.KeyHeads, l.KeyDim)
		}
		return
	}
	m.atLeast(1, "heads", a.Heads)
	m.atLeast(0, "window or compression", a.Window, a.Compression.Ratio, a.Compression.Recent)
	if x := a.Index; x != nil {
		m.atLeast(0, "size of the indexer", x.Heads, x.Dim, x.TopK, x.Pool)
	}
	if l := a.Latent; l != nil {
		m.atLeast(1, "MLA rank", l.KVRank)
		m.atLeast(1, "value head dim", l.Value)
		m.atLeast(1, "key head dim", l.Nope+l.Rope)
		m.atLeast(0, "size of MLA", l.QueryRank, l.Nope, l.Rope, l.OutGroups, l.OutRank)
		return
	}
	m.require(a.Compression == Compression{}, "compression without an MLA rank")
	m.atLeast(1, "key/value heads", a.KVHeads)
	m.atLeast(1, "head dim", a.HeadDim)
	if a.ValueExperts != 0 || a.ValueTopK != 0 {
		m.atLeast(1, "value experts per token", a.ValueTopK)
		m.atLeast(a.ValueTopK, "value experts", a.ValueExperts)
	}
	m.require(a.KVHeads <= 0 || a.Heads%a.KVHeads == 0, "heads %d over key/value heads %d", a.Heads, a.KVHeads)
}

func (m *sizeErrors) ffn(f *FFN) {
	switch {
	case f.Experts != 0:
		m.atLeast(1, "experts", f.Experts)
		m.atLeast(1, "experts per token", f.TopK)
		m.atLeast(1, "expert width", f.ExpertWidth)
		m.atLeast(0, "MLP, shared expert or latent width", f.Width, f.SharedWidth, f.ExpertHidden)
		m.require(f.TopK <= f.Experts, "experts per token %d of %d", f.TopK, f.Experts)
	case f.Matrices != 0:
		m.atLeast(1, "MLP width", f.Width)
	}
}
