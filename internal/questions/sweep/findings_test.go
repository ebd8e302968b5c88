package sweep

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

var ninetyPercent = study.Target{SLA: &metrics.SLA{TTFTMs: new(100.0)}, Attain: 0.9}

// rowWith returns the row of a trial of 1,000 requests that has findings with some codes.
func rowWith(label string, attainment, longPrompts float64, codes ...string) study.Row {
	var found metrics.Findings
	for _, code := range codes {
		found.Join(metrics.Finding{Code: code, Text: "It happened."})
	}
	list, _ := json.Marshal(found)
	return study.Row{Labels: []string{label}, Trial: &study.Trial{
		Status: study.OK, Score: study.Score{Attainment: &attainment, Lowest: &attainment, LongPrompts: &longPrompts},
		Summary: fmt.Appendf(nil, `{"num_requests":1000,"findings":%s}`, list),
	}}
}

func TestOnlyAPassingRowIsSaidToSacrificeLongPrompts(t *testing.T) {
	for attainment, want := range map[float64]bool{0.95: true, 0.89: false} {
		s := Conclude([]string{"seed"}, []study.Row{rowWith("1", attainment, 0.1)}, ninetyPercent)
		if s.Findings.Has("long_prompts") != want {
			t.Errorf("attainment %v: %v", attainment, s.Findings)
		}
	}
}

func TestAFindingOfALoadThatASearchOnlyTriedIsANote(t *testing.T) {
	rows := []study.Row{rowWith("8", 1, 1, "idle_instances"), rowWith("16", 0.95, 1, "link_bound"), rowWith("17", 0.8, 1), rowWith("32", 0.1, 1, "rejected")}
	found := concludeSearch([]string{Users}, rows, ninetyPercent).Findings
	if got := fmt.Sprint(found.Of(metrics.Caution).Codes(), found.Of(metrics.Note).Codes()); got != "[link_bound] [idle_instances rejected]" {
		t.Errorf("cautions and notes: %s", got)
	}
}
