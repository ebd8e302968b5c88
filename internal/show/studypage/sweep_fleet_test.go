package studypage

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestASizeFromAPilotIsOnlyThatOfTheFirstRun(t *testing.T) {
	const system = "1 × m on g TP1, 1 GPU at the start"
	s := &study.Sweep{Axes: []string{"arrival.scale"}, System: system, InstancesAssumed: true}

	fleet := sharedFleet(s, recordsOf("arrival.scale gpus\n1 1\n9 7"))

	expect.Equal(t, "fleet", fleet, system+" (in the first run)")
}
