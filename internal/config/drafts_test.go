package config

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// draftSources describes a model on an H200. The settings in set lack the prefix of the section.
func draftSources(model, set string) Sources {
	sources := Sources{Set: []string{"latency.gpu=h200-sxm", "latency.model_name=" + model}, Traceless: true}
	for setting := range strings.FieldsSeq(set) {
		sources.Set = append(sources.Set, tunable.Drafts+"."+setting)
	}
	return sources
}

const syntheticDrafts = `vllm serve --speculative-config '{"method": "mtp", "num_speculative_tokens": 3,
	"rejection_sample_method": "synthetic", "synthetic_acceptance_length": 1.5}'`

func TestTheMethodIsTheServersOrElseMTP(t *testing.T) {
	for _, c := range []struct{ model, command, want string }{
		{model: "qwen3.6-27b", want: "mtp"},
		{model: "gemma-4-31b", want: "mtp"},
		{model: "qwen3.6-27b", command: `vllm serve -sc '{"method": "ngram", "num_speculative_tokens": 5}'`, want: "ngram"},
		{model: "gemma-4-31b", command: "sglang serve", want: "mtp"},
		{model: "llama-3.1-8b", want: "needs a method*not known to have MTP layers"},
	} {
		sources := draftSources(c.model, "num_speculative_tokens=2")
		sources.ServerCommand = c.command

		cfg, err := Load(sources)

		if err != nil {
			expect.Says(t, c, err, c.want)
			continue
		}
		expect.Equal(t, c, cfg.Engine.Speculative.Method, c.want)
		expect.Equal(t, c, cfg.Engine.Speculative.NumTokens, 2)
	}
}

func TestALengthIsStoredWithItsDraftsAndWithoutTheServersRates(t *testing.T) {
	sources := draftSources("qwen3.6-27b", "acceptance_length=2.5")
	sources.ServerCommand = syntheticDrafts
	base := baseFrom(t, sources)

	stored := filepath.Join(t.TempDir(), "config.yaml")
	expect.NoError(t, os.WriteFile(stored, base.YAML("."), 0o666))
	again := baseFrom(t, Sources{File: stored, Set: []string{tunable.DraftTokens + "=5"}})

	for _, b := range []*Base{base, again} {
		s := lastPool(t, b).Engine.Speculative
		expect.Equal(t, "length", *s.AcceptanceLength, "2.5@3")
		expect.Equal(t, "rates", s.Acceptance.Rates, nil)
	}
}

func TestALengthOverridesTheRatesOfALog(t *testing.T) {
	log := startLog{
		model:     "Qwen/Qwen3-8B",
		version:   "0.36.0",
		arguments: "'speculative_config': {'method': 'eagle', 'num_speculative_tokens': 2}, ",
		more:      "SpecDecoding metrics: Accepted: 120 tokens, Drafted: 200 tokens, Per-position acceptance rate: 0.800, 0.400, Avg Draft acceptance rate: 60.0%",
	}
	for _, b := range log.asDeploymentAndReport(t, tunable.AcceptanceLength+"=1.5@2") {
		varied, err := b.With(keys.Assign("a sweep", tunable.DraftTokens, "4").As(keys.Varied))
		expect.NoError(t, err)

		expect.Equal(t, "rates", lastPool(t, b).Engine.Speculative.Acceptance.Rates, nil)
		expect.Equal(t, "rates with 4 drafts", lastPool(t, varied).Engine.Speculative.Acceptance.Rates, nil)
	}
}

func TestALengthWithoutDraftsTakesThoseOfTheDecodePool(t *testing.T) {
	sources := draftSources("qwen3.6-27b", "acceptance_length=2.5 num_speculative_tokens=1")
	sources.Set = append(sources.Set, "cluster.prefill.num_instances=1", "cluster.decode."+tunable.DraftTokens+"=3")

	expect.Equal(t, "length", *lastPool(t, baseFrom(t, sources)).Engine.Speculative.AcceptanceLength, "2.5@3")
}

