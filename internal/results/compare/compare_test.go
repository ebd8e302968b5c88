package compare

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"
)

// Each case lists paths of the result's JSON, with substrings that their values must contain. "ttft"
// stands for the figure p90_ttft.
func TestMethodAndVerdictDependOnTheRuns(t *testing.T) {
	type want = map[string]string
	one := func(f runFixture) []runFixture { return []runFixture{f} }
	plain, slow := runFixture{}, runFixture{scale: 1.1}
	gate := func(limit float64) Options { return Options{Gates: []Gate{{"p90_ttft", limit}}} }
	infinite := Options{Failures: FailuresInfinite, Gates: gate(0.05).Gates}

	for name, c := range map[string]struct {
		base, new []runFixture
		options   Options
		want      want
	}{
		"itself": {
			one(plain),
			one(plain),
			gate(0),
			want{"ttft.[ratio,ratio_low,ratio_high,p,verdict]": `[1,1,1,1,"the same"]`, "regressions": "[]", "same_work": "true"},
		},
		"slower": {
			one(plain),
			one(slow),
			gate(0.05),
			want{"method": "stretches", "ttft.verdict": "slower", "regressions": "+10.0 %", "pairs.slower": "400"},
		},
		"slower within the limit": {one(plain), one(slow), gate(0.2), want{"regressions": "[]"}},
		"rounding noise": {
			one(plain),
			one(runFixture{scale: 1 + 1e-12}),
			gate(0),
			want{"ttft.[ratio,p,verdict]": `[1,1,"the same"]`},
		},
		"faster": {one(slow), one(plain), gate(0.05), want{"ttft.verdict": "faster", "regressions": "[]"}},
		"rows in another order": {
			one(plain),
			one(runFixture{reversed: true}),
			Options{},
			want{"pairs.equal": "400", "ttft.[ratio_low]": "[1]"},
		},
		"one request": {
			one(runFixture{requests: 1}),
			one(runFixture{requests: 1, scale: 2}),
			Options{},
			want{"no_verdict": "need 200", "ttft.[ratio,ratio_low,verdict]": "[2,null]"},
		},
		"gate without a verdict": {
			one(runFixture{requests: 1}),
			one(runFixture{requests: 1, scale: 2}),
			gate(0.05),
			want{"regressions": "+100.0 %"},
		},
		"gate on other traces": {
			one(plain),
			one(runFixture{digest: "b", scale: 1.1}),
			gate(0.05),
			want{"regressions": "+10.0 %"},
		},
		"gate on a missing figure": {
			one(plain),
			one(plain),
			Options{Gates: []Gate{{"attainment", 0}}},
			want{"unchecked_gates": "has no SLO"},
		},
		"long queues": {
			one(plain),
			one(runFixture{scale: 500}),
			Options{},
			want{"no_verdict": "change slowly", "ttft.[ratio_low,verdict]": "[null]"},
		},
		"other trace": {
			one(plain),
			one(runFixture{digest: "b"}),
			Options{},
			want{"method": "side_by_side", "work.0.what": "trace", "pairs": "null"},
		},
		"other priorities": {
			one(runFixture{asked: 11}),
			one(runFixture{asked: 11, digest: "b", scale: 1.1}),
			Options{},
			want{"ttft.verdict": "slower", "work.0.new": "priorities"},
		},
		"other lengths": {
			one(runFixture{asked: 11}),
			one(runFixture{asked: 12, digest: "b"}),
			Options{},
			want{"method": "side_by_side"},
		},
		"mean of a base with failures": {
			liveRepeats(5, runFixture{failed: 4}),
			liveRepeats(5, slow),
			Options{Gates: []Gate{{"mean_ttft", 0.05}}},
			want{"regressions": "[]", "unchecked_gates": "the base side lost"},
		},
		"none completed": {
			one(plain),
			one(runFixture{failed: 400}),
			Options{Failures: FailuresIgnore},
			want{"ttft.[new,ratio,verdict,reason]": `[null,null,"not measured","no request completed`, "parts": "null"},
		},
		"null in the summary": {one(plain), one(runFixture{without: "p90_ttft_ms"}), Options{}, want{"ttft.reason": "has no p90 time to first token"}},
		"failures":            {one(plain), one(runFixture{failed: 50}), infinite, want{"work": "failed: stalled", "ttft.failures_infinite.[new,ratio,verdict]": `["inf",null,"slower"]`, "regressions": "→ ∞"}},
		"few failures": {
			one(plain),
			one(runFixture{failed: 2, scale: 0.5}),
			Options{},
			want{"ttft.[verdict,reason]": `["no verdict","new did less`, "findings.0.code": "less_work"},
		},
		"failures repaired": {
			one(runFixture{failed: 50}),
			one(plain),
			gate(0),
			want{"ttft.[base,verdict]": `["inf","faster"]`, "regressions": "[]"},
		},
		"failures on both sides": {
			one(runFixture{failed: 50}),
			one(runFixture{failed: 50, scale: 1.1}),
			gate(0.05),
			want{"ttft.verdict": "slower", "regressions": "+10.0 %"},
		},
		"slower than a side with a failure": {
			one(runFixture{failed: 1}),
			one(slow),
			gate(0.05),
			want{"ttft.verdict": "no verdict", "regressions": "is slower"},
		},

		"five apart": {
			liveRepeats(5, plain),
			liveRepeats(5, slow),
			Options{},
			want{"method": "repeats", "ttft.verdict": "slower", "ttft.adjusted_p": "0.0238", "warnings": "[]"},
		},
		"five mixed": {
			liveRepeats(5, plain),
			liveRepeats(5, runFixture{scale: 1.002}),
			Options{},
			want{"ttft.[verdict,runs_needed]": `["no difference shown",5]`},
		},
		"four for three figures": {
			liveRepeats(4, plain),
			liveRepeats(4, slow),
			Options{},
			want{"no_verdict": "too few for 3 primary", "ttft.[verdict]": "[]"},
		},
		"four for one figure": {
			liveRepeats(4, plain),
			liveRepeats(4, slow),
			Options{Primary: []string{"p90_ttft"}},
			want{"ttft.verdict": "slower"},
		},
		"three": {
			liveRepeats(3, plain),
			liveRepeats(3, slow),
			Options{},
			want{"ttft.[p,verdict]": "[0.1]", "ttft.ratio_low": "1.08"},
		},
		"one live run": {
			liveRepeats(5, plain),
			liveRepeats(1, slow),
			Options{},
			want{"method": "single", "ttft.[ratio_low,p,verdict]": "[null,null]"},
		},
		"one run with failures": {liveRepeats(5, plain), append(liveRepeats(4, plain), liveRepeats(1, runFixture{failed: 9})...), infinite, want{"regressions": "1.8 of 20 calls"}},
		"four for a gate": {
			liveRepeats(4, plain),
			liveRepeats(4, slow),
			gate(0.05),
			want{"regressions": "+10.0 %", "figures.#(primary==true)#.key": `["p90_ttft"]`},
		},
		"three for a gate": {
			liveRepeats(3, plain),
			liveRepeats(3, slow),
			gate(0.05),
			want{"unchecked_gates": "too few", "regressions": "[]"},
		},
		"one after the other": {
			liveRepeats(5, plain),
			liveRepeats(5, runFixture{minute: 9}),
			Options{},
			want{"warnings": "All base runs started before"},
		},
		"two groups": {
			liveRepeats(8, plain),
			slices.Concat(liveRepeats(4, plain), liveRepeats(4, slow)),
			Options{},
			want{"warnings": "new runs fall into two groups of 4 and 4"},
		},
		"simulated against live": {
			one(runFixture{requests: 20}),
			liveRepeats(5, slow),
			Options{},
			want{"method": "crossed", "ttft.[p,verdict]": "[null]", "ttft.ratio_low": "1.10"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := compareFixtures(t, c.base, c.new, c.options)
			if err != nil {
				t.Fatal(err)
			}

			text, err := json.Marshal(r)
			if err != nil {
				t.Fatal(err)
			}
			for path, want := range c.want {
				if got := gjson.GetBytes(text, strings.Replace(path, "ttft.", `figures.#(key=="p90_ttft").`, 1)).Raw; !strings.Contains(got, want) {
					t.Errorf("%s is %s, want %s", path, got, want)
				}
			}
		})
	}
}

