package regression

import "math"

// Request holds the client-side latencies of a request, in ms. TPOTMs is NaN below two tokens.
type Request struct {
	TTFTMs, TPOTMs, E2EMs float64

	ID      uint64 // the same in a run and in its simulation
	Prompt  int32  // tokens; of simulated requests only, like QueueMs
	QueueMs float64
}

// Medians holds the median latencies of a load point in ms, or 0 where there are no samples. A fit
// uses TTFT and TPOT; E2E follows from them and serves as a check.
type Medians struct {
	TTFTMs float64 `json:"ttft_ms"`
	TPOTMs float64 `json:"tpot_ms"`
	E2EMs  float64 `json:"e2e_ms"`
}

func ttft(r *Request) float64 { return r.TTFTMs }
func tpot(r *Request) float64 { return r.TPOTMs }
func e2e(r *Request) float64  { return r.E2EMs }

// timesOf collects one latency from each request, skipping NaN.
func timesOf(requests []Request, get func(*Request) float64) (times []float64) {
	for i := range requests {
		if v := get(&requests[i]); !math.IsNaN(v) {
			times = append(times, v)
		}
	}
	return times
}

// quantileOf returns a quantile of one latency, or 0 if there are no samples.
func quantileOf(requests []Request, get func(*Request) float64, q float64) float64 {
	if times := timesOf(requests, get); times != nil {
		return Quantile(times, q)
	}
	return 0
}

// MediansOf returns the medians of requests.
func MediansOf(requests []Request) Medians {
	return Medians{
		TTFTMs: quantileOf(requests, ttft, 0.5),
		TPOTMs: quantileOf(requests, tpot, 0.5),
		E2EMs:  quantileOf(requests, e2e, 0.5),
	}
}