func TestALengthWithoutDraftsIsRefusedIfTheirNumberVaries(t *testing.T) {
	for _, set := range []string{"acceptance_length=2.5", "acceptance_length=2.5 num_speculative_tokens=3"} {
		for _, kind := range []keys.Kind{keys.Varied, keys.Searched} {
			_, err := baseFrom(t, draftSources("qwen3.6-27b", set)).With(keys.Assign("an axis", tunable.DraftTokens, "4").As(kind))

			expect.Says(t, set, err, "does not say how many draft tokens")
		}
	}
}

func TestDoubtfulAcceptanceIsRefusedOrNamed(t *testing.T) {
	const three = "num_speculative_tokens=3 "
	for _, c := range []struct{ set, command, refusal, finding string }{
		{set: three + "acceptance_length=4"},
		{set: three + "acceptance_length=4.1", refusal: "at most 4 tokens"},
		{set: three + "acceptance_length=2 acceptance=0.8", refusal: "cannot be used with"},
		{set: three + "acceptance_length=2 acceptance=recorded", refusal: "cannot be used with"},
		{set: three + "acceptance=4", refusal: "looks like a mean acceptance length*4@3"},
		{set: three + "acceptance=80", refusal: "0.8"},
		{set: three + "acceptance=0.8", finding: "drafts 2 and 3 are never accepted*--acceptance-length"},
		{set: three + "acceptance=[0.8,0.8]", finding: "draft 3 is never accepted"},
		{set: three + "acceptance=[0.8,0.8,0.8]"},
		{command: syntheticDrafts},
		{set: "num_speculative_tokens=0 acceptance_length=9"},
		{set: "acceptance_length=3@3", finding: "speculative decoding is off"},
	} {
		sources := draftSources("qwen3.6-27b", c.set)
		sources.ServerCommand = c.command

		cfg, err := Load(sources)

		expect.Says(t, c, err, c.refusal)
		if err == nil {
			text := ""
			for _, finding := range cfg.draftFindings(cfg.pools()) {
				text += finding.Text
			}
			expect.Says(t, c, text, c.finding)
		}
	}
}

func TestAStudyMayTryFewerDraftsThanThereAreRates(t *testing.T) {
	rates := []float64{0.8, 0.6, 0.5}
	base := baseFrom(t, draftSources("qwen3.6-27b", "num_speculative_tokens=3 acceptance=[0.8,0.6,0.5]"))

	for numDrafts := 1; numDrafts <= 4; numDrafts++ {
		point, err := base.With(keys.Assign("a sweep", tunable.DraftTokens, strconv.Itoa(numDrafts)).As(keys.Varied))
		expect.NoError(t, err)
		stored := filepath.Join(t.TempDir(), "config.yaml")
		expect.NoError(t, os.WriteFile(stored, point.YAML("."), 0o666))

		for _, b := range []*Base{point, baseFrom(t, Sources{File: stored})} {
			expect.Equal(t, numDrafts, lastPool(t, b).Engine.Speculative.Acceptance.Rates, rates[:min(numDrafts, 3)])
		}
	}
}

const eagle3OnSGLang = "sglang serve --model-path Qwen/Qwen3-8B --speculative-algorithm EAGLE3 --speculative-draft-model-path org/d"

