package studypage

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/study"
)

func TestASlowerFleetOnAnotherGPUTypeNamesItAndItsPrice(t *testing.T) {
	best := &study.Fleet{GPUs: 1}
	r := &study.Recommendation{Best: best, Sensitivity: study.Sensitivity{
		Factor:        1.25,
		Faster:        best,
		Slower:        &study.Fleet{GPUs: 1, USDPerHour: new(1.23)},
		SlowerChanges: map[string]string{tunable.GPU: "rtx-pro-6000"},
	}}

	for _, text := range []string{describeIfSlower(r), onSlowerServers(r)} {
		if !strings.Contains(text, "1 × rtx-pro-6000 ($1.23/h)") {
			t.Error(text)
		}
	}
}
