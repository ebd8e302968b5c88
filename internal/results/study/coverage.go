package study

// Coverage names the deployment on which the terms of a fitted correction were measured. The terms apply to every fleet
// of a search.
type Coverage struct {
	Measured string `json:"measured"`

	// Only stored results have these fields: Covers those of Reprise up to 0.18.0, and ByFactor those up to 0.9.
	Covers   *bool  `json:"covers,omitempty"`    // the answer was simulated with the terms
	ByFactor *Fleet `json:"by_factor,omitempty"` // the winner with the correction's factor alone
}
