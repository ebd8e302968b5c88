package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/fit"
)

func TestSGLangKeepsImagesOnTheGPUForQwen3VLOnANodeOfLargeHoppers(t *testing.T) {
	const usual, stays, copied, vllm = "sglang h100 qwen3-vl-8b 8", "true 15 0", "false 40 30", "false 70 0"
	memory := func(bytes float64) func(*deploy.Deployment) {
		return func(d *deploy.Deployment) {
			d.GPU = new(*d.GPU)
			d.GPU.Memory = bytes
		}
	}
	transport := func(name string) func(*deploy.Deployment) {
		return func(d *deploy.Deployment) { d.Latency.FeatureTransport = name }
	}

	for i, c := range []struct {
		what   string
		change func(*deploy.Deployment)
		want   string // whether they stay, and the ms in the queue and on the scheduler's thread
	}{
		{usual, nil, stays},
		{usual, memory(60 << 30), stays},
		{usual, memory(59 << 30), copied},
		{usual, transport("cpu"), copied},
		{usual, func(d *deploy.Deployment) { d.Engine.Rules = "sglang-0.5" }, copied},
		{usual, func(d *deploy.Deployment) { d.GPU = nil }, copied},
		{usual, func(d *deploy.Deployment) { d.Sharded = nil }, copied},
		{usual, func(d *deploy.Deployment) { d.Latency.ImageMs = new(9.0) }, "true 9 0"},
		{"sglang h100 qwen3-vl-8b 16", nil, copied},
		{"sglang b200 qwen3-vl-8b 1", nil, copied},
		{"sglang b200 qwen3-vl-8b 1", transport("cuda_ipc"), stays},
		{"sglang h100 gemma-3-4b 1", nil, copied},
		{"vllm h100 qwen3-vl-8b 1", nil, vllm},
		{"vllm h100 qwen3-vl-8b 1", transport("cuda_ipc"), vllm},
	} {
		d := resolveForUse(t, c.what, standaloneUse)
		if c.change != nil {
			c.change(&d)
		}

		expect.Same(t, i, fmt.Sprint(d.FeaturesStayOnGPU(), " ", fmt.Sprint(d.ImageMs())), c.want)
	}
}

func TestAnEncoderRunsAtAShareOfItsGPUsPeaks(t *testing.T) {
	d := resolveForUse(t, "sglang b200 qwen3-vl-8b 4", standaloneUse)
	d.GPU = new(*d.GPU)
	d.GPU.BF16, d.GPU.Link = 1e15, 1e12

	// The encoder has 27 layers of width 1,152, and a token is 4 patches of 16 × 16 pixels.
	const megapixels, reducedBytes = 4 * 16 * 16 / 1e6, 4 * 27 * 1152 * 2 * 2
	work := d.Vision().Work()
	for _, speedup := range []float64{1, 2} {
		d.Latency.Speedup = speedup
		m := d.Images()
		expect.Near(t, "queue", m.QueueMs*speedup, 40*megapixels)
		expect.Near(t, "unpacking", m.UnpackMs*speedup, 30*megapixels)
		expect.Near(t, "a token at 45 % of the peak", m.TokenMs*speedup, work.FLOPs/0.45e12)
		expect.Near(t, "a pair", m.PairMs*speedup, work.PairFLOPs/0.45e12)
		expect.Near(t, "launches", m.LaunchMs*speedup, 27*0.4)
		expect.Near(t, "three quarters twice, at 60 % of the link", m.SendMs*speedup, 1.5*reducedBytes/0.6e9)
		expect.Same(t, "GPUs, queues, whole images", fmt.Sprint(m.GPUs, m.Queues, m.WholeImages), "4 1 false")
	}

	d.Latency.EncoderMode = "data"
	d.GPU.Link = 0
	expect.Same(t, "without a link", fmt.Sprint(d.Images().SendMs, d.Images().WholeImages), "0 true")

	d.GPU = nil
	text := resolveForUse(t, "vllm h100 qwen3-8b 1", standaloneUse)
	expect.Same(t, "no GPU, no encoder, no model", fmt.Sprint(d.Images(), text.Images(), new(deploy.Deployment).Images()), "<nil> <nil> <nil>")

	for backend, want := range map[string]int{"vllm": 2, "sglang": 1} {
		d := resolveForUse(t, backend+" h200 qwen3-vl-30b-a3b 1 dp=2", standaloneUse)
		expect.Same(t, backend+"'s queues", d.Images().Queues, want)
	}
}

func TestAFitSlowsTheEncoderAndGivesItsHostTimeOnlyToTheSameEngineAndTransport(t *testing.T) {
	measured := resolveForUse(t, "sglang b200 qwen3-vl-8b 1", standaloneUse)
	settings := measured.Latency
	settings.ImageMs = new(9.0)
	text, err := json.Marshal(fit.Card{
		Schema:     fit.CardSchema,
		Version:    fit.CardVersion,
		Base:       fit.BaseFactor,
		Parts:      []string{"all"},
		Weights:    []float64{2},
		Settings:   &settings,
		Deployment: new(measured.Server()),
	})
	expect.NoError(t, err)

	file := filepath.Join(t.TempDir(), "fit.json")
	expect.NoError(t, os.WriteFile(file, text, 0o666))

	for _, c := range []struct {
		what, transport string
		queueMs, factor float64
	}{
		{"sglang b200 qwen3-vl-8b 1", "", 9, 2}, {"sglang b200 qwen3-vl-8b 1", "cpu", 40, 2},
		{"vllm b200 qwen3-vl-8b 1", "", 70, 2}, {"sglang b200 qwen3-vl-32b 1", "", 40, 1},
	} {
		d := resolveForUse(t, c.what, standaloneUse)
		plainMs := d.Images().TokenMs

		d.Latency.Model, d.Latency.Path, d.Latency.FeatureTransport = "fitted", file, c.transport
		queueMs, _ := d.ImageMs()

		expect.Near(t, c, queueMs, c.queueMs)
		expect.Near(t, c, d.Images().TokenMs, c.factor*plainMs)
		expect.Same(t, c, d.Corrected(), c.factor == 2)
	}
}
