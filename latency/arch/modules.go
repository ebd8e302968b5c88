package arch

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/latency/precision"
)

// module is a kind of matrix that quantization tools select by name, such as the o_proj of all layers.
type module struct {
	component  Component
	linear     bool   // the module belongs to linear attention
	projection string // "" if its block is not divided
	params     int64
	layers     int

	format  precision.Format // number format of the layers that byLayer lacks
	byLayer map[int]layerFormat
}

// layerFormat is the format of a module in one layer.
type layerFormat struct {
	format precision.Format
	share  float64 // fraction of the module's parameters
}

// modules assigns number formats to the matrices of a model.
type modules struct {
	list  []*module
	depth int
	// dense is the number of layers without experts in a model with experts, which are taken to come
	// first. beside: the other layers have an MLP too.
	dense  int
	beside bool
	moe    bool
	// oneName: linear attention is called self_attn too, as in the hybrids with latent attention.
	oneName bool
}

// newModules lists the matrices of m, with the formats w.
func newModules(m *Model, w Weights) *modules {
	s := &modules{depth: m.Depth(), moe: m.MoE()}
	add := func(c Component, linear bool, projection string, params int64, layers int) {
		i := slices.IndexFunc(s.list, func(o *module) bool { return o.component == c && o.linear == linear && o.projection == projection })
		if params <= 0 {
			return
		}
		if i < 0 {
			i = len(s.list)
			s.list = append(s.list, &module{component: c, linear: linear, projection: projection, format: w[c], byLayer: map[int]layerFormat{}})
		}
		s.list[i].params += params * int64(layers)
		s.list[i].layers += layers
	}
	add(Head, false, "", m.Params()[Head], 1)
	for i := range m.Layers {
		l := &m.Layers[i]
		n := l.params(m.Hidden)
		for _, p := range l.Attention.projections(int64(m.Hidden), n[AttentionProj]) {
			add(AttentionProj, l.Attention.Linear != nil, p.name, p.params, l.Count)
		}
		add(LatentDown, false, "", n[LatentDown], l.Count)
		for _, c := range []Component{MLP, SharedExperts, Experts} {
			for _, name := range []string{"down", "up", "gate"}[:min(3, max(0, l.FFN.Matrices))] {
				add(c, false, name, n[c]/int64(l.FFN.Matrices), l.Count)
			}
		}
		if l.FFN.Experts == 0 {
			s.dense += l.Count
		}
		s.beside = s.beside || l.FFN.Experts > 0 && l.FFN.Width > 0
	}
	s.oneName = m.Params()[LatentDown] > 0 && slices.ContainsFunc(s.list, func(o *module) bool { return o.linear })
	return s
}

// projection is a matrix of an attention block.
type projection struct {
	name   string
	params int64
}

// projections divides the sharded parameters of an attention block.
func (a *Attention) projections(hidden, all int64) []projection {
	switch {
	case a.Linear != nil:
		values := hidden * int64(a.Linear.ValueHeads*a.Linear.ValueDim)
		return []projection{{"q", all - 2*values}, {"z", values}, {"o", values}}
	case a.Latent != nil && a.Latent.OutGroups > 0:
		return []projection{{"", all}}
	case a.Latent != nil:
		out := hidden * int64(a.Heads*a.Latent.Value)
		up := int64(a.Latent.KVRank) * int64(a.Heads*(a.Latent.Nope+a.Latent.Value))
		return []projection{{"q", all - out - up}, {"k", up}, {"o", out}}
	}
	out := hidden * int64(a.Heads*a.HeadDim)
	keys := hidden * int64(min(1, a.KVProjections())*a.KVHeads*a.HeadDim)
	return []projection{{"q", all - out - 2*keys}, {"k", keys}, {"v", keys}, {"o", out}}
}

// projectionNames maps the last part of a module's name to the projections that it holds.
var projectionNames = map[string]string{
	"q_proj": "q", "k_proj": "k", "v_proj": "v", "o_proj": "o", "qkv_proj": "q k v", "out_proj": "o",
	"q_b_proj": "q", "kv_b_proj": "k", "q_a_proj": "latent", "kv_a_proj_with_mqa": "latent",
	"in_proj": "q z", "in_proj_qkvz": "q z", "in_proj_qkv": "q", "in_proj_z": "z",
	"gate_proj": "gate", "up_proj": "up", "down_proj": "down", "gate_up_proj": "gate up", "w1": "gate", "w3": "up", "w2": "down",
}

