package study

// Coverage names the deployment on which the terms of a fitted correction were measured. The terms apply to every fleet
// of a search, so Covers is true and ByFactor is nil, except in results stored by Reprise 0.9 or earlier.
type Coverage struct {
	Measured string `json:"measured"`
	Covers   bool   `json:"covers"`    // the answer was simulated with the terms
	ByFactor *Fleet `json:"by_factor"` // the winner with the correction's factor alone
}
