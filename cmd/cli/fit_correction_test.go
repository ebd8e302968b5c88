package cli

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheTimeOutsideTheEngineIsGivenAsAFittedValue(t *testing.T) {
	card := &regression.Card{Requests: &regression.RequestCard{}, Settings: &latency.Settings{}, Weights: []float64{1}}

	expect.Says(t, "note", cardNotes(&fit.Outcome{Card: card})[1], "outside the engine*0 ms per request fits best")
}
