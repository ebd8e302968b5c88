package roofline

import "github.com/reprise-sim/reprise/internal/models/latency"

// ScaledPart is a part of a pass to which one scale or one curve applies: see [Scale].
type ScaledPart struct {
	Name      string  `json:"part"`
	BuiltInMs float64 `json:"built_in_ms"`
	Ms        float64 `json:"ms"` // with the model's correction
}

// The names of the parts. LaunchesPart is the host's whole time to launch a pass. It overlaps with the others, which add up
// to the time on the GPU.
const (
	FixedPart    = "fixed"
	BatchPart    = "batch"
	PrefillPart  = "prefill"
	ContextPart  = "context"
	PairsPart    = "pairs"
	LaunchesPart = "launches"
)

// ScaledParts divides a step by scale, and leaves out the parts that it lacks. With several ranks, the parts are those of
// the slowest.
func (m *Model) ScaledParts(ranks []latency.Pass) (parts []ScaledPart) {
	builtIn, st := m.BuiltIn(), m.newStep(ranks)
	scales := Unscaled
	if m.scaling != nil {
		scales = m.scaling.Scales
	}
	add := func(name string, builtInMs, ms float64) {
		if ms > 0 {
			parts = append(parts, ScaledPart{Name: name, BuiltInMs: builtInMs, Ms: ms})
		}
	}

	slowest, _ := m.slowestRank(ranks, &st)
	pass := &ranks[slowest]
	attentionMs := m.passAttentionMs(pass)
	rankMs := m.fixedMs(pass, &st, m.stepExpertMs(&st)) + m.drafter.draftMs(pass) + attentionMs
	otherMs := m.withExchange(&st, rankMs) - attentionMs

	fixedScale, tokensScale := scales.ofStep(&st)
	fixedMs := min(otherMs, builtIn.lightestMs())
	add(FixedPart, fixedMs, fixedScale*fixedMs)

	const roundingMs = 1e-9
	if tokensMs := otherMs - fixedMs; tokensMs > roundingMs && st.hasPrompts {
		add(PrefillPart, tokensMs, tokensScale*tokensMs)
	} else if tokensMs > roundingMs {
		add(BatchPart, tokensMs, tokensScale*tokensMs)
	}

	decodesMs, promptsMs := m.splitAttention(pass, attentionMs)
	add(ContextPart, decodesMs, scales[ContextScale]*decodesMs)
	add(PairsPart, promptsMs, scales[PairsScale]*promptsMs)

	add(LaunchesPart, builtIn.wholeLaunchMs(&st), m.wholeLaunchMs(&st))
	return parts
}

// LaunchMs returns the host's whole time to launch a pass, however much of it the GPU's work hides.
func (m *Model) LaunchMs(p *latency.Pass) float64 {
	st := m.uniformStep(p)
	return m.wholeLaunchMs(&st)
}