// SGLang's hook for drafts sets 48 to 128 requests, except for DeepSeek V4, which has 256. Without drafts, Reprise gives
// it 2,048 on a GPU, and vLLM has 1,024 on an H200.
func TestSGLangsLimitLastsOnlyAsLongAsItsDrafts(t *testing.T) {
	const gpu, noDrafts = "latency.gpu=h200-sxm ", tunable.DraftTokens + "=0"
	for _, c := range []struct {
		command, set string
		want         int
	}{
		{command: eagle3OnSGLang, set: gpu, want: 128},
		{command: eagle3OnSGLang, set: gpu + tunable.DraftTokens + "=5", want: 80},
		{command: eagle3OnSGLang, set: gpu + tunable.DraftTokens + "=15", want: 48},
		{command: eagle3OnSGLang + " --cuda-graph-max-bs 64", set: gpu, want: 64},
		{command: eagle3OnSGLang + " --cuda-graph-bs-decode 8 64", set: gpu, want: 64},
		{command: eagle3OnSGLang + " --cuda-graph-bs-decode 8 64 --disable-cuda-graph", set: gpu, want: 128},
		{command: eagle3OnSGLang, set: gpu + "engine.rules=sglang-1.0.1", want: 48},
		{command: eagle3OnSGLang, set: "latency.gpu=l40s", want: 48},
		{command: eagle3OnSGLang, want: 48},
		{command: eagle3OnSGLang, set: gpu + noDrafts, want: 2048},
		{command: eagle3OnSGLang, set: gpu + "engine.backend=vllm", want: 1024},
		{command: eagle3OnSGLang + " --max-running-requests 48", set: gpu + noDrafts, want: 48},
		{command: "sglang serve --model-path deepseek-ai/DeepSeek-V4-Flash --speculative-algorithm EAGLE", want: 256},
	} {
		cfg, err := Load(Sources{ServerCommand: c.command, Set: strings.Fields(c.set), Traceless: true})

		expect.NoError(t, err)
		expect.Equal(t, c, cfg.Engine.MaxNumSeqs, c.want)
	}
}

func TestAServersRatesAreCutToFewerDrafts(t *testing.T) {
	sources := draftSources("qwen3.6-27b", "num_speculative_tokens=1")
	sources.ServerCommand = syntheticDrafts

	cfg, err := Load(sources)

	expect.NoError(t, err)
	expect.Equal(t, "rates", cfg.Engine.Speculative.Acceptance.Rates, []float64{0.5}) // a length of 1.5
}

func TestEagleKeepsADrafterOfItsFamily(t *testing.T) {
	const gemma = "sglang serve --model-path google/gemma-4-26B-A4B-it --speculative-algorithm EAGLE"
	const vllm = "vllm serve Qwen/Qwen3-8B --spec-tokens 3 --spec-model org/d --spec-method "
	for _, c := range []struct{ command, given, want string }{
		{eagle3OnSGLang, "eagle", "eagle3"},
		{eagle3OnSGLang, "dflash", "dflash"},
		{vllm + "eagle3", "eagle", "eagle3"},
		{vllm + "eagle", "eagle3", "eagle3"},
		{vllm + "dflash", "eagle", "eagle"},
		{gemma + " --speculative-draft-model-path org/assistant", "eagle", "mtp"},
		{gemma, "eagle", "eagle"},
	} {
		cfg, err := Load(Sources{ServerCommand: c.command, Set: []string{tunable.DraftMethod + "=" + c.given}, Traceless: true})

		expect.NoError(t, err)
		expect.Equal(t, c, cfg.Engine.Speculative.Method, c.want)
	}
}

func TestTheAccountOfACommandInventsNoDrafter(t *testing.T) {
	for _, c := range []struct{ command, set, want string }{
		{command: eagle3OnSGLang, want: "EAGLE3 --speculative-draft-model-path org/d --speculative-num-steps 3"},
		{command: eagle3OnSGLang + "-$SIZE", want: "--speculative-draft-model-path org/d-${SIZE} "},
		{command: eagle3OnSGLang, set: "num_speculative_tokens=2", want: "sglang, engine.speculative.method=eagle3"},
	} {
		sources := draftSources("qwen3-8b", c.set)
		sources.ServerCommand = c.command

		cfg, err := Load(sources)

		expect.NoError(t, err)
		expect.Says(t, c, cfg.Derivations()[0], c.want)
	}
}

func TestTheAccountOfACorrectionNamesItsDraftModel(t *testing.T) {
	set := []string{"latency.model=fitted", "latency.path=" + correctionFor(t, eagle3OnSGLang)}

	cfg, err := Load(Sources{Set: set, Traceless: true})

	expect.NoError(t, err)
	expect.Says(t, "the account", cfg.Derivations()[0], "--speculative-draft-model-path org/d ")
}
