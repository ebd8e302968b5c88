package regression

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// measuredLog loads a pass log from a real server.
func measuredLog(t testing.TB) []Logged {
	t.Helper()
	f, err := os.Open("testdata/cpu-passes.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	log, err := ReadPassLog(f.Name(), f)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// Ordinary least squares on these features has a reported in-sample error of 5.0 % (median 4.0 %).
// This fit should match that, and do nearly as well on held-out blocks.
func TestAMeasuredLogIsPredictedOutOfSample(t *testing.T) {
	card, err := PassLog(measuredLog(t), SumsBase)
	if err != nil {
		t.Fatal(err)
	}

	inSample, heldOut := card.InSample, card.HeldOut.All
	if inSample.MAPE > 5.2 || math.Abs(card.Total-1) > 0.01 {
		t.Errorf("in sample %+v, total %v", inSample, card.Total)
	}
	if heldOut.MAPE > 6.5 || heldOut.Count < 500 {
		t.Errorf("held out %+v", heldOut)
	}
	if card.HeldOut.Mixed.Count == 0 || card.HeldOut.Decode.Count == 0 {
		t.Errorf("kinds: %+v", card.HeldOut)
	}
	for j, w := range card.Weights {
		if w < 0 {
			t.Errorf("%s weighs %v", card.Parts[j], w)
		}
	}
}

// The fit recovers the weights of synthetic passes despite noise and stalls.
func TestWeightsAreRecovered(t *testing.T) {
	want := []float64{2, 0.02, 1e-6, 0.05, 2e-5}
	random := rand.New(rand.NewPCG(1, 2))
	var log []Logged
	nowMs := 0.0
	for i := range 3000 {
		p := latency.Pass{DecodeSeqs: 1 + random.Int64N(100)}
		p.DecodeNew = p.DecodeSeqs
		p.DecodeContext = p.DecodeSeqs * (100 + random.Int64N(4000))
		if i%3 == 0 {
			p.AddPrefill(1+random.Int64N(2000), random.Int64N(4000))
		}

		s := Sample{Parts: SumsOf(&p)}
		ms := s.Predict(want) * (1 + 0.02*random.NormFloat64())
		if i%100 == 50 {
			ms *= 30 // a stall
		}
		log = append(log, Logged{Pass: p, StartMs: nowMs, EndMs: nowMs + ms})
		nowMs += ms
	}

	card, err := PassLog(log, SumsBase)
	if err != nil {
		t.Fatal(err)
	}

	for j, w := range card.Weights {
		if math.Abs(w/want[j]-1) > 0.1 {
			t.Errorf("%s: %v, want %v", card.Parts[j], w, want[j])
		}
	}
	if card.Dropped.Stalled < 20 || card.Dropped.WarmUp != numWarmUpPasses {
		t.Errorf("dropped %+v", card.Dropped)
	}
}

// No step within the bounds reduces the loss of the solution.
func TestNoStepInsideTheBoundsIsBetter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(t, "parts")
		prior := Prior{Strength: 0.05}
		for range n {
			prior.Weights = append(prior.Weights, rapid.Float64Range(0, 2).Draw(t, "prior"))
			prior.Low = append(prior.Low, rapid.Float64Range(0, 0.5).Draw(t, "low"))
			prior.High = append(prior.High, rapid.Float64Range(0.5, 3).Draw(t, "high"))
		}

		var samples []Sample
		trust := make([]float64, 12)
		for i := range trust {
			s := Sample{Value: rapid.Float64Range(1, 100).Draw(t, "value")}
			for range n {
				s.Parts = append(s.Parts, rapid.Float64Range(0, 100).Draw(t, "part"))
			}
			samples = append(samples, s)
			trust[i] = 1
		}

		normal, right := normalEquations(samples, measuredValues(samples), trust, prior)
		weights := solveBounded(normal, right, prior.Low, prior.High)

		loss := func(v []float64) float64 {
			sum := 0.0
			for j := range v {
				sum -= right[j] * v[j]
				for k := range v {
					sum += normal[j][k] * v[j] * v[k] / 2
				}
			}
			return sum
		}

		best := loss(weights)
		for j := range weights {
			for _, h := range []float64{-1e-4, 1e-4} {
				v := append([]float64(nil), weights...)
				stepped := v[j] + h
				v[j] = max(prior.Low[j], min(prior.High[j], stepped))
				if loss(v) < best-1e-9*(1+math.Abs(best)) {
					t.Fatalf("weight %d of %v: %v is better than %v", j, weights, loss(v), best)
				}
			}
		}
	})
}

