package arch

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/latency/precision"
)

// Find looks a model up by name or alias, ignoring case and any organisation prefix. The name may
// end in a fine-tuning suffix (-Instruct) or a number format (-AWQ).
func Find(name string) (*Model, error) {
	want := strings.ToLower(name)
	if m := builtInRows().model(want); m != nil { // some aliases have an organisation
		return m, nil
	}
	want = want[strings.LastIndexByte(want, '/')+1:]
	if m := derive(want); m != nil {
		return m, nil
	}
	return nil, &invalid.Name{Kind: "model", Name: name, Want: "one of the catalogue (reprise catalog models), such as " + strings.Join(nearest(want), ", ") +
		", or the path of a config.json; to add it, run: reprise catalog add CONFIG.json --name NAME"}
}

// suffix matches a trailing fine-tuning suffix or number format. It captures only the format.
var suffix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`-(?:instruct|it|chat|base|hf|pt|thinking|qat|(?:quantized\.)?(bf16|(?:mx)?fp8(?:-dynamic|-block|-static|-kv)?|(?:nv|mx)?fp4(?:-v2|-w4a4|-qad|-fp8)?|w8a8|w[48]a16(?:-ct)?|int[48]|bnb-[48]bit|(?:awq|gptq)(?:-[48]bit|-int[48]|-w4a16)?))$`)
})

// derive looks a name up, stripping suffixes until it matches. It returns a copy, or nil.
func derive(name string) *Model {
	if m := builtInRows().model(name); m != nil {
		return m
	}
	last := suffix().FindStringSubmatch(name)
	if last == nil {
		return nil
	}
	m := derive(strings.TrimSuffix(name, last[0]))
	if m == nil || last[1] == "" {
		return m
	}
	w := Uniform(m.namedFormat(last[1]))
	if w[Experts] == m.Weights[Experts] {
		return m
	}
	m.Assumed = "only its name gives the number format, so all layers are taken to be " + w[Experts].Name
	if strings.HasPrefix(m.Type, "qwen3_5") && last[1] == "gptq-int4" { // the dynamic rules of Qwen's own checkpoints
		w[AttentionProj], w[LatentDown], w[SharedExperts] = precision.BF16, precision.BF16, precision.BF16
		m.Assumed += ", except for attention and shared experts, as in Qwen's own checkpoints"
	}
	// Of NVIDIA's NVFP4 checkpoints with experts in models.csv, only these two types quantise all attention.
	if w[Experts] == precision.NVFP4 && m.MoE() && m.Type != "qwen3_moe" && m.Type != "nemotron_h" {
		w[AttentionProj], w[LatentDown] = precision.BF16, precision.BF16
		m.Assumed += ", except for attention, as in most of NVIDIA's checkpoints"
	}
	m.Name += last[0]
	m.Source += "; number format from the name"
	m.Weights, m.Bits = w, [Components]float64{}
	return m
}

// namedFormat returns the format for a suffix. FP8 checkpoints since Qwen3 use block scales.
func (m *Model) namedFormat(suffix string) precision.Format {
	if suffix == "fp8" && (strings.HasPrefix(m.Type, "qwen3") || m.Weights[Experts] == precision.FP8Block) {
		return precision.FP8Block
	}
	name, _, _ := strings.Cut(suffix, "-")
	switch {
	case suffix == "fp8-block", name == "mxfp8":
		return precision.FP8Block
	case name == "fp4":
		return precision.NVFP4
	case strings.HasSuffix(suffix, "-int8"), strings.HasSuffix(suffix, "-8bit"):
		return precision.INT8
	case name == "bnb":
		return precision.INT4
	case name == "w8a8": // the size is exact, but int8 GEMMs are priced as bf16
		return precision.INT8
	}
	f, _ := precision.Find(name) // the pattern matches only known names
	return f
}

// nearest returns the five catalogue names that share the longest prefix with name.
func nearest(name string) []string {
	var names []string
	for _, e := range catalogue() {
		names = append(names, e.names[0])
	}
	return nearestOf(names, name)
}

// nearestOf is nearest for any list of names, which it sorts.
func nearestOf(names []string, name string) []string {
	shared := func(other string) (n int) {
		for n < min(len(name), len(other)) && name[n] == other[n] {
			n++
		}
		return n
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(shared(b), shared(a)) })
	return names[:5]
}
