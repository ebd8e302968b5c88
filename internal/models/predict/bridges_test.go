package predict

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// bridgedPairs writes the file of a catalogue's card with NVLink bridges on pairs of cards.
func bridgedPairs(t *testing.T, name string, rdma float64) (path string) {
	t.Helper()
	gpu, err := hardware.Find(name)
	expect.NoError(t, err)
	gpu.Link = 300e9
	gpu.Domain = 2
	gpu.RDMA = rdma

	var text bytes.Buffer
	expect.NoError(t, hardware.WriteCSV(&text, []hardware.GPU{gpu}))
	path = filepath.Join(t.TempDir(), "pairs.csv")
	expect.NoError(t, os.WriteFile(path, text.Bytes(), 0o644))
	return path
}

func withTP(size int) latency.Deployment {
	return latency.Deployment{Backend: "vllm", TensorParallel: size, DataParallel: 1}
}

func TestAGroupAcrossBridgesIsAsFastAsCardsWithoutThem(t *testing.T) {
	expertParallel := latency.Deployment{Backend: "trtllm", TensorParallel: 1, DataParallel: 4}
	for _, card := range []string{"rtx-3090", "h100-nvl"} {
		for _, rdma := range []float64{0, 1e9, 50e9} {
			label := fmt.Sprint(card, " with a network of ", rdma)
			plain, bridged := onHardware(card, "qwen3-30b-a3b"), onHardware(bridgedPairs(t, card, rdma), "qwen3-30b-a3b")

			for _, size := range []int{4, 8} {
				expect.Near(t, label, stepMs(t, bridged, withTP(size), 64), stepMs(t, plain, withTP(size), 64))
			}
			expect.Equal(t, label+": a pair is faster", stepMs(t, bridged, withTP(2), 64) < stepMs(t, plain, withTP(2), 64), true)

			plain.AllExpertGPUs, bridged.AllExpertGPUs = true, true
			expect.Near(t, label+", experts", stepMs(t, bridged, expertParallel, 64), stepMs(t, plain, expertParallel, 64))
		}
	}
}

func TestNoGPUOfTheCatalogueCrossesBridges(t *testing.T) {
	for _, gpu := range hardware.All() {
		expect.Equal(t, gpu.Name, support.CrossesBridges(&gpu, gpu.Domain+1), false)
	}
}

// earlierStepMs is stepMs without a fit, by the rules of version 0.17.0.
func earlierStepMs(t *testing.T, s latency.Settings, d latency.Deployment, requests int64) float64 {
	t.Helper()
	return stepMsBy(t, setupRules{keepsCheckpointFormats: true, ignoresBridges: true}, s, d, requests)
}

func stepMsBy(t *testing.T, rules setupRules, s latency.Settings, d latency.Deployment, requests int64) float64 {
	t.Helper()
	setup, err := new(Loader).setupBy(rules, s, d)
	expect.NoError(t, err)
	model, err := roofline.New(setup)
	expect.NoError(t, err)

	cost, err := model.Cost(new(decodesOf(requests, 640)))
	expect.NoError(t, err)
	return math.Round(cost.Ms()*1e6) / 1e6 // as a run rounds it, to ns
}

// correctionOf returns settings with a correction by the factor 1, which was fitted to a server in some revision.
func correctionOf(t *testing.T, measured latency.Settings, server latency.Deployment, revision int) latency.Settings {
	t.Helper()
	card := regression.Card{Base: regression.BaseFactor, Weights: []float64{1}}
	corrected := measured
	corrected.Model, corrected.Path = "fitted", withCard(t, &card).Path

	card.Settings, card.Deployment = &measured, &server
	card.Revision = revision
	writeCard(t, corrected.Path, &card)
	return corrected
}

func TestOnlyAnEarlierFitAcrossBridgesKeepsTheirSpeed(t *testing.T) {
	pairs := onHardware(bridgedPairs(t, "rtx-3090", 0), "qwen3-8b")
	pcieMs, nvlinkMs := stepMs(t, pairs, withTP(4), 64), earlierStepMs(t, pairs, withTP(4), 64)
	expect.Equal(t, "PCIe is slower", pcieMs > nvlinkMs, true)

	for name, c := range map[string]struct {
		measuredTP, revision int
		wantMs               float64
	}{
		"an earlier fit across bridges": {measuredTP: 4, revision: 2, wantMs: nvlinkMs},
		"an earlier fit of one pair":    {measuredTP: 2, revision: 2, wantMs: pcieMs},
		"a new fit":                     {measuredTP: 4, revision: regression.RooflineRevision, wantMs: pcieMs},
	} {
		corrected := correctionOf(t, pairs, withTP(c.measuredTP), c.revision)
		expectWithin(t, name, stepMs(t, corrected, withTP(4), 64), c.wantMs, 0.02)
	}
}
