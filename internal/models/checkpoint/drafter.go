package checkpoint

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/arch"
)

// The drafters that a checkpoint may hold.
const (
	MTP       = "mtp"
	DSpark    = "dspark"
	NoDrafter = "none"
)

// Drafter is what one checkpoint holds for speculative decoding, which may differ from what its family has.
type Drafter struct {
	Method    string // MTP, DSpark, NoDrafter, or "" if that is unknown
	MTPLayers int
	// IsCertain is set if a source confirms Method for this very checkpoint.
	IsCertain bool
}

// DrafterOf returns the drafter of the model m, which was loaded by the given name or path. Its weights decide first,
// then what is published about it, and then its config.json.
func DrafterOf(name string, m *arch.Model) Drafter {
	published := findPublishedDrafter(name, m).drafter
	layers := cmp.Or(m.MTPLayers, published.MTPLayers, 1)

	switch {
	case m.Drafter != "":
		return Drafter{Method: m.Drafter, MTPLayers: layers, IsCertain: true}
	case published.Method == MTP, published.Method == "" && m.MTPLayers > 0:
		return Drafter{Method: MTP, MTPLayers: layers}
	}
	return published
}

// LacksMTP reports whether the checkpoint is taken to lack the MTP layers of its family.
func (d Drafter) LacksMTP() bool { return d.Method == DSpark || d.Method == NoDrafter }

// TakesDrafts reports whether an engine runs so many draft tokens on the MTP layers. With three layers, vLLM takes 1, 2,
// 3, 6 or 9 (SpeculatorConfig.resolve_num_speculative_tokens).
func (d Drafter) TakesDrafts(numDrafts int, backend string) bool {
	return backend != "vllm" || d.Method != MTP || numDrafts <= d.MTPLayers || numDrafts%d.MTPLayers == 0
}

// Lack says why a checkpoint does not draft with MTP, as the predicate of a sentence.
func (d Drafter) Lack() string {
	switch {
	case d.Method == DSpark:
		return "holds a DSpark drafter in place of MTP layers"
	case d.IsCertain:
		return "has no MTP layers"
	}
	return "is not known to have MTP layers"
}

// Alternative names a method that works without MTP layers.
func (d Drafter) Alternative() advice.Advice {
	if d.Method == DSpark {
		return advice.On(tunable.DraftMethod, "use --draft-method dspark")
	}
	return advice.On(tunable.DraftMethod, "use --draft-method eagle with a separate draft model")
}

// ReadDrafter sets m.Drafter and m.MTPLayers from a config.json and a safetensors index, which may be empty. A config
// alone does not prove MTP layers, because fine-tuning and quantization often drop them and leave it as it was.
func ReadDrafter(m *arch.Model, config, index []byte) {
	published := findPublishedDrafter(m.Name, m)
	if published.ignoresFiles {
		return
	}

	layers := decoderField(config,
		"mtp_num_hidden_layers", "num_mtp_modules", "num_nextn_predict_layers", "mtp_config.num_nextn_predict_layers")
	if runsOneLayer := strings.HasPrefix(m.Type, "mimo_v2"); !runsOneLayer { // vLLM's hf_config_override
		m.MTPLayers = min(max(0, int(layers.Int())), m.Depth())
	}

	// In other models, a further layer may be one of an image encoder.
	expectsMTP := published.drafter.Method != "" || m.MTPLayers > 0
	switch {
	case decoderField(config, "dspark_block_size").Int() > 0 && strings.HasPrefix(m.Type, "deepseek"):
		m.Drafter = DSpark
	case layers.Raw == "0":
		m.Drafter = NoDrafter
	case gjson.ValidBytes(index): // a download may be truncated
		tensorNames := gjson.GetBytes(index, "weight_map").Raw
		m.Drafter = drafterInIndex(tensorNames, decoderField(config, "num_hidden_layers").Int(), expectsMTP)
	}

	// A model that was never said to have MTP layers does not lack them. It may have them in another checkpoint.
	if m.Drafter == NoDrafter && !expectsMTP {
		m.Drafter = ""
	}
}

// decoderField returns the first of some fields that a config.json has, at its top or in its text_config.
func decoderField(config []byte, names ...string) gjson.Result {
	for _, name := range names {
		for _, path := range []string{"text_config." + name, name} {
			if field := laxjson.Get(config, path); field.Type == gjson.Number {
				return field
			}
		}
	}
	return gjson.Result{}
}

// drafterInIndex looks for MTP layers among the names of tensors. They have "mtp" in their names, or else follow the
// decoder's last layer if followsDecoder is set. It returns "" if the names lack even that layer.
func drafterInIndex(tensorNames string, numLayers int64, followsDecoder bool) string {
	hasLayer := func(i int64) bool { return strings.Contains(tensorNames, fmt.Sprintf("layers.%d.", i)) }
	switch {
	case strings.Contains(tensorNames, "mtp"):
		return MTP
	case !hasLayer(numLayers - 1):
		return ""
	case hasLayer(numLayers) && followsDecoder:
		return MTP
	}
	return NoDrafter
}
