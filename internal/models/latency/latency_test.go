package latency

import (
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// prefillPass returns a pass of batch prompts of equal length without cached tokens.
func prefillPass(batch, tokens int64) *Pass {
	var p Pass
	for range batch {
		p.AddPrefill(tokens, 0)
	}
	return &p
}

// decodePass returns a decode pass over context tokens of a pool.
func decodePass(context, pool int64) *Pass {
	return &Pass{DecodeSeqs: 1, DecodeNew: 1, DecodeContext: context, PoolTokens: pool}
}

func mustPolynomialModel(t testing.TB, speedup float64) Model {
	s := Defaults()
	s.Speedup = speedup
	return mustNew(t, s)
}

// These are test vectors of AISimulate 0.13.
func TestPolynomialMatchesTheReference(t *testing.T) {
	for _, c := range []struct {
		pass    *Pass
		speedup float64
		want    Duration
	}{
		{&Pass{PrefillSeqs: 1, PrefillBefore: 128}, 1, Duration{}},
		{decodePass(2048, 1024), 1, Duration{DecodeMs: 34.01}},
		{decodePass(1024, 1024), 1, Duration{DecodeMs: 34.01}},
		{decodePass(1, 0), 1, Duration{DecodeMs: 34.01}},
		{prefillPass(1, 1), 1, Duration{PrefillMs: 16.516604}},
		{prefillPass(1, 4), 1, Duration{PrefillMs: 16.56216}},
		{prefillPass(1, 4), 2, Duration{PrefillMs: 8.28108}},
		{prefillPass(1, 4), 3, Duration{PrefillMs: 5.52072}},
		{prefillPass(1, 8), 1, Duration{PrefillMs: 16.622913999999998}},
		{prefillPass(1, 8), 2, Duration{PrefillMs: 8.311456999999999}},
		{prefillPass(1, 8), 3, Duration{PrefillMs: 5.540971}},
		{prefillPass(1, 100), 1, Duration{PrefillMs: 18.023974000000003}},
		{prefillPass(1, 100), 2, Duration{PrefillMs: 9.011987000000001}},
		{prefillPass(1, 512), 1, Duration{PrefillMs: 24.385704}},
		{prefillPass(1, 1024), 1, Duration{PrefillMs: 32.490711999999995}},
		{prefillPass(4, 256), 1, Duration{PrefillMs: 32.490711999999995}},
		{prefillPass(1, 4096), 1, Duration{PrefillMs: 85.75598}},
		{prefillPass(1, 8192), 1, Duration{PrefillMs: 169.136918}},
		{prefillPass(1, 16384), 1, Duration{PrefillMs: 378.277933}},
		{prefillPass(1, 32768), 1, Duration{PrefillMs: 966.076509}},
		{prefillPass(2, 6), 1, Duration{PrefillMs: 16.683681999999997}},
		{prefillPass(2, 6), 2, Duration{PrefillMs: 8.341840999999999}},
		{decodePass(0, 1024), 1, Duration{DecodeMs: 5.74}},
		{decodePass(512, 1024), 1, Duration{DecodeMs: 26.31}},
		{decodePass(1024, 1024), 1, Duration{DecodeMs: 34.01}},
		{decodePass(1, 1<<20), 1, Duration{DecodeMs: 5.7400519999999995}},
		{decodePass(100, 1<<20), 1, Duration{DecodeMs: 5.745151000000001}},
		{decodePass(4096, 1<<20), 1, Duration{DecodeMs: 5.950584}},
		{decodePass(262144, 1<<20), 1, Duration{DecodeMs: 17.63375}},
		{decodePass(524288, 1<<20), 1, Duration{DecodeMs: 26.31}},
		{decodePass(18, 24), 1, Duration{DecodeMs: 31.768749999999997}},
		{decodePass(13, 24), 1, Duration{DecodeMs: 27.443229}},
		{decodePass(18, 24), 2, Duration{DecodeMs: 15.884374999999999}},
		{decodePass(13, 24), 2, Duration{DecodeMs: 13.721614}},
		{&Pass{PrefillSeqs: 2, PrefillNew: 12}, 1, Duration{PrefillMs: 16.683681999999997}},
	} {
		got, err := mustPolynomialModel(t, c.speedup).Cost(c.pass)
		if err != nil || got != c.want {
			t.Errorf("%+v, speedup %v: %+v, %v, want %+v", c.pass, c.speedup, got, err, c.want)
		}
	}
}

// These test vectors of AISimulate 0.13 are prices before any rounding.
func TestRawPolynomialIsEvaluatedInTheReferencesOrder(t *testing.T) {
	for _, c := range []struct {
		pass *Pass
		want Duration
	}{
		{prefillPass(1, 1), Duration{PrefillMs: 16.5166038609989}},
		{prefillPass(1, 4), Duration{PrefillMs: 16.5621604959824}},
		{prefillPass(1, 8), Duration{PrefillMs: 16.6229144639296}},
		{prefillPass(1, 100), Duration{PrefillMs: 18.023973988999998}},
		{prefillPass(1, 1024), Duration{PrefillMs: 32.4907119025664}},
		{decodePass(1, 2), Duration{DecodeMs: 26.310000000000002}}, // 26.31 in decimals
	} {
		if got, err := (Polynomial{}).Cost(c.pass); err != nil || got != c.want {
			t.Errorf("%+v: %+v, %v, want %+v", c.pass, got, err, c.want)
		}
	}
}

// These are test vectors of AISimulate 0.13.
func TestFixedChargesOnlyForActivePhases(t *testing.T) {
	m := mustFixedModel(t, 7, 3)
	for _, c := range []struct {
		pass Pass
		want Duration
	}{
		{Pass{}, Duration{}},
		{Pass{PrefillSeqs: 2, PrefillBefore: 256}, Duration{}},
		{Pass{PrefillSeqs: 2, PrefillNew: 256}, Duration{PrefillMs: 7}},
		{Pass{DecodeSeqs: 2, DecodeNew: 2, DecodeContext: 9}, Duration{DecodeMs: 3}},
		{
			Pass{PrefillSeqs: 1, PrefillNew: 9, DecodeSeqs: 2, DecodeNew: 2, DecodeContext: 9},
			Duration{PrefillMs: 7, DecodeMs: 3},
		},
	} {
		if got, err := m.Cost(&c.pass); err != nil || got != c.want {
			t.Errorf("%+v: %+v, %v, want %+v", c.pass, got, err, c.want)
		}
	}
}

func mustFixedModel(t testing.TB, prefillMs, decodeMs float64) Model {
	s := Defaults()
	s.Model = "fixed"
	s.PrefillMs, s.DecodeMs = &prefillMs, &decodeMs
	return mustNew(t, s)
}

// Both means are rounded down before subtracting. Chunks that end at 7 and 2 and start at 1 and 0
// give 4 − 0, not 3.5 or 4.5.
func TestMeansAreRoundedDownOneByOne(t *testing.T) {
	var p Pass
	p.AddPrefill(6, 1)
	p.AddPrefill(2, 0)

	want, _ := mustPolynomialModel(t, 1).Cost(prefillPass(2, 4))
	if got, err := mustPolynomialModel(t, 1).Cost(&p); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}

func TestDecodeSpeedupCountsOnTopOfSpeedup(t *testing.T) {
	s := Defaults()
	s.Speedup, s.DecodeSpeedup = 2, 1.5
	p := prefillPass(1, 8)
	p.DecodeSeqs = 1
	p.DecodeContext = 18
	p.PoolTokens = 24

	raw, _ := Polynomial{}.Cost(p)
	want := Duration{PrefillMs: referenceRound(raw.PrefillMs, 2), DecodeMs: referenceRound(raw.DecodeMs, 3)}
	if got, err := mustNew(t, s).Cost(p); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}

// launchedModel predicts a pass whose GPU waits for its launch.
type launchedModel struct{ Fixed }

func (launchedModel) Cost(*Pass) (Duration, error) {
	return Duration{PrefillMs: 100, LaunchMs: 90, WaitMs: 60}, nil
}

func TestALaunchSpeedsUpWithItsPrefill(t *testing.T) {
	m, err := Scale(launchedModel{}, 2, 3)
	if err != nil {
		t.Fatal(err)
	}

	want := Duration{PrefillMs: 50, LaunchMs: 45, WaitMs: 30}
	if got, err := m.Cost(prefillPass(1, 8)); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}

// Decodes is bit-identical to repeated calls to Cost, for every model, pool and speed-up.
func TestDecodesEqualCost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := Defaults()
		s.Model = rapid.SampledFrom(Names()).Draw(t, "model")
		if s.Model == "fixed" {
			s.PrefillMs = new(rapid.Float64Range(0, 1e6).Draw(t, "prefill"))
			s.DecodeMs = new(rapid.Float64Range(0, 1e13).Draw(t, "decode"))
		}
		ratio := rapid.OneOf(rapid.Just(0.0), rapid.Just(1.0), rapid.Float64Range(1e-3, 100))
		s.Speedup = ratio.Draw(t, "speedup")
		s.DecodeSpeedup = ratio.Draw(t, "decode speedup")
		m, err := NewFor(s, Deployment{})
		if err != nil {
			t.Fatal(err)
		}

		p := Pass{DecodeSeqs: rapid.Int64Range(0, 300).Draw(t, "seqs")}
		p.DecodeNew = p.DecodeSeqs
		p.DecodeContext = rapid.Int64Range(p.DecodeSeqs, 1<<21).Draw(t, "context")
		p.PoolTokens = rapid.OneOf(
			rapid.Just(int64(0)),
			rapid.Just(int64(1<<20)),
			rapid.Int64Range(1, 1<<21),
		).Draw(t, "pool")

		dst := make([]float64, rapid.IntRange(0, 40).Draw(t, "passes"))
		if err := m.Decodes(&p, dst); err != nil {
			t.Fatal(err)
		}

		for i, got := range dst {
			want, err := m.Cost(&p)
			if err != nil || got != want.DecodeMs || want.PrefillMs != 0 {
				t.Fatalf("pass %d: %v, Cost says %+v, %v", i, got, want, err)
			}
			p.DecodeContext += p.DecodeNew
		}
	})
}

