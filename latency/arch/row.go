package arch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/precision"
)

// row is a catalogue row, which gives the number of layers of each kind.
type row struct {
	shape
	mla                                           Latent
	indexer                                       Index
	state                                         Linear
	windowLayers, linearLayers, indexSharedLayers int
	valueExperts, valueTopK                       int
	sharedKV, looped, tiedExperts                 bool
	compression                                   Compression
}

// column binds a column of a catalogue file to an *int, a *bool or a *string.
type column struct {
	name  string
	value any
}

func (r *row) columns() []column {
	return []column{
		{"model_type", &r.family}, {"layers", &r.layers}, {"hidden", &r.hidden}, {"heads", &r.heads}, {"kv_heads", &r.kvHeads},
		{"head_dim", &r.headDim}, {"mlp", &r.mlp}, {"vocab", &r.vocab}, {"positions", &r.positions}, {"tied", &r.tied},
		{"gated", &r.gated}, {"matrices", &r.matrices}, {"experts", &r.experts}, {"top_k", &r.topK}, {"expert_width", &r.expertWidth},
		{"shared_width", &r.sharedWidth}, {"expert_hidden", &r.expertHidden}, {"dense_layers", &r.denseLayers}, {"bare_layers", &r.bare},
		{"beside", &r.beside}, {"window", &r.window}, {"window_layers", &r.windowLayers},
		{"global_kv_heads", &r.globalKVHeads}, {"global_head_dim", &r.globalHeadDim},
		{"q_rank", &r.mla.QueryRank}, {"kv_rank", &r.mla.KVRank}, {"rope", &r.mla.Rope}, {"nope", &r.mla.Nope}, {"value", &r.mla.Value},
		{"index_heads", &r.indexer.Heads}, {"index_dim", &r.indexer.Dim}, {"index_top_k", &r.indexer.TopK}, {"index_shared_layers", &r.indexSharedLayers},
		{"linear_layers", &r.linearLayers}, {"linear_key_heads", &r.state.KeyHeads}, {"linear_value_heads", &r.state.ValueHeads},
		{"linear_key_dim", &r.state.KeyDim}, {"linear_value_dim", &r.state.ValueDim}, {"linear_conv", &r.state.Conv}, {"linear_bf16", &r.state.BF16},
		{"shared_kv", &r.sharedKV}, {"compress_ratio", &r.compression.Ratio}, {"compress_recent", &r.compression.Recent},
		{"index_pool", &r.indexer.Pool}, {"out_groups", &r.mla.OutGroups}, {"out_rank", &r.mla.OutRank},
		{"compress_replay", &r.compression.Replay}, {"linear_full_decay", &r.state.FullDecay}, {"looped", &r.looped}, {"tied_experts", &r.tiedExperts},
		{"value_experts", &r.valueExperts}, {"value_top_k", &r.valueTopK},
		{"vision_layers", &r.vision.Layers}, {"vision_hidden", &r.vision.Hidden}, {"vision_mlp", &r.vision.MLP}, {"vision_family", &r.vision.Family},
		{"checkpoint_bytes", &r.checkpointBytes},
	}
}

// readRow parses a catalogue row into a model.
func readRow(cells *table.Row) (*Model, error) {
	var r row
	for _, c := range r.columns() {
		switch v := c.value.(type) {
		case *int:
			*v = cells.OptionalInt(c.name)
		case *bool:
			*v = cells.Flag(c.name)
		case *string:
			*v = cells.Word(c.name)
		}
	}
	r.name = cells.Text("name")
	r.source = cells.Text("source")
	r.others = cmp.Or(int64(math.Round(cells.Optional("others_b")*1e9)), r.vision.Params())
	r.matrices = cmp.Or(r.matrices, 3)
	var err error
	r.weights, err = ParseWeights(cells.Text("weights"))
	if err != nil {
		return nil, err
	}
	r.bits, err = parseBits(cells.Word("weight_bits"))
	if err != nil {
		return nil, err
	}
	if name := cells.Word("kv_cache"); name != "" {
		r.cache, err = precision.Find(name)
		if err != nil {
			return nil, err
		}
	}
	if err := r.stack(); err != nil {
		return nil, err
	}
	return r.model()
}

