package arch

import (
	"cmp"

	"github.com/reprise-sim/reprise/latency/precision"
)

// shape describes a model the way configs do: common sizes plus per-layer exceptions.
type shape struct {
	name                         string
	layers, hidden, vocab        int
	heads, kvHeads, headDim      int
	globalKVHeads, globalHeadDim int // overrides for full-attention layers, or 0
	mlp                          int
	matrices                     int
	tied, gated                  bool
	experts, topK                int
	expertWidth, sharedWidth     int
	denseLayers                  int  // leading layers without experts
	moeEvery                     int  // MoE layer interval; 0 means 1
	denseMLP                     int  // MLP width in dense layers; 0 means mlp
	beside                       bool // MoE layers also have the dense MLP
	window                       int
	kinds                        []kind // per layer; nil means full attention everywhere
	latent                       *Latent
	index                        *Index
	indexes                      []*Index // per layer; nil means index everywhere
	linear                       *Linear
	weights                      Weights
	others                       int64
	checkpointBytes              int
	positions                    int
	vision                       Vision
	bits                         [Components]float64
	source, family               string
	cache                        precision.Format
	expertHidden                 int
	bare                         int // trailing layers without an FFN
	overrides                    []func(i int, l *Layer)
	loop                         loop
}

// loop runs the layers [Start, End) several times per token.
type loop struct {
	Start  int `json:"core_start"`
	End    int `json:"core_end"`
	Passes int `json:"num_passes"`
}

// override registers a function that adjusts each layer after it is built.
func (s *shape) override(change func(i int, l *Layer)) { s.overrides = append(s.overrides, change) }

// maxLayers is the largest supported depth.
const maxLayers = 4096

// kind is a layer's attention type.
type kind uint8

const (
	full kind = iota
	windowed
	linear
)

// everyNth returns full attention for every n-th layer and others for the rest.
func everyNth(layers, n int, others kind) []kind {
	kinds := make([]kind, layers)
	for i := range kinds {
		if (i+1)%n != 0 {
			kinds[i] = others
		}
	}
	return kinds
}

// model builds and validates the model.
func (s *shape) model() (*Model, error) {
	m := &Model{
		Name: s.name, Hidden: s.hidden, Vocab: s.vocab, TiedHead: s.tied,
		Weights: s.weights, Others: s.others, Positions: s.positions, Source: s.source, Type: s.family, Cache: s.cache,
		Vision: s.vision.withFamily(s.family), Bits: s.bits, CheckpointBytes: int64(s.checkpointBytes),
	}
	for i := range s.layers {
		l := Layer{Count: 1, Attention: s.attention(i), FFN: s.ffn(i)}
		for _, change := range s.overrides {
			change(i, &l)
		}
		m.add(l)
		if s.loop.Passes > 1 && s.loop.Start <= i && i < s.loop.End {
			l.Count, l.Looped = s.loop.Passes-1, true
			m.add(l)
		}
	}
	if err := s.check(m.Layers); err != nil {
		return nil, err
	}
	return m, nil
}

// add merges a layer into the group of identical layers, or starts a new group.
func (m *Model) add(layer Layer) {
	for i := range m.Layers {
		if l := &m.Layers[i]; l.Attention.equal(layer.Attention) && l.FFN == layer.FFN &&
			l.Looped == layer.Looped && l.TiedExperts == layer.TiedExperts {
			l.Count += layer.Count
			return
		}
	}
	m.Layers = append(m.Layers, layer)
}

// equal compares two attention blocks by value.
func (a Attention) equal(b Attention) bool {
	if a.Latent != nil && b.Latent != nil && *a.Latent == *b.Latent {
		b.Latent = a.Latent
	}
	if a.Index != nil && b.Index != nil && *a.Index == *b.Index {
		b.Index = a.Index
	}
	return a == b
}

// attention returns the attention block of layer i.
func (s *shape) attention(i int) Attention {
	a := Attention{Heads: s.heads, Latent: s.latent, Gated: s.gated}
	if s.latent == nil {
		a.KVHeads, a.HeadDim = s.kvHeads, s.headDim
	}
	switch {
	case s.kinds != nil && s.kinds[i] == linear:
		return Attention{Linear: s.linear}
	case s.kinds != nil && s.kinds[i] == windowed:
		a.Window = s.window
		return a
	}
	a.KVHeads = cmp.Or(s.globalKVHeads, a.KVHeads)
	a.HeadDim = cmp.Or(s.globalHeadDim, a.HeadDim)
	a.Index = s.index
	if s.indexes != nil {
		a.Index = s.indexes[i]
	}
	return a
}

// ffn returns the feed-forward block of layer i.
func (s *shape) ffn(i int) FFN {
	if i >= s.layers-s.bare {
		return FFN{}
	}
	isBetweenMoELayers := s.moeEvery > 1 && (i+1)%s.moeEvery != 0
	if s.experts == 0 || i < s.denseLayers || isBetweenMoELayers {
		width := s.mlp
		if s.experts > 0 && s.denseMLP > 0 {
			width = s.denseMLP
		}
		return FFN{Width: width, Matrices: s.matrices}
	}
	f := FFN{
		Matrices: s.matrices, Experts: s.experts, TopK: s.topK, ExpertWidth: s.expertWidth,
		SharedWidth: s.sharedWidth, ExpertHidden: s.expertHidden,
	}
	if s.beside {
		f.Width = s.mlp
	}
	return f
}