func TestALargeChangeOfReuseIsShown(t *testing.T) {
	for cached, want := range map[float64]bool{0: true, 0.89: false} {
		r, err := compareFixtures(t, []runFixture{{cached: 0.9}}, []runFixture{{cached: cached}}, Options{})

		if err != nil || slices.ContainsFunc(r.Figures, func(f Figure) bool { return f.Key == cacheHitRatioKey && f.Common }) != want {
			t.Errorf("from 0.9 to %v: %v", cached, err)
		}
	}
}

func TestPartsOfAnOlderRunAreMerged(t *testing.T) {
	r, err := compareFixtures(t, []runFixture{{}}, []runFixture{{scale: 2, failed: 10}}, Options{})
	if err != nil {
		t.Fatal(err)
	}

	// A fixture's request queues for a quarter of its TTFT, which is a third of its E2E.
	b := r.Parts
	for k, share := range (PartMeans{partQueue: 1.0 / 12, partOwnPrefill: 3.0 / 12, partDecode: 8.0 / 12}) {
		if p := b.Parts[k]; math.Abs(p.Base-share*b.Total.Base)+math.Abs(p.New-2*p.Base) > 1e-5 || b.Note == "" {
			t.Errorf("%s: %v and %v ms of %v; note %q", p.Key, p.Base, p.New, b.Total.Base, b.Note)
		}
	}
}

func TestVariationHasAFactorOnlyIfBothSidesVary(t *testing.T) {
	v, err := CompareVariation([]Totals{{Turns: 1, ModelMs: 50}, {Turns: 3, ModelMs: 150}}, []Totals{{Turns: 2, ModelMs: 99}, {Turns: 2, ModelMs: 101}})
	if err != nil {
		t.Fatal(err)
	}

	// The model time varies by 50 ms around 100 in the free runs, and by 1 ms in the replays.
	if turns, model := v.Figures[0], v.Figures[4]; turns.Replayed != 0 || turns.Factor.Known() || math.Abs(float64(model.Factor)-50) > 1e-9 {
		t.Errorf("%+v, %+v", turns, model)
	}
}
