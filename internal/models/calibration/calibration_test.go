package calibration

import "testing"

func TestTermsOfAVersionCoverOlderOnes(t *testing.T) {
	for _, c := range []struct {
		term, engine string
		want         bool
	}{
		{"vllm", "vllm-0.8", true},
		{"vllm-0.12", "vllm-0.8", true},
		{"vllm-0.8", "vllm-0.12", false},
		{"vllm-0.12", "vllm", false},
		{"vllm-0.12", "sglang-0.4", false},
		{"trtllm-1.0", "trtllm-bench", false},
	} {
		term := Scope{Engine: c.term}
		if got := term.Covers(Scope{Engine: c.engine}); got != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestEveryMeasuredDeploymentHasRangesAroundItsPrediction(t *testing.T) {
	for _, d := range builtinRegion() {
		if missing := d.Unmeasured(); missing != "" {
			t.Errorf("%+v: unmeasured: %s", d, missing)
		}

		for _, figure := range []string{TPOT, TTFT} {
			r := d.Range(figure)
			containsPrediction := 0 < r.Low && r.Low <= 1 && 1 <= r.High
			hasWidth := r.High > 1.1*r.Low
			if !containsPrediction || !hasWidth {
				t.Errorf("%+v: %+v", d, r)
			}
		}
	}
}

func TestRangesWidenWhereLessWasMeasured(t *testing.T) {
	for _, figure := range []string{TPOT, TTFT} {
		narrower := Range{Low: 1, High: 1}
		for _, s := range []Scope{
			{Vendor: NVIDIA, Generation: "hopper", GPU: "h100-sxm"},
			{Vendor: NVIDIA, Generation: "hopper", GPU: "new"},
			{Generation: "tpu", GPU: "new"},
		} {
			s.Engine = "vllm"
			s.Kind = Dense
			s.Layout = Tensor

			r := Deployment{Scope: s, GPUs: 1}.Range(figure)

			if r.Low >= narrower.Low || r.High <= narrower.High {
				t.Errorf("%+v is no wider than %+v", r, narrower)
			}
			narrower = r
		}
	}
}

func TestSGLangHasTheTermsOfVLLMWhereRunsAreFew(t *testing.T) {
	terms := []Term{
		{Scope: Scope{Engine: "vllm"}, Factor: 2},
		{Scope: Scope{Engine: "sglang"}, Factor: 3},
	}

	if own := (Scope{Engine: "sglang", Generation: "ada"}); own.Pooled("launches") != own {
		t.Error("the launches of prompts are pooled")
	}

	if got := Factor(terms, "", Scope{Engine: "sglang", Generation: "ada", Kind: MoE}); got != 3 {
		t.Errorf("a mixture of experts: %v, want SGLang's own 3", got)
	}

	for generation, want := range map[string]float64{
		"ampere":             2,
		"ada":                2,
		"blackwell-consumer": 2,
		"hopper":             3,
		"blackwell":          3,
	} {
		if got := Factor(terms, "", Scope{Engine: "sglang", Generation: generation}); got != want {
			t.Errorf("%s: %v, want %v", generation, got, want)
		}
	}
}

func TestOnlyMoEModelsGetWiderRangesForNewerAttention(t *testing.T) {
	scope := Scope{Vendor: NVIDIA, Generation: "hopper", GPU: "h200-sxm", Engine: "vllm", Layout: Tensor}
	for _, kind := range []string{Dense, MoE} {
		scope.Kind = kind
		reference := Deployment{Scope: scope, GPUs: 1}
		if kind == MoE {
			reference.GPU = "an unmeasured GPU"
		}

		for _, attention := range []Traits{Linear, Sparse, Compressed} {
			for _, figure := range []string{TPOT, TTFT} {
				got := Deployment{Scope: scope, GPUs: 1, Traits: attention}.Range(figure)
				want := reference.Range(figure)
				if got.Low != want.Low || got.High != want.High {
					t.Errorf("%s with %s attention: got %+v, want %+v", kind, attention, got, want)
				}
			}
		}
	}
}
