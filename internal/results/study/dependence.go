package study

// Dependence is the result of a sensitivity case: how an answer changes if one of its assumptions is reversed.
type Dependence struct {
	Assumption string `json:"assumption"`
	// Text states the case as a condition, and says how the user can find out whether it applies.
	Text string `json:"text"`
	// Condition is Text without the settings and without that advice.
	Condition string `json:"condition,omitempty"`
	// Settings holds the configuration keys that produce the case, if it makes the traffic easier.
	Settings map[string]string `json:"settings,omitempty"`
	// Harder is set if the case can only need more GPUs or lower the highest load.
	// Otherwise it can only do the reverse.
	Harder bool `json:"harder"`
	// Moves says that the answer changes by more than 15 %. If it does not, GPUs or Load repeats the answer.
	Moves bool `json:"moves"`
	// GPUs is set if the answer is a fleet, and Load if it is a highest load. Both are nil if nothing that was tried
	// meets the target.
	GPUs   *float64 `json:"gpus"`
	Load   *float64 `json:"load"`
	Trials int      `json:"trials"` // the number of trials that the case took
	// Changes holds, by axis, the values in which the case's fleet differs from the recommended fleet.
	Changes map[string]string `json:"changes,omitempty"`
	// Labels identify the [Knee] that the case belongs to, in a sweep.
	Labels []string `json:"labels,omitempty"`
}
