package stats

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tidwall/gjson"
)

// parseNumbers reads a JSON value or list; null is NaN, true is 1.
func parseNumbers(r gjson.Result) (list []float64) {
	if !r.IsArray() {
		r = gjson.Parse("[" + r.Raw + "]")
	}

	for _, v := range r.Array() {
		if v.Type == gjson.Null {
			list = append(list, math.NaN())
		} else {
			list = append(list, v.Float())
		}
	}
	return list
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

type answersByName = map[string][]float64

func answersOf(c Change) answersByName {
	low, high := c.Interval(Confidence)
	return answersByName{
		"change": {c.Log},
		"error":  {c.Error},
		"p":      {c.P},
		"low":    {low},
		"high":   {high},
	}
}

func stretchesOf(arrival []float64) (stretch []uint8) {
	last := slices.Max(arrival)
	for _, at := range arrival {
		stretch = append(stretch, SegmentOf(at, last))
	}
	return stretch
}

func solveCase(c gjson.Result) answersByName {
	in := func(key string) []float64 { return parseNumbers(c.Get(key)) }
	switch c.Get("kind").Str {
	case "repeats":
		return answersOf(Repeats(in("base"), in("new"), 1))
	case "holm":
		return answersByName{"adjusted": Holm(in("p"))}
	case "needed":
		numPrimary := int(in("primary")[0])
		change, level := in("change")[0], in("level")[0]
		runs := RunsNeeded(in("base"), in("new"), numPrimary, change, level)
		return answersByName{"runs": {float64(runs)}}
	case "memory":
		return answersByName{"stretches": {CorrelationTime(in("arrival_ms"), in("end_ms"))}}
	case "variation":
		return answersByName{"free": {Variation(in("free"))}, "replayed": {Variation(in("replayed"))}}
	case "groups":
		lower, found := SplitBimodal(in("values"))
		return answersByName{"split": {float64(lower)}, "found": {oneIf(found)}}
	}

	bootstrap := &Bootstrap{}
	for _, draw := range c.Get("draws").Array() {
		var w SegmentTotals
		for _, k := range draw.Array() {
			w[k.Int()]++
		}
		bootstrap.weights = append(bootstrap.weights, w)
	}

	side := func(key string) []Resampled {
		sample := NewSample(in(key), stretchesOf(in("arrival_ms")))
		return []Resampled{bootstrap.Quantile(sample, in("quantile")[0])}
	}
	change := bootstrap.Compare(side("base"), side("new"))
	got := answersOf(change)
	got["longer"] = []float64{TraceFactorNeeded(change, 3, 0.03, Level)}
	return got
}

// testdata/check.py computes the expected values with SciPy.
func TestResultsEqualSciPy(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.json")
	if len(files) == 0 {
		t.Fatal("no cases")
	}

	near := func(a, b float64) bool {
		bothNaN := math.IsNaN(a) && math.IsNaN(b)
		return bothNaN || math.Abs(a-b) <= 1e-9*math.Abs(b)
	}

	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		c := gjson.ParseBytes(text)
		for key, got := range solveCase(c) {
			if want := parseNumbers(c.Get("want." + key)); !slices.EqualFunc(got, want, near) {
				t.Errorf("%s: %s is %v, want %v", file, key, got, want)
			}
		}
	}
}

func TestGroupsMustBeDistinctAndApart(t *testing.T) {
	for step, want := range map[float64]bool{10: true, 1: false} {
		values := []float64{
			100, 100.1, 99.9, 100, 100.05,
			100 + step, 100.1 + step, 99.9 + step, 100 + step,
		}

		if lower, found := SplitBimodal(values); lower != 5 || found != want {
			t.Errorf("%v %% apart: lower group of %d, found %v", step, lower, found)
		}
	}
}

// With values 1 and 2 only, the permutation test is Fisher's exact test.
func TestDrawnArrangementsApproachTheExactTest(t *testing.T) {
	side := func(ones int) []float64 {
		twos := slices.Repeat([]float64{2}, 12-ones)
		return append(slices.Repeat([]float64{1}, ones), twos...)
	}

	// Of the (24 choose 12) arrangements, (12 choose k)² put k ones on a side. Those with 9 to 12 on either side count.
	const want = 2 * (220*220 + 66*66 + 12*12 + 1) / 2704156.0
	p := Repeats(side(9), side(3), 1).P
	if math.Abs(p-want) > 0.002 {
		t.Errorf("p = %v, want about %v", p, want)
	}
}