func TestPricesDoNotAllocate(t *testing.T) {
	m := mustPolynomialModel(t, 3)
	dst := make([]float64, 16)
	p := prefillPass(2, 9)
	p.DecodeSeqs, p.DecodeNew = 4, 4
	p.DecodeContext = 100
	p.PoolTokens = 1000

	n := testing.AllocsPerRun(10, func() {
		if m.Decodes(p, dst) != nil {
			t.Fatal("no price")
		}
		if _, err := m.Cost(p); err != nil {
			t.Fatal(err)
		}
	})

	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// fakeModel is a model that returns preset prices.
type fakeModel struct{ prefillMs, decodeMs float64 }

func (fakeModel) Name() string  { return "raw" }
func (fakeModel) Needs() Detail { return Rows }
func (r fakeModel) Cost(*Pass) (Duration, error) {
	return Duration{PrefillMs: r.prefillMs, DecodeMs: r.decodeMs}, nil
}
func (r fakeModel) Decodes(_ *Pass, dst []float64) error {
	for i := range dst {
		dst[i] = r.decodeMs
	}
	return nil
}
func (fakeModel) Predicts() string { return "a GPU" }

// The cases are test vectors of AISimulate 0.13, and Scale's rules for invalid prices.
func TestInvalidPricesAreRejected(t *testing.T) {
	inf, nan := math.Inf(1), math.NaN()
	for _, c := range []struct {
		raw fakeModel
		ok  bool
	}{
		{fakeModel{-1, 0}, true},
		{fakeModel{0, 0}, true},
		{fakeModel{1e21, 1e21}, true},
		{fakeModel{nan, 0}, false},
		{fakeModel{inf, 0}, false},
		{fakeModel{-inf, 0}, false},
		{fakeModel{1e23, 0}, false},
		{fakeModel{0, nan}, false},
		{fakeModel{0, inf}, false},
		{fakeModel{0, -1}, false},
		{fakeModel{0, 1e23}, false},
	} {
		m, err := Scale(c.raw, 1, 1)
		if err != nil {
			t.Fatal(err)
		}

		d, err := m.Cost(&Pass{})
		if (err == nil) != c.ok || (err == nil && (d.PrefillMs < 0 || d.DecodeMs < 0)) {
			t.Errorf("%+v: %+v, %v", c.raw, d, err)
		}

		err = m.Decodes(&Pass{DecodeNew: 2, DecodeContext: 5}, make([]float64, 1))
		if wantOK := c.ok || c.raw.decodeMs == 0; (err == nil) != wantOK {
			t.Errorf("%+v: Decodes says %v", c.raw, err)
		} else if err != nil && !strings.Contains(err.Error(), "raw (speedup 1) cannot time the decode of the forward pass") {
			t.Errorf("%v does not name the model and the pass", err)
		}
	}

	for _, ratio := range []float64{nan, inf, -1} {
		if _, err := Scale(fakeModel{}, ratio, 1); err == nil {
			t.Errorf("speed-up %v was accepted", ratio)
		}
		if _, err := Scale(fakeModel{}, 1, ratio); err == nil {
			t.Errorf("decode speed-up %v was accepted", ratio)
		}
	}
}

func TestEveryModelDescribesItself(t *testing.T) {
	s := Defaults()
	s.Speedup, s.DecodeSpeedup = 2, 1.5
	scaledRaw, err := Scale(fakeModel{}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		m              Model
		name, predicts string
		needs          Detail
	}{
		{mustPolynomialModel(t, 1), "polynomial (speedup 1)", "", Sums},
		{mustNew(t, s), "polynomial (speedup 2, decode speedup 1.5)", "", Sums},
		{mustFixedModel(t, 7, 0.5), "fixed prefill 7 ms, decode 0.5 ms (speedup 1)", "", Sums},
		{scaledRaw, "raw (speedup 1)", "a GPU", Rows},
	} {
		expect.Equal(t, "name", c.m.Name(), c.name)
		expect.Equal(t, c.name+" predicts", Predicts(c.m), c.predicts)
		expect.Equal(t, c.name+" needs", c.m.Needs(), c.needs)
	}

	for _, name := range Names() {
		if About(name) == "" {
			t.Errorf("model %s has no description", name)
		}
	}
}

// The largest allowed price at the smallest allowed speed-up does not overflow a duration.
func TestExtremeSettingsDoNotOverflow(t *testing.T) {
	longest := maxTime
	s := Defaults()
	s.Model = "fixed"
	s.PrefillMs, s.DecodeMs = &longest, &longest
	s.Speedup = minSpeedup
	p := prefillPass(1, 4)
	p.DecodeSeqs, p.DecodeNew = 1, 1
	p.DecodeContext = 5

	d, err := mustNew(t, s).Cost(p)

	if err != nil || d.PrefillMs != 1e21 || d.DecodeMs != 1e21 {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestErrorsNameTheInvalidSetting(t *testing.T) {
	one, bad := 1.0, math.Inf(1)
	for _, c := range []struct {
		change func(*Settings)
		want   string // "" for good settings
	}{
		{func(*Settings) {}, ""},
		{func(s *Settings) { s.Speedup, s.DecodeSpeedup = 0, 0 }, ""},
		{func(s *Settings) {
			s.Model = "fixed"
			s.PrefillMs, s.DecodeMs = &one, &one
		}, ""},
		{func(s *Settings) { s.Model = "cubic" }, "model: unknown latency model \"cubic\".\n  Use fixed or polynomial.\n  To name a language model, use model_name instead."},
		{func(s *Settings) { s.Speedup = -1 }, "speedup must be " + wantSpeedup + ", but is -1."},
		{func(s *Settings) { s.DecodeSpeedup = math.NaN() }, "decode_speedup must be " + wantSpeedup + ", but is NaN."},
		{func(s *Settings) { s.HostUs = bad }, "host_us must be " + wantTime + ", but is +Inf."},
		{func(s *Settings) { s.RequestUs = new(-1.0) }, "request_us must be " + wantTime + ", but is -1."},
		{func(s *Settings) { s.Speedup = 1e-320 }, "speedup must be " + wantSpeedup + ", but is 1e-320."},
		{func(s *Settings) { s.Speedup, s.DecodeSpeedup = 1e-5, 1e-5 }, "the product of decode_speedup and speedup must be " + wantSpeedup + ", but is 1e-10."},
		{func(s *Settings) { s.DecodeMs = &one }, "decode_ms does not apply to the latency model polynomial.\n  Remove the setting, or set model to fixed."},
		{func(s *Settings) { s.Model, s.DecodeMs = "fixed", &one }, "the latency model fixed needs prefill_ms.\n  Add a time in ms, such as prefill_ms=10."},
		{func(s *Settings) {
			s.Model = "fixed"
			s.PrefillMs, s.DecodeMs = &one, &bad
		}, "decode_ms must be " + wantTime + ", but is +Inf."},
		{func(s *Settings) {
			s.Speedup, s.HostUs = -1, -2
		}, "speedup must be " + wantSpeedup + ", but is -1.\nhost_us must be " + wantTime + ", but is -2."},
	} {
		s := Defaults()
		c.change(&s)

		got := ""
		if err := s.Validate(); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}

		m, err := NewFor(s, Deployment{})
		if (err == nil) != (c.want == "") || (m == nil) != (err != nil) {
			t.Errorf("New: %v, %v, Validate: %q", m, err, c.want)
		}
	}
}