// otherModules holds name fragments of modules that are small or outside the decoder.
var otherModules = []string{
	"norm", "bias", "indexer", "vision", "visual", "audio", "projector", "merger", "mtp", "conv1d", "in_proj_a", "in_proj_b", "shared_expert_gate",
	"embed", "router", "a_log", "rotary", "g_proj", "f_a_proj", "f_b_proj", "g_a_proj", "g_b_proj", ".b_proj", "eh_proj", "latent_proj", "compressor", "sink",
}

// layerNumber matches the layer index in a module name.
var layerNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`layers\\?\.(\d+)(?:\\?\.|\*|\$|$)`) })

// layerOf returns the layer that a name states, or -1, and the rest of the name after it.
func layerOf(name string) (layer int, rest string) {
	at := layerNumber().FindStringSubmatchIndex(name)
	if at == nil {
		return -1, name
	}
	layer, _ = strconv.Atoi(name[at[2]:at[3]]) // one that is too large is beyond the last
	return layer, name[at[1]:]
}

// assign gives a format to the modules that a name, a part of a name or a pattern with * selects.
// It reports whether it has understood the name.
func (s *modules) assign(name string, f precision.Format) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".weight")
	if slices.ContainsFunc(otherModules, func(part string) bool { return strings.Contains(name, part) }) {
		return true
	}
	layer, rest := layerOf(name)
	rest = strings.Trim(rest, ".*$")
	found, exact, understood := s.named(rest, layer >= 0)
	for _, o := range found {
		switch {
		case layer < 0:
			o.format = f
			clear(o.byLayer)
		case layer >= s.depth: // a layer that drafts
		case exact:
			o.byLayer[layer] = layerFormat{f, 1 / float64(o.layers)}
		default:
			s.assignIfPresent(o, layer, f)
		}
	}
	return understood
}

// assignIfPresent gives a format to a module in a layer that may not have it.
func (s *modules) assignIfPresent(o *module, layer int, f precision.Format) {
	share := 1 / float64(s.depth)
	routed := o.component == Experts || o.component == SharedExperts
	onlyInDenseLayers := s.moe && !s.beside && o.component == MLP
	if routed || onlyInDenseLayers {
		if routed == (layer < s.dense) {
			return
		}
		share = 1 / float64(o.layers)
	}
	o.byLayer[layer] = layerFormat{f, share}
}

// named returns the modules of a name without its layer. exact is set if the name shows that the layer
// has them.
func (s *modules) named(name string, inLayer bool) (found []*module, exact, understood bool) {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
	}
	last := name[strings.LastIndexAny(name, ".*")+1:]
	projections := slices.Collect(strings.FieldsSeq(projectionNames[last]))
	if projections == nil && strings.Contains(last, "proj") {
		return nil, false, false
	}
	attention := func(o *module) bool { return o.component == AttentionProj || o.component == LatentDown }
	var in func(*module) bool
	exact = true
	switch {
	case has("lm_head"), last == "output_layer":
		in = func(o *module) bool { return o.component == Head }
	case last == "gate": // the router
		return nil, true, true
	case has("shared_expert", "shared_mlp", "share_expert"):
		in = func(o *module) bool { return o.component == SharedExperts }
	case has("expert"):
		in = func(o *module) bool { return o.component == Experts }
	case has("linear_attn", "in_proj", "mamba", "mixer.out_proj"):
		in = func(o *module) bool { return o.linear }
	case has("self_attn"), projections != nil && slices.Contains([]string{"q", "k", "v", "o", "latent"}, projections[0]):
		in = func(o *module) bool { return attention(o) && (!o.linear || s.oneName) }
		exact = !s.oneName
	case has("attn", "attention"):
		in, exact = attention, false
	case projections != nil && has("mlp", "feed_forward", "mixer"), has("mlp") && (s.beside || !inLayer):
		in = func(o *module) bool { return o.component == MLP }
	case projections != nil, has("mlp", "feed_forward", "moe", "ffn"):
		in, exact = func(o *module) bool { return o.component >= MLP }, false
	case name == "" && inLayer:
		in, exact = func(o *module) bool { return o.component != Head }, false
	default:
		return nil, false, false
	}
	for _, o := range s.list {
		own := o.projection
		if o.component == LatentDown {
			own = "latent"
		}
		if in(o) && (projections == nil || own == "" || slices.Contains(projections, own)) {
			found = append(found, o)
		}
	}
	return found, exact, true
}

