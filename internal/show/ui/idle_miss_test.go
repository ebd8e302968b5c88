package ui

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestNoFleetIsClosestIfIdleServersMiss(t *testing.T) {
	for name, c := range map[string]struct {
		findingCode  string
		namesClosest bool
	}{
		"an overload":  {findingCode: "overload", namesClosest: true},
		"an idle miss": {findingCode: "target_out_of_reach"},
	} {
		search := &fleetSearch{setupLetter: "a", recommendation: study.Recommendation{Closest: &study.Fleet{}}}
		search.recommendation.Findings.Add(c.findingCode, "It is too slow.")
		outcome := searchOutcome{checkedForm: &checkedForm{}, searches: []*fleetSearch{search}}
		var html strings.Builder

		mustSucceed(t, outcome.renderFailures().Render(&html))

		expect.Equal(t, name+": the closest fleet", strings.Contains(html.String(), "The closest is"), c.namesClosest)
		expect.Equal(t, name+": the caution", strings.Count(strings.ToLower(html.String()), "it is too slow."), 1)
	}
}