func TestFoldsAreContiguous(t *testing.T) {
	folds := Blocks(103, 5)

	for i := 1; i < len(folds); i++ {
		if d := folds[i] - folds[i-1]; d != 0 && d != 1 {
			t.Fatalf("fold %d after %d", folds[i], folds[i-1])
		}
	}
	if folds[0] != 0 || folds[102] != 4 {
		t.Errorf("from %d to %d", folds[0], folds[102])
	}
}

func TestCardsRoundTrip(t *testing.T) {
	card, err := PassLog(measuredLog(t), SumsBase)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(card)
	if err != nil {
		t.Fatal(err)
	}

	again, err := ReadCard("card.json", text)
	expect.NoError(t, err)
	expect.Equal(t, "the first weight", again.Weights[0], card.Weights[0])
	expect.Equal(t, "domain", again.Domain, card.Domain)
	expect.Equal(t, "revision", again.Revision, RooflineRevision)

	for _, bad := range []string{`{}`, `{"schema":"reprise.latency","version":1}`, `{"schema":"reprise.latency","version":1,"parts":["a"],"weights":[-1]}`, `[`} {
		_, err := ReadCard("bad.json", []byte(bad))
		if err == nil || !strings.HasPrefix(err.Error(), "bad.json:") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestOnlyKnownVersionsAndRevisionsAreRead(t *testing.T) {
	for fields, refusal := range map[string]string{
		`"version":1`:                        "",
		`"version":2,"roofline_revision":1`:  "",
		`"version":0`:                        "version 0",
		`"version":3`:                        "version 3",
		`"version":2,"roofline_revision":5`:  "roofline_revision must be from 0 to 4, but is 5",
		`"version":2,"roofline_revision":-1`: "roofline_revision must be from 0 to 4, but is -1",
	} {
		_, err := ReadCard("a.json", []byte(`{"schema":"reprise.latency","parts":["a"],"weights":[1],`+fields+`}`))
		expect.Says(t, fields, err, refusal)
	}
}

// Decodes matches repeated calls to Cost.
func TestSumsPriceStretches(t *testing.T) {
	m := &Sums{Weights: []float64{1, 0.1, 0.001, 0.2, 0.003}}
	p := latency.Pass{DecodeSeqs: 3, DecodeNew: 3, DecodeContext: 50}
	dst := make([]float64, 5)

	if err := m.Decodes(&p, dst); err != nil {
		t.Fatal(err)
	}

	for i, got := range dst {
		if d, err := m.Cost(&p); err != nil || d.DecodeMs != got {
			t.Errorf("pass %d: %v, want %+v, %v", i, got, d, err)
		}
		p.Advance(1)
	}

	d, err := m.Cost(&latency.Pass{})
	if err != nil || d != (latency.Duration{}) {
		t.Errorf("an empty pass costs %+v, %v", d, err)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	for _, bad := range []string{
		`{"t_start_ns":5,"t_end_ns":4}`, `{"t_end_ns":4}`, `{"t_start_ns":1,"t_end_ns":4,"decode_reqs":2,"decode_ctx_sum":1}`,
		`{"t_start_ns":1,"t_end_ns":4,"prefill":[[0,1]]}`, `nonsense`,
	} {
		text := `{"t_start_ns":1,"t_end_ns":4,"decode_reqs":1,"decode_ctx_sum":9}` + "\n" + bad
		_, err := ReadPassLog("log.jsonl", strings.NewReader(text))
		if err == nil || !strings.HasPrefix(err.Error(), "log.jsonl:2: ") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func FuzzReadPassLog(f *testing.F) {
	f.Add([]byte(`{"t_start_ns":1,"t_end_ns":4,"prefill":[[3,4]],"decode_reqs":1,"decode_ctx_sum":9}`))

	f.Fuzz(func(t *testing.T, text []byte) {
		log, err := ReadPassLog("fuzz", bytes.NewReader(text))
		if err != nil {
			return
		}

		for i := range log {
			if p := &log[i].Pass; p.PrefillPairs < 0 || log[i].Ms() < 0 {
				t.Fatalf("%+v", log[i])
			}
		}
		_, _ = PassLog(log, SumsBase)
	})
}
