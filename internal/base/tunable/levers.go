package tunable

import "slices"

// Lever is a setting that saves GPUs on a condition that Reprise cannot check, such as the quality of the answers.
type Lever struct {
	Name      string // as in --also
	Key       string // the key that it sets; levers with the same key exclude each other
	Title     string // its display name
	Condition string // what must hold for the saving to be real
}

const qualityCondition = "the quality is acceptable"

// The levers.
var (
	FP8         = Lever{"fp8", Weights, "FP8", qualityCondition}
	FP4         = Lever{"fp4", Weights, "FP4", qualityCondition}
	FP8Cache    = Lever{"fp8-cache", KVCache, "FP8 KV", qualityCondition}
	MTP         = Lever{"mtp", Drafts, "MTP", "2 draft tokens are each accepted at 71 %"}
	HostCache   = Lever{"host-cache", HostRatio, "offload", "CPU memory holds twice the KV cache"}
	SharedStore = Lever{"store", Store, "KV store", "you run a shared store of 140 GiB per GPU"}

	levers = []Lever{FP8, FP4, FP8Cache, MTP, HostCache, SharedStore}
)

// LeverNames lists the names of the levers.
func LeverNames() (names []string) {
	for _, l := range levers {
		names = append(names, l.Name)
	}
	return names
}

// LeverNamed returns the lever with the given name. An unknown name, which a later version of Reprise may have written,
// gives a lever without a key.
func LeverNamed(name string) Lever {
	i := slices.IndexFunc(levers, func(l Lever) bool { return l.Name == name })
	if i < 0 {
		return Lever{Name: name, Title: name, Condition: name + " is acceptable"}
	}
	return levers[i]
}
