package enginelog

// This file has the rules that turn an engine's counts into requests and cache hits.
// They apply to both logs and metrics.

// CancelCounter counts the requests that clients have cancelled, which vLLM does not count as finished (vLLM's issue
// 55634). It uses two lower bounds on the total of ended requests: the finished requests, and the begun requests less
// the open ones. The zero value is for counts from a server's start.
type CancelCounter struct {
	numUnaccounted int // requests that have begun, and are not known to have ended
}

// Add takes the numbers of requests that have begun and finished in an interval, and the number open at its end. It
// returns how many have ended without finishing. If the count of open requests is too low at times, the sum of all
// results is off by at most the largest such error.
func (c *CancelCounter) Add(begun, finished, open int) (cancelled int) {
	c.numUnaccounted += begun - finished
	cancelled = max(0, c.numUnaccounted-open)
	c.numUnaccounted -= cancelled
	return cancelled
}

// IsHandOver reports whether external hits cover all prompt tokens that the GPU's cache lacks. Such tokens are KV that
// a prefill server has sent. They are not reuse, although vLLM counts them as external hits (Scheduler.schedule).
func IsHandOver(prompt, gpuHits, external float64) bool {
	const nearlyAll = 0.999 // a log rounds its hit rates to 0.1 %
	return external > 0 && gpuHits+external >= nearlyAll*prompt
}
