package roofline

import (
	"cmp"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/work"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// llamaLaunchMs is the uncalibrated time to launch Llama 3.1 8B without graphs: 32 layers of 0.4 ms.
const llamaLaunchMs = 12.8

func llamaSetup(t *testing.T, engine string, tp int) Setup {
	return catalogueSetup(t, "llama-3.1-8b", "h100-sxm", "", engine, work.Layout{TP: tp, DP: 1, PP: 1, ExpertTP: tp, ExpertEP: 1})
}

func mustCost(t *testing.T, s Setup, p *latency.Pass) latency.Duration {
	t.Helper()
	d, err := mustNewModel(t, s).Cost(p)
	expect.NoError(t, err)
	return d
}

// withoutLaunches returns the time of a pass on a host that launches kernels in no time.
func withoutLaunches(t *testing.T, s Setup, p *latency.Pass) float64 {
	s.Engine.LaunchMs = 0
	return mustCost(t, s, p).Ms()
}

func TestTheScalesSetTheTimeToLaunchAPass(t *testing.T) {
	cases := []struct {
		name                     string
		pass                     *latency.Pass
		launchScale, piecesScale float64
		launchMs                 float64
	}{
		{name: "above the graphs", pass: prefillPass(513, 0), launchMs: llamaLaunchMs},
		{name: "above the graphs, scaled", pass: prefillPass(513, 0), launchScale: 3, piecesScale: 2, launchMs: 3 * llamaLaunchMs},
		{name: "in pieces", pass: prefillPass(512, 0), launchScale: 3},
		{name: "in pieces, scaled", pass: prefillPass(512, 0), launchScale: 3, piecesScale: 2, launchMs: 2 * llamaLaunchMs},
		{name: "decodes in a graph", pass: decodePass(512, 10), launchScale: 3, piecesScale: 2},
		{name: "decodes above the graphs", pass: decodePass(513, 10), launchScale: 3, piecesScale: 2, launchMs: 3 * llamaLaunchMs},
	}

	for _, c := range cases {
		for _, s := range []Setup{llamaSetup(t, "vllm", 1), llamaSetup(t, "sglang", 2)} {
			s.PromptGraphTokens = new(512)
			scales := Unscaled
			scales[LaunchScale], scales[GraphLaunchScale] = cmp.Or(c.launchScale, 1), c.piecesScale
			gpuMs := withoutLaunches(t, s, c.pass)
			wantMs := math.Pow(math.Pow(gpuMs, 4)+math.Pow(c.launchMs, 4), 0.25)

			m := mustNewModel(t, s).Scaled(scales)
			name := c.name + " under " + s.Engine.Name
			expect.Near(t, name, mustPredictMs(t, m, c.pass), wantMs)
			expect.Near(t, name+", its launches", m.LaunchMs(c.pass), c.launchMs)
			expect.Near(t, name+", as a part", partsByName(m, c.pass)[LaunchesPart].Ms, c.launchMs)
			expect.Equal(t, name+", largest graph", m.LargestPromptGraph(), 512)
		}
	}
}

func TestVLLMOnOneGPUStatesTheLaunchOfAPassWithPrompts(t *testing.T) {
	s, pass := llamaSetup(t, "vllm", 1), prefillPass(600, 0)
	s.Factors[Launches] = 2

	d := mustCost(t, s, pass)

	expect.Near(t, "launch", d.LaunchMs, 2*llamaLaunchMs)
	expect.Near(t, "the GPU's own time", d.PrefillMs-d.WaitMs, withoutLaunches(t, s, pass))
}

func TestOtherPassesHaveOneClock(t *testing.T) {
	eager := llamaSetup(t, "vllm", 1)
	eager.GraphTokens = new(0)
	crowded := decodePass(513, 10)
	crowded.AddPrefill(100, 0)

	cases := []struct {
		name  string
		setup Setup
		pass  *latency.Pass
	}{
		{"workers in their own processes", llamaSetup(t, "vllm", 2), prefillPass(600, 0)},
		{"another engine", llamaSetup(t, "sglang", 1), prefillPass(600, 0)},
		{"a server without graphs", eager, prefillPass(600, 0)},
		{"a prompt among decodes that fit no graph", llamaSetup(t, "vllm", 1), crowded},
		{"only decodes", llamaSetup(t, "vllm", 1), decodePass(513, 10)},
	}

	for _, c := range cases {
		d := mustCost(t, c.setup, c.pass)
		expect.Equal(t, c.name, d, latency.Duration{PrefillMs: d.PrefillMs, DecodeMs: d.DecodeMs})
	}
}
