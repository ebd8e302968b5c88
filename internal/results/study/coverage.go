package study

// Coverage names the deployment on which the terms of a correction were measured. They apply to every fleet of a
// search, so only results that Reprise 0.9 or earlier stored have other values than true and nil.
type Coverage struct {
	Measured string `json:"measured"`
	Covers   bool   `json:"covers"`    // the answer has the terms
	ByFactor *Fleet `json:"by_factor"` // the winner without them
}
