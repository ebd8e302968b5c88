package terms_test

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/terms"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/predict"
)

func TestEachPartOfAPassGetsItsTerm(t *testing.T) {
	s := latency.Defaults()
	s.Model = "roofline"
	s.GPU, s.ModelName = "h100-sxm", "llama-3.1-8b"
	setup, err := predict.Setup(s, latency.Deployment{Backend: "vllm", TensorParallel: 1, DataParallel: 1})
	if err != nil {
		t.Fatal(err)
	}
	m, err := terms.NewModel(setup, 2, terms.Terms{3, 5, 7})
	if err != nil {
		t.Fatal(err)
	}

	lightest, batch := latency.Pass{Sampled: 1}, latency.Pass{Sampled: 64}
	lightest.AddDecode(1)
	for range 64 {
		batch.AddDecode(3000)
	}
	mixed := batch
	mixed.AddPrefill(2000, 0)

	raw := func(p latency.Pass) float64 {
		d, _ := m.Model.Cost(&p)
		return d.Ms()
	}
	base := raw(lightest)

	// The factors 6, 10 and 14 are the three terms times 2.
	for p, want := range map[latency.Pass]float64{
		lightest: 6 * base,
		batch:    6*base + 10*(raw(batch)-base),
		mixed:    6*base + 14*(raw(mixed)-base),
	} {
		cost, _ := m.Cost(&p)
		step, _ := m.Step([]latency.Pass{p})
		priced, _ := latency.NewPricer(m).Step([]latency.Pass{p}, make([]latency.Duration, 1))

		if math.Abs(cost.Ms()/want-1) > 1e-12 || step != cost || priced != cost {
			t.Errorf("%+v: %v, %v and %v, want %v ms", p, cost, step, priced, want)
		}
	}

	stretch, cost := make([]float64, 1), 6*base+10*(raw(batch)-base)
	least := latency.NewPricer(m).Least([]latency.Pass{batch})
	if err := m.Decodes(&batch, stretch); err != nil || math.Abs(stretch[0]/cost-1) > 1e-12 || least.Ms() > cost {
		t.Errorf("a stretch of %v and at least %v, want %v ms: %v", stretch, least, cost, err)
	}
}
