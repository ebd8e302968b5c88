package recommend

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// cardOf writes a fitted model that was measured on Llama 3.1 8B with two H100s, and returns the settings that use it.
func cardOf(t *testing.T, base, weights string) []string {
	path := filepath.Join(t.TempDir(), "fit.json")
	text := fmt.Sprintf(`{"schema": "reprise.latency", "version": 2, "roofline_revision": 3, "base": %q, "parts": ["passes", "base", "decodes", "prompts"], "weights": [%s],
		"settings": {"gpu": "h100-sxm", "model_name": "llama-3.1-8b"}, "deployment": {"Backend": "vllm", "TensorParallel": 2, "DataParallel": 1}}`, base, weights)
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return []string{"latency.model=fitted", "latency.path=" + path}
}

func TestAFitSuppliesWhatItMeasuredAndFixesWhatItCannotFollow(t *testing.T) {
	sums, factor := cardOf(t, "sums", "1, 1, 1, 1"), cardOf(t, "factor", "1, 1, 1, 1")

	for i, c := range []struct {
		set, gpus  []string
		axis, want string
	}{
		{sums, []string{"h100"}, "seed=1", "h100-sxm llama-3.1-8b true"},
		{append(sums, "latency.gpu=h200"), nil, "seed=1", "h200 llama-3.1-8b true"},
		{sums, []string{"h100", "h200"}, "seed=1", "2 GPU types*measured on one"},
		{sums, []string{"h100", "h200"}, "latency.path=a,b", "  false"},
		{sums, nil, "engine.tensor_parallel_size=1,2", "do not depend on it"},
		{factor, []string{"h100", "h200"}, "engine.tensor_parallel_size=1,2", "h100-sxm llama-3.1-8b false"},
		{append(factor, "latency.model_name=qwen3-8b"), nil, "seed=1", "h100-sxm qwen3-8b false"},
	} {
		base, err := config.LoadBase(config.Sources{Traceless: true, Set: c.set})
		expect.NoError(t, err)
		axis, err := keys.ParseAxis("--vary", c.axis)
		expect.NoError(t, err)

		base, err = restrictToFit(base, c.gpus, sweep.Grid{axis})
		if err != nil {
			expect.Says(t, i, err, c.want)
			continue
		}

		// Without an error, want has the GPU, the model, and whether the tensor parallel size is fixed.
		latency := base.Written().Latency
		fixesTP := base.Fixes(tunable.TensorParallel)
		expect.Same(t, i, fmt.Sprint(latency.GPU, " ", latency.ModelName, " ", fixesTP), c.want)
	}
}

func TestAnAnswerNamesWhereTheTermsWereMeasured(t *testing.T) {
	log := writeRequestLog(t, 2, func(i int) (int, int, int) {
		return 4_000_000 * i, 100, 2
	})
	for weights, want := range map[string]string{"1, 1, 1, 2": "&{llama-3.1-8b on h100-sxm TP2 <nil> <nil>}", "2, 1, 1, 1": "<nil>"} {
		s := mustPrepareStudy(t, questionArgs{
			trace: log,
			set:   append(cardOf(t, "factor", weights), "sla.ttft_ms=900"),
			vary:  []string{tunable.TensorParallel + "=1,4"},
			jobs:  1,
		})

		expect.Same(t, weights, fmt.Sprint(newAnswer(s.space, 0).Coverage), want)
	}
}

func TestAnAnswerIsUncorrectedIfItsFitDoesNotCoverIt(t *testing.T) {
	for code, want := range map[string]bool{"fit_assumed": true, "fit_not_applied": true, "rejected": false} {
		expect.Same(t, code, (&Answer{bestTrial: withCodes(code).Trial}).Uncorrected(), want)
	}

	expect.Same(t, "no fleet", new(Answer).Uncorrected(), false)
}
