package enginelog

// By the rules of this file, an engine's counts become requests and cache hits. They hold for its log and its metrics alike.

// CancelCounter counts the requests that a client has cancelled, which are in no count of finished requests (vLLM's
// issue 55634). In running totals, at least the finished requests have ended, and at least the begun ones that are no
// longer open. The zero value is for counts from a server's start.
type CancelCounter struct {
	numUnaccounted int // requests that have begun, and are not known to have ended
}

// Add takes the requests that have begun and finished in an interval, and those that are open at its end. It returns
// how many more have ended. If open is too low at times, the sum of all results is off by at most the largest such error.
func (c *CancelCounter) Add(begun, finished, open int) (cancelled int) {
	c.numUnaccounted += begun - finished
	cancelled = max(0, c.numUnaccounted-open)
	c.numUnaccounted -= cancelled
	return cancelled
}

// IsHandOver reports whether external tokens leave nothing of some prompts to compute. They are then the KV that a
// prefill server has sent, and no reuse, although vLLM counts them as external hits (Scheduler.schedule).
func IsHandOver(prompt, gpuHits, external float64) bool {
	const nearlyAll = 0.999 // a log rounds its hit rates to 0.1 %
	return external > 0 && gpuHits+external >= nearlyAll*prompt
}
