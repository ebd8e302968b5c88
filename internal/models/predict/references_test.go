package predict

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

var (
	decodeReferences = []regression.ReferencePass{
		{Decodes: 8, Context: 8_000, Tokens: 8},
		{Decodes: 16, Context: 16_000, Tokens: 16},
	}
	promptReferences = []regression.ReferencePass{
		{Prefill: [][2]int64{{1500, 0}}, Tokens: 1500},
		{Prefill: [][2]int64{{1000, 500}, {1000, 0}}, Decodes: 8, Context: 8_000, Tokens: 2008},
	}
)

// writeH100 writes the file of an H100 whose memory bandwidth and peak are multiplied.
func writeH100(t *testing.T, path string, bandwidthRatio, peakRatio float64) {
	t.Helper()
	gpu, err := hardware.Find("h100-sxm")
	expect.NoError(t, err)
	gpu.Bandwidth *= bandwidthRatio
	gpu.BF16 *= peakRatio

	var text bytes.Buffer
	expect.NoError(t, hardware.WriteCSV(&text, []hardware.GPU{gpu}))
	expect.NoError(t, os.WriteFile(path, text.Bytes(), 0o666))
}

// fitOnGPUFile returns the settings of a run with a fit of forward passes, whose GPU is an H100 in a file.
func fitOnGPUFile(t *testing.T, references ...regression.ReferencePass) (latency.Settings, *regression.Card) {
	t.Helper()
	measured := onHardware(filepath.Join(t.TempDir(), "mine.csv"), "llama-3.1-8b")
	writeH100(t, measured.GPU, 1, 1)
	setup, err := Setup(measured, oneGPU)
	expect.NoError(t, err)

	card := &regression.Card{Base: baseRoofline, Weights: setup.Factors[:]}
	s := withCard(t, card)
	s.GPU = measured.GPU
	card.Settings = &measured
	_, err = new(Loader).StoreReferences(card, slices.Clone(references))
	expect.NoError(t, err)
	writeCard(t, s.Path, card)
	return s, card
}

// totalMs sums the times that the model of a run gives to some passes.
func totalMs(t *testing.T, s latency.Settings, references []regression.ReferencePass) (ms float64) {
	t.Helper()
	m, err := new(Loader).NewFor(s, oneGPU)
	expect.NoError(t, err)

	for _, r := range references {
		pass, _ := r.Pass()
		cost, err := m.Cost(&pass)
		expect.NoError(t, err)
		ms += cost.Ms()
	}
	return ms
}

func expectSameTime(t *testing.T, what string, gotMs, wantMs float64) {
	t.Helper()
	expectWithin(t, what, gotMs, wantMs, 0.002)
}

func TestAFitIsNotRescaledWhileNothingChanges(t *testing.T) {
	s, card := fitOnGPUFile(t, decodeReferences[0], promptReferences[1])

	f := new(Loader).FitOf(s)

	expect.NoError(t, f.Unchecked)
	expect.Equal(t, "rescaling", f.Rescaled, nil)
	expectWithin(t, "the stored time", card.References[1].Ms, totalMs(t, s, promptReferences[1:]), 1e-7)
}

func TestBothKindsOfPassKeepTheirTimeIfTheGPUChanges(t *testing.T) {
	s, _ := fitOnGPUFile(t, slices.Concat(decodeReferences, promptReferences)...)
	decodesMs, promptsMs := totalMs(t, s, decodeReferences), totalMs(t, s, promptReferences)

	writeH100(t, s.GPU, 1.5, 0.8)

	expectSameTime(t, "decodes", totalMs(t, s, decodeReferences), decodesMs)
	expectSameTime(t, "prompts", totalMs(t, s, promptReferences), promptsMs)

	// Decodes wait for memory, which has become faster, and prompts for arithmetic, which has become slower.
	f := new(Loader).FitOf(s)
	terms := f.Terms.Times(f.Factor)
	if terms.Base < 1.2 || terms.Base > 1.5 || terms.Prompts > 0.9 || !f.Rescaled.Succeeded() {
		t.Errorf("%+v, %+v", terms, f.Rescaled)
	}
}

