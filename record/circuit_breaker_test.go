package record

import (
	"testing"
	"time"
)

// A temporarily failing source is retried later, but not for every call.
func TestASourceThatFailedIsAskedAgainLater(t *testing.T) {
	var s circuitBreaker
	now := time.Now()

	for i, step := range []struct {
		later   time.Duration
		willing bool
		status  int
		refusal bool
	}{
		{0, true, 500, false},
		{0, true, 200, false},
		{0, true, 0, false},
		{0, true, 429, false},
		{0, true, 400, false}, // a response resets the count
		{0, true, 503, false},
		{0, true, 503, false},
		{0, true, 503, true},
		{endpointRetryDelay - 1, false, 503, false}, // a request that was already running
		{endpointRetryDelay - 1, false, 0, false},
		{endpointRetryDelay, true, 503, false}, // already reported
		{1, false, 200, false},
		{0, true, 403, false},
		{time.Hour, false, 200, false},
	} {
		now = now.Add(step.later)
		if got := s.available(now); got != step.willing {
			t.Fatalf("step %d: available %v", i, got)
		}
		if got := s.observe(step.status, now); (got != "") != step.refusal {
			t.Fatalf("step %d: refusal %q", i, got)
		}
	}
}
