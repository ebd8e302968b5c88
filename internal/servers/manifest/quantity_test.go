package manifest

import (
	"math"
	"testing"
)

func TestASuffixMeansWhatItsFormatSays(t *testing.T) {
	const refused = -1
	for _, c := range []struct {
		text    string
		compose bool
		want    float64
	}{
		{text: "34574486732800m", compose: false, want: 34574486732.8},
		{text: "3.2e+10", compose: false, want: 32e9},
		{text: "5E-1", compose: false, want: 0.5},
		{text: "+32Gi", compose: false, want: 32 << 30},
		{text: "1E", compose: false, want: 1e18},
		{text: "1Ei", compose: false, want: 1 << 60},
		{text: "512M", compose: false, want: 512e6},
		{text: "2k", compose: false, want: 2000},
		{text: "250000u", compose: false, want: 0.25},
		{text: "512m", compose: true, want: 512 << 20},
		{text: "1.5GB", compose: true, want: 3 << 29},
		{text: "2048b", compose: true, want: 2048},
		{text: "5n", compose: true, want: refused},
		{text: "1.2.3", compose: false, want: refused},
		{text: "-1", compose: false, want: refused},
		{text: "1e308Ei", compose: false, want: refused},
		{text: "", compose: false, want: refused},
	} {
		got, ok := parseQuantity(c.text, c.compose)

		if ok != (c.want != refused) || (ok && got != c.want) {
			t.Errorf("%q, compose %t: %v, %t: want %v", c.text, c.compose, got, ok, c.want)
		}
	}
}

func FuzzQuantity(f *testing.F) {
	f.Add("1.5e3Gi", false)
	f.Fuzz(func(t *testing.T, text string, compose bool) {
		if v, _ := parseQuantity(text, compose); !(v >= 0) || math.IsInf(v, 0) {
			t.Errorf("%q: %v", text, v)
		}
	})
}
