package studypage

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheRowsOnAssumptionsGiveTheExtremes(t *testing.T) {
	moved := func(harder bool, value float64, text string) study.Dependence {
		return study.Dependence{
			Harder: harder,
			Moves:  true,
			GPUs:   &value,
			Load:   new(100 / value),
			Text:   text,
		}
	}
	r := &study.Recommendation{DependsOn: []study.Dependence{
		moved(true, 20, "if a"),
		moved(true, 50, "if b"),
		moved(true, 25, "if c"),
		{Harder: true, Text: "if nothing"},
		moved(false, 5, "if d"),
		moved(false, 2, "if e"),
		moved(false, 4, "if f"),
	}}
	r.DependsOn[5].Changes = map[string]string{"pools": "one"}

	expect.Equal(t, "for the cheapest fleet", fleetSensitivityRows(r), []sensitivityRow{
		{"caveat", "You need 50 GPUs if b"},
		{"caveat", "You need only 2 GPUs with one pool if e"},
	})

	r.Comparisons = []study.Comparison{{GPU: "h100"}, {GPU: "h200"}}
	r.Best = &study.Fleet{Deployments: []metrics.Deployment{{GPU: "h200"}}}
	expect.Equal(t, "among GPU types", fleetSensitivityRows(r)[0].text, "With h200, you need 50 GPUs if b")

	r.MaxLoad = new(10.0)
	r.Maximized = "arrival.users"
	expect.Equal(t, "for the highest load", fleetSensitivityRows(r), []sensitivityRow{
		{"caveat", "The highest load falls to 2 users if b"},
		{"caveat", "The highest load rises to 50 users with one pool if e"},
	})
}

func TestASweepAndARecommendationPrintALoadAlike(t *testing.T) {
	load := new(1.25)
	wantAll(t, describeKnee(&study.Sweep{Axes: []string{scaleAxis}}, &study.Knee{Meets: load, Searched: true}), "1.25 times")
	wantAll(t, describeMaxLoad(&study.Recommendation{MaxLoad: load}), "1.25 times")
}
