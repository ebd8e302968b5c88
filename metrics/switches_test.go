package metrics

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAQueueIsJudgedFrom100Requests(t *testing.T) {
	for requests, want := range map[int]bool{99: false, 100: true} {
		var b backlogTracker
		for i := range requests {
			atMs := 1000 * float64(i)
			b.add(&Row{
				ArrivalMs:    atMs,
				FirstMs:      atMs + 1,
				EndMs:        atMs + 1,
				InputTokens:  1,
				OutputTokens: 1,
			})
		}

		expect.Equal(t, requests, b.saturation().State != nil, want)
	}
}
