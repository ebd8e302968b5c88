package drafting

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestEveryPositionGetsTheRateThatGivesTheLength(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.Float64Range(0, 0.99).Draw(t, "rate")
		measured, other := rapid.IntRange(1, 15).Draw(t, "measured"), rapid.IntRange(1, 17).Draw(t, "other")
		geometricSum := func(drafts int) float64 { return (1 - math.Pow(rate, float64(drafts+1))) / (1 - rate) }

		length := Length{Tokens: geometricSum(measured), Drafts: measured}

		if got := length.Rates(other); len(got) != other || math.Abs(got[other-1]-rate) > 1e-5 {
			t.Fatalf("rates %v", got)
		}
		if got := length.TokensWith(other); math.Abs(got-geometricSum(other)) > 1e-3 {
			t.Fatalf("%v tokens, not %v", got, geometricSum(other))
		}
	})
}

func TestALengthLiesBetweenOneAndItsDraftsPlusOne(t *testing.T) {
	for text, refusal := range map[string]string{
		"1@3": "", "4@3": "", " 3.39 @ 3 ": "", "9": "",
		"4.01@3":  "at most 4 tokens",
		"0.8@3":   "at least 1*80 % means 3.4@3",
		"80@3":    "at most 4 tokens*80 % means 3.4@3",
		"2%@3":    "a number of tokens",
		"0.8":     "1 + K × r.",
		"2@0":     "1 to 255",
		"2@256":   "1 to 255",
		"2@1.5":   "such as 3.39@3",
		"NaN":     "such as 3.39@3",
		"Inf":     "such as 3.39@3",
		"3.39@3@": "such as 3.39@3",
	} {
		_, err := ParseLength(text)
		expect.Says(t, text, err, refusal)
	}
}

func FuzzParseLength(f *testing.F) {
	f.Add("3.39@3")
	f.Fuzz(func(t *testing.T, text string) {
		if length, err := ParseLength(text); err == nil && length.Drafts > 0 {
			again, err := ParseLength(length.String())
			expect.NoError(t, err)
			expect.Equal(t, text, again, length)
		}
	})
}

func TestTheChoiceIsTheNearestOfTheNearlyBestNumbers(t *testing.T) {
	for _, c := range []struct {
		name       string
		capacities map[int]float64
		want       int
	}{
		{name: "the measured number is within 5 %", capacities: map[int]float64{0: 50, 3: 95.1, 5: 100}, want: 3},
		{name: "it is not", capacities: map[int]float64{0: 50, 3: 94.9, 4: 96, 5: 100}, want: 4},
		{name: "fewer drafts are better", capacities: map[int]float64{0: 50, 1: 100, 2: 99, 3: 90}, want: 2},
		{name: "it is below no drafts", capacities: map[int]float64{0: 98, 1: 100, 2: 98.5, 3: 97}, want: 2},
		{name: "two are equally near", capacities: map[int]float64{2: 97, 3: 90, 4: 100}, want: 4},
		{name: "no number gains", capacities: map[int]float64{0: 100, 1: 100, 3: 99}, want: 0},
		{name: "nothing passes", want: 0},
	} {
		expect.Equal(t, c.name, Length{Tokens: 3, Drafts: 3}.Choose(c.capacities), c.want)
	}
}
