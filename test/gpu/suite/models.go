//go:build linux

package suite

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hardware"
)

// modelNames are a dense model, a MoE model and a hybrid MoE model of the catalogue.
var modelNames = []string{"qwen3-8b", "qwen3-30b-a3b", "qwen3.6-35b-a3b"}

const (
	// layerPeriod is the length of the hybrid model's pattern: three layers of linear attention, and a full one.
	layerPeriod = 4

	bytesPerWeight = 2 // BF16

	// maxWeightsFraction of the GPU's memory leaves room for a cache, and for the small server that starts at that time.
	maxWeightsFraction = 0.5

	// maxReadSeconds limits the time in which the GPU reads all weights, so that a slow GPU ends its loads in time.
	maxReadSeconds = 0.020
)

// ModelsFor returns the named models of the suite, or all if no name is given.
// A model that is too large for the GPU loses layers, and its name then says how many it has.
func ModelsFor(gpu hardware.GPU, names []string) ([]*arch.Model, error) {
	if len(names) == 0 {
		names = modelNames
	}
	maxBytes := min(maxWeightsFraction*gpu.Memory, maxReadSeconds*gpu.Bandwidth)

	var models []*arch.Model
	for _, name := range names {
		if !slices.Contains(modelNames, name) {
			return nil, fmt.Errorf("%s is no model of the suite.\n  Choose from %s", name, strings.Join(modelNames, ", "))
		}
		model, err := arch.Find(name)
		if err != nil {
			return nil, err
		}

		depth := model.Depth()
		for depth > layerPeriod && weightBytes(textModel(model, depth)) > maxBytes {
			depth -= layerPeriod
		}

		fitting := textModel(model, depth)
		if depth < model.Depth() {
			fitting.Name = fmt.Sprintf("%s-%d-layers", name, depth)
		}
		models = append(models, fitting)
	}
	return models, nil
}

// textModel returns a model without its image encoder, and with the given number of layers of the same mix.
func textModel(model *arch.Model, depth int) *arch.Model {
	text := *model
	text.Vision = arch.Vision{}
	text.Others = 0

	text.Layers = slices.Clone(model.Layers)
	for i := range text.Layers {
		text.Layers[i].Count = text.Layers[i].Count * depth / model.Depth()
	}
	return &text
}

func weightBytes(model *arch.Model) float64 {
	return float64(bytesPerWeight * model.Total())
}

// requestCacheBytes returns the memory that a request of the given length holds in vLLM's cache.
// With prefix caching, a layer of linear attention has two states for each request.
func requestCacheBytes(model *arch.Model, tokens int) int {
	bytes := 0
	for _, layer := range model.Layers {
		if linear := layer.Attention.Linear; linear != nil {
			bytes += layer.Count * 2 * linear.StateBytes()
		} else {
			bytes += layer.Count * tokens * layer.Attention.CachedPerToken() * bytesPerWeight
		}
	}
	return bytes
}