func TestPassesOfOneKindRescaleTheOtherKindToo(t *testing.T) {
	for kind, references := range map[string][]regression.ReferencePass{"decodes": decodeReferences, "prompts": promptReferences} {
		s, _ := fitOnGPUFile(t, references...)
		fittedMs := totalMs(t, s, references)

		writeH100(t, s.GPU, 1.5, 0.8)

		expectSameTime(t, kind, totalMs(t, s, references), fittedMs)
		scales := new(Loader).FitOf(s).Scales
		expectWithin(t, kind+": both fixed times", scales[roofline.PrefillFixedScale], scales[roofline.FixedScale], 0.1)
	}
}

func TestRescalingFailsIfPassesStayOverFivePercentOff(t *testing.T) {
	// Two equal passes are stored with the times t × (1 − d) and t × (1 + d). Any factor leaves a mean error of about d.
	for deviation, succeeds := range map[float64]bool{0.045: true, 0.055: false} {
		s, card := fitOnGPUFile(t, decodeReferences[0], decodeReferences[0])
		card.References[0].Ms *= 1 - deviation
		card.References[1].Ms *= 1 + deviation
		writeCard(t, s.Path, card)

		expect.Same(t, deviation, new(Loader).FitOf(s).Rescaled.Succeeded(), succeeds)
	}
}

func TestAMovedGPUFileIsReplacedByTheRunsFileOfThatName(t *testing.T) {
	s, _ := fitOnGPUFile(t, decodeReferences...)
	fittedMs := totalMs(t, s, decodeReferences)
	expect.NoError(t, os.Remove(s.GPU))
	loader := new(Loader)

	s.GPU = "h200-sxm"
	expect.Says(t, "without the file", loader.FitOf(s).Unchecked, "mine.csv")
	expect.Equal(t, "its factor", loader.FitOf(s).Factor, 1)

	s.GPU = filepath.Join(t.TempDir(), "mine.csv")
	writeH100(t, s.GPU, 1.5, 1)
	expect.NoError(t, loader.FitOf(s).Unchecked)
	expectSameTime(t, "with an edited copy", totalMs(t, s, decodeReferences), fittedMs)
}

func TestAnotherGPUFileOfTheSameNameDoesNotRescaleAFit(t *testing.T) {
	s, card := fitOnGPUFile(t, decodeReferences...)
	writeH100(t, filepath.Join(filepath.Dir(s.Path), "mine.csv"), 1, 1)
	card.Settings.GPU, s.GPU = "mine.csv", "mine.csv"
	writeCard(t, s.Path, card)

	t.Chdir(t.TempDir())
	writeH100(t, "mine.csv", 2, 2)
	f := new(Loader).FitOf(s)

	expect.NoError(t, f.Unchecked)
	expect.Equal(t, "rescaling", f.Rescaled, nil)
}

func TestAnotherModelInTheMeasuredFileDoesNotRescaleAFit(t *testing.T) {
	config, err := os.ReadFile("../../../examples/config.json")
	expect.NoError(t, err)
	dir := t.TempDir()
	path := filepath.Join(dir, "config.json")

	for _, name := range []string{path, dir} {
		expect.NoError(t, os.WriteFile(path, config, 0o666))
		s, card := fitOnGPUFile(t, decodeReferences...)
		card.Settings.ModelName, s.ModelName = name, name
		_, err := new(Loader).StoreReferences(card, card.References)
		expect.NoError(t, err)
		writeCard(t, s.Path, card)
		expect.NoError(t, new(Loader).FitOf(s).Unchecked)

		deeper := bytes.Replace(config, []byte(`"num_hidden_layers": `), []byte(`"num_hidden_layers": 1`), 1)
		expect.NoError(t, os.WriteFile(path, deeper, 0o666))
		f := new(Loader).FitOf(s)

		expect.Says(t, "why it is unchecked", f.Unchecked, "differs from the file of the measured model")
		expect.Equal(t, "its factor", f.Factor, 1)
	}
}

func TestALoaderUpgradesAFitOnce(t *testing.T) {
	s, _ := fitOnGPUFile(t, decodeReferences...)
	other := s
	other.GPU, other.Weights = "h200-sxm", "fp8"
	loader := new(Loader)

	expect.Equal(t, "the same fit", loader.FitOf(s) == loader.FitOf(other), true)
}
