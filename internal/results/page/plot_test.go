package page

import (
	"slices"
	"strings"
	"testing"

	g "maragu.dev/gomponents"
)

func mustRender(t *testing.T, n g.Node) string {
	t.Helper()
	var b strings.Builder
	if err := n.Render(&b); err != nil {
		t.Fatal(err)
	}

	if strings.Contains(b.String(), "style=") {
		t.Errorf("a strict content policy drops the inline style of %s", b.String())
	}
	return b.String()
}

func wantAll(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("no %s in\n%s", part, got)
		}
	}
}

func TestABandCoversOnlyTheLoadsOfBothCurves(t *testing.T) {
	lower := [][2]float64{{0, 0}, {4, 8}}
	upper := [][2]float64{{1, 10}, {3, 20}, {5, 40}}

	// The band follows the lower curve from 1 to 4, and the upper one back.
	want := [][2]float64{{1, 2}, {4, 8}, {4, 30}, {3, 20}, {1, 10}}
	if got := BandBetween(lower, upper); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}

	onePoint := [][2]float64{{2, 1}}
	touching := [][2]float64{{4, 1}, {6, 1}}
	for _, apart := range [][][2]float64{nil, onePoint, touching} {
		if got := BandBetween(lower, apart); got != nil {
			t.Errorf("%v has the band %v", apart, got)
		}
	}
}

func TestAFixedEndCutsWhatLiesBeyondIt(t *testing.T) {
	p := Plot{
		X:     Axis{Max: 8},
		Y:     Axis{Unit: "ms", Max: 75},
		Limit: &Rule{"SLO <50>", 50},
		Here:  &Rule{"your load", 2},
		Series: []Series{{
			Colour: 1,
			Line:   [][2]float64{{4, 15}, {6, 9000}},
			Marks: []Mark{
				{At: [2]float64{4, 15}, Letter: "A"},
				{At: [2]float64{6, 9000}},
				{At: [2]float64{9, 15}},
			},
		}},
	}

	got := mustRender(t, HTMLPlot(p, 400, 200))

	// Heights count from the top, so 50 of 75 ms lie at 33 %, and 15 ms at 80 %.
	wantAll(t, got, `class="lines" y="0%"`, `y1="33.33%"`, "SLO &lt;50&gt;", `class="here" x="25.00%"`, `x="50.00%" y="80.00%"`, ">A</text>", ">60 ms<")
	if strings.Count(got, "<circle") != 1 || strings.Contains(got, ">80 ms<") {
		t.Errorf("a mark or a tick lies beyond an end:\n%s", got)
	}
}

func TestAnAxisWithTwoFixedEndsShowsWhatLiesBetweenThem(t *testing.T) {
	p := Plot{
		X:     Axis{Max: 8},
		Y:     Axis{Unit: "share", From: 0.8, Max: 1},
		Floor: &Rule{"target", 0.95},
		Series: []Series{{
			Colour: 1,
			Line:   [][2]float64{{4, 0.9}, {6, 0.1}},
			Marks: []Mark{
				{At: [2]float64{4, 0.9}, Hollow: true},
				{At: [2]float64{6, 0.1}},
			},
		}},
	}

	got := mustRender(t, HTMLPlot(p, 400, 200))

	wantAll(t, got, `class="lines" y="0%" height="100%"`, `<rect y="25.00%" width="100%" height="75.00%"`, ">target<",
		`x="50.00%" y="50.00%"`, `fill="var(--bg)" stroke="var(--run0)"`)
	if strings.Count(got, "<circle") != 1 {
		t.Errorf("a mark lies below the axis:\n%s", got)
	}
}

func TestTheMemoryBarIsToScale(t *testing.T) {
	fits := Memory{Total: 80e9, Usable: 72e9, Weights: 20e9, Runtime: 4e9, Cache: 48e9}
	wantAll(t, mustRender(t, fits.Bar()), `x="0.00%" width="25.00%"`, `x="25.00%" width="5.00%"`, `x="30.00%" width="60.00%"`, "cache 48.0")

	over := Memory{Total: 80e9, Usable: 72e9, Weights: 140e9, Runtime: 4e9, Excess: 72e9}
	wantAll(t, mustRender(t, over.Bar()), `x="50.00%" width="50.00%" height="100%" fill="var(--bad)"`, "too much 72.0")
}