// usualNames are the names of a layer's matrices in most checkpoints, by the block that holds them.
var usualNames = [][2]string{
	{"self_attn", "q_proj k_proj v_proj o_proj q_a_proj q_b_proj kv_a_proj_with_mqa kv_b_proj"},
	{"linear_attn", "in_proj_qkv in_proj_qkvz in_proj_z out_proj"},
	{"mixer", "q_proj k_proj v_proj o_proj in_proj out_proj"},
	{"mlp feed_forward mlp.shared_expert mlp.shared_experts mlp.experts.0 feed_forward.experts.0", "gate_proj up_proj down_proj"},
	{"block_sparse_moe.experts.0", "w1 w2 w3"},
}

// assignMatches is assign for a regular expression that matches from the start of a name, as Python's
// re.match does. It tries the usual names, and otherwise goes by the words in the expression.
func (s *modules) assignMatches(pattern string, f precision.Format) bool {
	re, err := regexp.Compile("^(?:" + pattern + ")")
	if err != nil { // such as a look-ahead
		return false
	}
	matched := re.MatchString("lm_head") && s.assign("lm_head", f)
	for _, small := range []string{"linear_attn.in_proj_a", "linear_attn.in_proj_b", "linear_attn.in_proj_ba", "mlp.gate"} {
		matched = matched || matchesInLayer(re, 0, small)
	}
	first, end := 0, s.depth
	if layer, _ := layerOf(pattern); layer >= 0 && !strings.Contains(pattern, "|") {
		first, end = layer, min(layer, s.depth-1)+1
	}
	for _, names := range usualNames {
		for block := range strings.FieldsSeq(names[0]) {
			for matrix := range strings.FieldsSeq(names[1]) {
				name := block + "." + matrix
				found, _, _ := s.named(name, true)
				for layer := first; layer < end && found != nil; layer++ {
					if !matchesInLayer(re, layer, name) {
						continue
					}
					matched = true
					for _, o := range found {
						s.assignIfPresent(o, layer, f)
					}
				}
			}
		}
	}
	return matched || s.assign(strings.ReplaceAll(pattern, `\`, ""), f)
}

// matchesInLayer tries a name under the prefixes of text models and multimodal models.
func matchesInLayer(re *regexp.Regexp, layer int, name string) bool {
	name = fmt.Sprintf("layers.%d.%s", layer, name)
	return re.MatchString("model."+name) || re.MatchString("model.language_model."+name) || re.MatchString("language_model.model."+name)
}

// weights returns the format that most weights of each component have, and the mean bits of a weight
// where they differ from that format's. usual has the formats of the components without modules.
func (s *modules) weights(usual Weights) (w Weights, bits [Components]float64) {
	w = usual
	for c := range Components {
		params := map[precision.Format]float64{}
		for _, o := range s.list {
			if o.component == c {
				o.count(params)
			}
		}
		var most, all, bytes float64
		byName := map[string]float64{}
		for _, f := range slices.SortedFunc(maps.Keys(params), func(a, b precision.Format) int {
			return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Name, b.Name))
		}) {
			all += params[f]
			bytes += float64(params[f] * f.Bytes)
			byName[f.Name] += params[f]
			if byName[f.Name] >= most && params[f] > 0 {
				most = byName[f.Name]
				w[c], _ = precision.Find(f.Name)
			}
		}
		if all > 0 && math.Abs(bytes/all/w[c].Bytes-1) > 0.002 {
			bits[c] = math.Round(800*bytes/all) / 100
		}
	}
	return w, bits
}

// count adds the module's parameters to their formats.
func (o *module) count(params map[precision.Format]float64) {
	left := 1.0
	for _, layer := range slices.Sorted(maps.Keys(o.byLayer)) {
		l := o.byLayer[layer]
		share := min(left, l.share)
		params[l.format] += float64(share * float64(o.params))
		left -= share
	}
	params[o.format] += float64(left * float64(o.params))
}
