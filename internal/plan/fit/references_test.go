package fit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// withCorrection writes a card, and returns the keys that apply it.
func withCorrection(t *testing.T, card *regression.Card) []string {
	t.Helper()
	text, err := json.Marshal(card)
	expect.NoError(t, err)
	return []string{"latency.model=fitted", "latency.path=" + writeTempFile(t, "mine.json", string(text))}
}

func writeGPU(t *testing.T, path, name string, change func(*hardware.GPU)) {
	t.Helper()
	gpu, err := hardware.Find(name)
	expect.NoError(t, err)
	change(&gpu)

	var text bytes.Buffer
	expect.NoError(t, hardware.WriteCSV(&text, []hardware.GPU{gpu}))
	expect.NoError(t, os.WriteFile(path, text.Bytes(), 0o666))
}

// closedLoopRun is the outcome of clients whose requests have 1,000 prompt tokens and 200 output tokens on average.
type closedLoopRun struct {
	tpotMs, ttftMs float64 // means
	pool           *simulate.Pool
	passes         *regression.PassSample
}

func runClosedLoop(t *testing.T, card *regression.Card, clients int, variesLengths bool) closedLoopRun {
	t.Helper()
	requests := make([]loggedRequest, 6*clients)
	for i := range requests {
		requests[i] = loggedRequest{input: 1000, output: 200}
		if variesLengths {
			requests[i] = loggedRequest{input: 700 + i*37%600, output: 100 + i*53%200}
		}
	}

	set := append(withCorrection(t, card), fmt.Sprint("arrival.concurrency=", clients))
	c, err := config.Load(config.Sources{Trace: []string{logOf(t, requests)}, Set: set})
	expect.NoError(t, err)
	trace, err := c.Trace.Open()
	expect.NoError(t, err)

	plan, sampler := c.Plan(), new(passSampler)
	result := closedLoopRun{pool: &plan.Pools[0], passes: &sampler.sample}
	_, err = simulate.Rows(t.Context(), plan, trace, simulate.Options{Workers: 1, Passes: sampler, Row: func(r *metrics.Row) {
		result.tpotMs += r.TPOTMs() / float64(len(requests))
		result.ttftMs += r.TTFTMs() / float64(len(requests))
	}})
	expect.NoError(t, err)
	return result
}

// A file of an earlier revision has the pass times of that revision. So it stands in for a version that had other
// built-in times, and the test gives it the reference passes that such a version would have stored.
func TestReferencePassesCarryACorrectionOverPastChangesOfTheModel(t *testing.T) {
	bridged := filepath.Join(t.TempDir(), "bridged.csv")
	writeGPU(t, bridged, "rtx-3090", func(gpu *hardware.GPU) { gpu.Link, gpu.Domain = 56e9, 2 })

	for name, c := range map[string]struct {
		revision, clients int
		gpu, model        string
		more              []string
	}{
		"host time per sequence": {revision: 0, clients: 16, gpu: "h100-sxm", model: "llama-3.1-8b"},
		"the same under load":    {revision: 0, clients: 128, gpu: "h100-sxm", model: "llama-3.1-8b"},
		"4-bit experts":          {revision: 1, clients: 16, gpu: "l40s", model: "gpt-oss-20b"},
		"the same on GDDR6X":     {revision: 1, clients: 16, gpu: "rtx-4090", model: "gpt-oss-20b"},
		"expanded experts": {
			revision: 2, clients: 16, gpu: "a100-sxm-80gb", model: "gpt-oss-20b",
			more: []string{"engine.backend=sglang"},
		},
		"NVLink bridges": {
			revision: 2, clients: 16, gpu: bridged, model: "qwen3-32b",
			more: []string{"engine.tensor_parallel_size=4"},
		},
	} {
		set := append(c.more, "latency.gpu="+c.gpu, "latency.model_name="+c.model)
		base, err := config.LoadBase(config.Sources{Traceless: true, Set: set})
		expect.NoError(t, err)
		servers, err := resolveFleet(base)
		expect.NoError(t, err)
		card := servers.cardWith(onlyFactor(1.15))
		expect.NoError(t, base.StoreIn(card))

		t.Run(name, func(t *testing.T) {
			expectFittedTimes(t, *card, c.revision, c.clients, false)
			expectFittedTimes(t, *card, c.revision, c.clients, true)
		})
	}
}

