package footprint

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
)

// shortRequest is the context for which a speed is stated: the default prompt of llama-bench.
const shortRequest = 512

// ofGGUF sizes a GGUF checkpoint as a model of the catalogue with a number of bits for each parameter.
func (q Question) ofGGUF() *study.ModelSize {
	file, isGGUF := modelname.ReadGGUF(q.Latency.ModelName)
	name, _ := arch.Match(file.Model)
	model, err := arch.Find(name)
	if !isGGUF || err != nil {
		return nil
	}
	// Ollama's deepseek-r1:latest is a distilled model of 8 B parameters.
	isSibling := func(m *arch.Model) bool { return strings.HasPrefix(m.Name, name+"-") && m.Total() != model.Total() }
	if strings.HasSuffix(q.Latency.ModelName, ":latest") && slices.ContainsFunc(arch.All(), isSibling) {
		return nil
	}
	q.Latency.ModelName = name
	size := q.ofCheckpoint()
	if size == nil || file.Type == "" {
		return size
	}
	size.GGUF = file.Type
	size.Weights = float64(model.Total()) * file.Bits / 8
	size.Quantized = nil
	size.Speeds = map[string]float64{}
	for _, given := range q.GPUs {
		gpu, err := q.Loader.GPU(given)
		if err != nil || !deploy.IsNVIDIA(&gpu) || size.Weights > float64(max(1, q.Count))*gpu.Memory {
			continue
		}
		if speed, err := q.decodeSpeed(given, file.Bits); err == nil {
			size.Speeds[gpu.Name] = speed
		}
	}
	return size
}

// decodeSpeed returns the tokens per second of one request, in the integer format that is nearest to so many bits.
// llama.cpp gives each GPU some of the layers, so further GPUs add no speed.
func (q Question) decodeSpeed(gpu string, bits float64) (float64, error) {
	s := latency.Defaults()
	s.Model = "roofline"
	s.GPU = gpu
	s.ModelName = q.Latency.ModelName
	s.Weights = precision.INT4.Name
	if bits > 6 {
		s.Weights = precision.INT8.Name
	}
	model, err := q.Loader.NewFor(s, oneGPU)
	if err != nil {
		return 0, err
	}
	pass := latency.Pass{Window: latency.Window(model), Sampled: 1}
	pass.AddDecode(shortRequest)
	cost, err := model.Cost(&pass)
	return 1000 / cost.Ms(), err
}
