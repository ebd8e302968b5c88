package regression

import "slices"

// RequestCard describes a model that was fitted to request times.
type RequestCard struct {
	Points []PointCard `json:"points"`
	// Check is the load that was held out of the fit. Only a measurement of a running server has one.
	Check *PointCard `json:"check,omitempty"`
	Knobs []KnobCard `json:"knobs"`
	// RequestUs is the front-end time in µs.
	RequestUs float64 `json:"request_us"`
	// PromptTokenUs is the tokenizing time per prompt token in µs, or 0 if RequestUs includes it.
	PromptTokenUs float64 `json:"prompt_token_us,omitempty"`
	// Errors of the medians on held-out and on fitted load points.
	HeldOut  Errors `json:"held_out"`
	InSample Errors `json:"in_sample"`
	Runs     int    `json:"runs"` // simulations of each load point
}

// KeptRequestTime reports whether the fit left the front-end time per request at its prior, so that RequestUs is an
// assumption rather than a measurement. It is false for a card without the knob "request".
func (r *RequestCard) KeptRequestTime() bool {
	return slices.ContainsFunc(r.Knobs, func(k KnobCard) bool { return k.Name == "request" && !k.Told })
}

// RatioRange returns the least and the greatest ratio of a measured median to its prediction, over all loads of a
// measurement of a running server. Both are 1 for any other fit, and for nil.
func (r *RequestCard) RatioRange(median func(Medians) float64) (low, high float64) {
	low, high = 1, 1
	if r == nil || r.Check == nil {
		return low, high
	}

	for _, p := range append(slices.Clip(r.Points), *r.Check) {
		if measuredMs, predictedMs := median(p.Measured), median(p.Predicted); measuredMs > 0 && predictedMs > 0 {
			low = min(low, measuredMs/predictedMs)
			high = max(high, measuredMs/predictedMs)
		}
	}
	return low, high
}

// MaxTPOTError is the relative error of a load's TPOT up to which a fit matches that load.
const MaxTPOTError = 0.15

// TPOTMisfit returns the largest relative error of a TPOT in [RequestCard.RatioRange] if it exceeds [MaxTPOTError], and
// otherwise 0.
func (r *RequestCard) TPOTMisfit() float64 {
	low, high := r.RatioRange(func(m Medians) float64 { return m.TPOTMs })
	if worst := max(1/low-1, 1-1/high); worst > MaxTPOTError {
		return worst
	}
	return 0
}

// PointCard is a load point.
type PointCard struct {
	Data      string  `json:"data"` // folder of the run, or file of the measurements
	Requests  int     `json:"requests"`
	LeftOut   int     `json:"left_out"` // requests that did not complete
	Measured  Medians `json:"measured"`
	Predicted Medians `json:"predicted"`
	// Before holds the predicted medians without the correction. Reasons counts, by reason, the requests that the
	// correction's fit left out.
	Before  Medians        `json:"before,omitzero"`
	Reasons map[string]int `json:"left_out_reasons,omitempty"`
	// Prefix cache hit rates, in % of prompt tokens, or -1 if unknown. A large difference points to
	// a simulation mismatch unrelated to latency.
	CachedMeasured  float64 `json:"cached_measured"`
	CachedPredicted float64 `json:"cached_predicted"`
	// Images is set if the load point's requests had images, and the simulation included their time.
	Images bool `json:"images,omitempty"`
	// AsText is like Predicted, but with the expert routing of real text. It is set only if the load point was fitted
	// with the routing of random tokens.
	AsText Medians `json:"as_text,omitzero"`
}

// KnobCard is the factor of a fit to requests, or its time per request.
type KnobCard struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"` // a factor; for "request", in units of 10 ms
	Prior float64 `json:"prior"`
	Told  bool    `json:"told"` // the value was fitted
}
