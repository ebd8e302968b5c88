package tunable

import "slices"

// Lever is a setting that saves GPUs on a condition that Reprise cannot check, such as the quality of the answers.
type Lever struct {
	Name      string // as in --also
	Key       string // the key that it sets; levers with the same key exclude each other
	Condition string // completes "cheaper if …" on the screen
}

// The levers.
var (
	FP8         = Lever{"fp8", Weights, "fp8 weights answer well"}
	FP4         = Lever{"fp4", Weights, "fp4 weights answer well"}
	FP8Cache    = Lever{"fp8-cache", KVCache, "an fp8 KV cache answers well"}
	MTP         = Lever{"mtp", Drafts, "the model accepts each of its two drafts at 71 %"}
	HostCache   = Lever{"host-cache", HostRatio, "the hosts have memory for twice the KV cache"}
	SharedStore = Lever{"store", Store, "you run a shared KV store of 140 GiB for each GPU"}

	levers = []Lever{FP8, FP4, FP8Cache, MTP, HostCache, SharedStore}
)

// LeverNames lists the names of the levers.
func LeverNames() (names []string) {
	for _, l := range levers {
		names = append(names, l.Name)
	}
	return names
}

// LeverNamed returns a lever. One that only a later version knows has no key.
func LeverNamed(name string) Lever {
	i := slices.IndexFunc(levers, func(l Lever) bool { return l.Name == name })
	if i < 0 {
		return Lever{Name: name, Condition: name + " is acceptable"}
	}
	return levers[i]
}