// expectFittedTimes compares runs with a correction under the times of a revision, and under today's times.
func expectFittedTimes(t *testing.T, card regression.Card, revision, clients int, variesLengths bool) {
	// Sixteen passes stand for a load of equal requests almost exactly, and for a varied one only as a sample.
	maxTPOTChange, maxTTFTChange := 0.001, 0.005
	if variesLengths {
		maxTPOTChange, maxTTFTChange = 0.015, 0.03
	}

	card.Revision = revision
	fitted := runClosedLoop(t, &card, clients, variesLengths)
	card.Revision = regression.RooflineRevision
	unscaled := runClosedLoop(t, &card, clients, variesLengths)
	card.References = timedReferences(t, fitted)
	rescaled := runClosedLoop(t, &card, clients, variesLengths)

	if change := unscaled.tpotMs/fitted.tpotMs - 1; math.Abs(change) < 0.03 {
		t.Errorf("without reference passes, the TPOT moves by only %.3f", change)
	}
	tpotChange, ttftChange := rescaled.tpotMs/fitted.tpotMs-1, rescaled.ttftMs/fitted.ttftMs-1
	if math.Abs(tpotChange) > maxTPOTChange || math.Abs(ttftChange) > maxTTFTChange {
		t.Errorf("the TPOT moves by %.4f, and the TTFT by %.4f", tpotChange, ttftChange)
	}

	findings := rescaled.pool.CorrectionFindings()
	expect.Equal(t, "findings", len(findings), 1)
	expect.Equal(t, "code", findings[0].Code, "outdated_fit")
	expect.Equal(t, "weight", findings[0].Weight, metrics.Note)
}

// timedReferences returns reference passes of a run, with the times that they took in it.
func timedReferences(t *testing.T, r closedLoopRun) []regression.ReferencePass {
	t.Helper()
	model, err := r.pool.NewModel()
	expect.NoError(t, err)

	references := regression.ChooseReferences(r.passes)
	for i := range references {
		pass, err := references[i].Pass()
		expect.NoError(t, err)
		cost, err := model.Cost(&pass)
		expect.NoError(t, err)
		references[i].Ms = cost.Ms()
	}
	return references
}

func TestReferencePassesAreThoseThatARunWithTheCorrectionLogs(t *testing.T) {
	for name, servers := range map[string][]string{
		"vLLM":   smallServer("engine.max_num_batched_tokens=1024"),
		"SGLang": smallServer("engine.backend=sglang"),
		"two pools": {
			"latency.gpu=h100-sxm", "latency.model_name=llama-3.1-8b", "cluster.prefill.num_instances=1",
			"cluster.decode.num_instances=1", "cluster.decode.engine.tensor_parallel_size=2",
		},
	} {
		requests := simulatedRequests(t, 60, 12, append(slices.Clone(servers), "latency.speedup=0.8"))
		log := logOf(t, requests, "ttft_ms", "latency_ms")
		outcome, err := fitCorrection(t, log, servers)
		expect.NoError(t, err)

		set := append(withCorrection(t, outcome.Card), "output.passes=true", "output.dir="+filepath.Join(t.TempDir(), "run"))
		result := simulateLog(t, log, nil, set...)
		msByPass := loggedPassTimes(t, result.Dir)

		expect.Equal(t, name+": is outdated", result.Summary.Findings.Has("outdated_fit"), false)
		expect.Equal(t, name+": passes", len(outcome.Card.References), 16)
		for i, r := range outcome.Card.References {
			pass, _ := r.Pass()

			// A reference pass runs alone. In a run, the pass before it may hide the GPU's wait for its launches.
			loggedMs, tolerance := msByPass[pass], 1e-4
			if r.LaunchMs > 0 {
				tolerance = 0.03
			}
			if math.Abs(loggedMs/r.Ms-1) > tolerance || r.HasPrompts() != (i >= 8) {
				t.Errorf("%s: %+v was logged with %v ms", name, r, loggedMs)
			}
		}
	}
}

func loggedPassTimes(t *testing.T, dir string) map[latency.Pass]float64 {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, stored.PassesFile))
	expect.NoError(t, err)
	log, err := regression.ReadPassLog(dir, bytes.NewReader(text))
	expect.NoError(t, err)

	msByPass := map[latency.Pass]float64{}
	for _, l := range log {
		msByPass[l.Pass] = l.EndMs - l.StartMs
	}
	return msByPass
}