// stack expands the counts into layers. Their order does not affect cost.
func (r *row) stack() error {
	fulls := r.layers - r.windowLayers - r.linearLayers
	if min(fulls, r.windowLayers, r.linearLayers, r.indexSharedLayers, r.layers-r.indexSharedLayers) < 0 || r.layers > maxLayers {
		valid := fmt.Sprintf("at most %d, and no fewer than the layers of each kind", maxLayers)
		return usererr.Invalid("the column layers", r.layers, valid)
	}
	r.kinds = slices.Concat(slices.Repeat([]kind{windowed}, r.windowLayers),
		slices.Repeat([]kind{linear}, r.linearLayers), make([]kind, fulls))
	r.override(func(_ int, l *Layer) {
		a := &l.Attention
		a.SharedKV = r.sharedKV
		a.Compression = r.compression
		a.ValueExperts = r.valueExperts
		a.ValueTopK = r.valueTopK
		l.Looped, l.TiedExperts = r.looped, r.tiedExperts
	})
	if r.mla.KVRank > 0 {
		r.latent = &r.mla
	}
	if r.linearLayers > 0 {
		r.linear = &r.state
	}
	if k := r.indexer.TopK; k > 0 {
		r.indexes = append(slices.Repeat([]*Index{&r.indexer}, r.layers-r.indexSharedLayers),
			slices.Repeat([]*Index{{TopK: k}}, r.indexSharedLayers)...)
	}
	return nil
}

// Rows returns the catalogue header and one row for each layer group of m.
func (m *Model) Rows() (header []string, rows [][]string) {
	header = []string{"name", "aliases"}
	for _, c := range new(row).columns() {
		header = append(header, c.name)
	}
	others := strconv.FormatFloat(float64(m.Others)/1e9, 'g', -1, 64)
	for _, l := range m.Layers {
		r := row{shape: shape{
			family: m.Type, layers: l.Count, hidden: m.Hidden, vocab: m.Vocab,
			positions: m.Positions, tied: m.TiedHead, vision: m.Vision,
		}}
		r.looped, r.tiedExperts = l.Looped, l.TiedExperts
		r.checkpointBytes = int(m.CheckpointBytes)
		r.setAttention(l.Attention)
		r.setFFN(l.FFN)
		cells := []string{m.Name, ""}
		for _, c := range r.columns() {
			cells = append(cells, c.text())
		}
		rows = append(rows, append(cells, others, m.Weights.String(), formatBits(m.Bits), m.Cache.Name, m.Source))
	}
	return append(header, "others_b", "weights", "weight_bits", "kv_cache", "source"), rows
}

func (c column) text() string {
	switch v := c.value.(type) {
	case *int:
		if *v != 0 {
			return strconv.Itoa(*v)
		}
	case *bool:
		if *v {
			return "yes"
		}
	case *string:
		return *v
	}
	return ""
}

func (r *row) setAttention(a Attention) {
	r.heads = a.Heads
	r.kvHeads = a.KVHeads
	r.headDim = a.HeadDim
	r.gated = a.Gated
	r.sharedKV = a.SharedKV
	r.compression = a.Compression
	r.valueExperts = a.ValueExperts
	r.valueTopK = a.ValueTopK
	if a.Linear != nil {
		r.state, r.linearLayers = *a.Linear, r.layers
	}
	if a.Latent != nil {
		r.mla = *a.Latent
	}
	if a.Index != nil {
		r.indexer = *a.Index
	}
	if a.Window > 0 {
		r.window, r.windowLayers = a.Window, r.layers
	}
}

func (r *row) setFFN(f FFN) {
	r.mlp = f.Width
	r.matrices = f.Matrices
	r.beside = f.Width > 0 && f.Experts > 0
	r.experts = f.Experts
	r.topK = f.TopK
	r.expertWidth = f.ExpertWidth
	r.sharedWidth = f.SharedWidth
	r.expertHidden = f.ExpertHidden
	if f == (FFN{}) {
		r.bare = r.layers
	}
}
