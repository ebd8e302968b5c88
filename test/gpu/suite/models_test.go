//go:build linux

package suite

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func modelsOn(t *testing.T, gpuName string) []*arch.Model {
	t.Helper()
	gpu, err := hardware.Find(gpuName)
	expect.NoError(t, err)

	models, err := ModelsFor(gpu, nil)
	expect.NoError(t, err)
	return models
}

func TestAModelLosesLayersUntilItFitsTheGPU(t *testing.T) {
	// A layer of the three models has 0.39, 1.25 and 1.68 GB, and their embeddings have 2.5, 1.2 and 2.0 GB.
	for gpuName, want := range map[string][]string{
		// Half of the memory is 75 GB.
		"h200-sxm": {"qwen3-8b", "qwen3-30b-a3b", "qwen3.6-35b-a3b"},
		// Half of the memory is 43 GB.
		"h100-sxm": {"qwen3-8b", "qwen3-30b-a3b-32-layers", "qwen3.6-35b-a3b-24-layers"},
		// It reads 6 GB in 20 ms. Four layers are the least.
		"l4": {"qwen3-8b-8-layers", "qwen3-30b-a3b-4-layers", "qwen3.6-35b-a3b-4-layers"},
	} {
		var names []string
		for _, model := range modelsOn(t, gpuName) {
			names = append(names, model.Name)
		}
		expect.Equal(t, gpuName, names, want)
	}
}

func TestAWrittenConfigHasTheShapeOfItsModel(t *testing.T) {
	for _, gpuName := range []string{"h200-sxm", "l4"} {
		for _, model := range modelsOn(t, gpuName) {
			config, err := json.Marshal(modelConfig(model))
			expect.NoError(t, err)

			read, err := arch.ReadConfig("config.json", model.Name, "", bytes.NewReader(config))
			expect.NoError(t, err)

			expect.Equal(t, model.Name+": layers", read.Layers, model.Layers)
			expect.Equal(t, model.Name+": parameters", read.Total(), model.Total())
		}
	}
}

func TestAnUnknownModelIsRefused(t *testing.T) {
	_, err := ModelsFor(hardware.GPU{}, []string{"llama-3.1-8b"})

	if err == nil {
		t.Fatal("the model was accepted")
	}
	expect.Says(t, "refusal", err.Error(), "Choose from qwen3-8b, ")
}
