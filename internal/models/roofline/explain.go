package roofline

import (
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// Line is the cost of one operator in a pass, or of one kind of host overhead.
type Line struct {
	Name  string `json:"operator"`
	Group Group  `json:"group"`
	// Ms is the calibrated time of all executions in the pass.
	Ms float64 `json:"ms"`
	// LimitMs is the speed-of-light time, a lower bound for any kernel.
	LimitMs float64            `json:"full_speed_ms"`
	FLOPs   float64            `json:"flops"` // in the pass
	Bytes   float64            `json:"bytes"`
	Message float64            `json:"message_bytes"`
	From    latency.Provenance `json:"from"`
	Source  string             `json:"source"` // where the kernel's constants come from
}

// Explain itemises the time of a pass without any correction. The lines sum to that Cost, up to rounding.
func (m *Model) Explain(p *latency.Pass) []Line {
	st := m.uniformStep(p)
	return m.BuiltIn().explain(p, &st)
}

// ExplainStep itemises the time of a step: the operators of its slowest rank, with the expert
// layers over the tokens of all ranks. ranks must not be empty.
func (m *Model) ExplainStep(ranks []latency.Pass) (slowest int, lines []Line) {
	st := m.newStep(ranks)
	slowest, _ = m.slowestRank(ranks, &st)
	return slowest, m.BuiltIn().explain(&ranks[slowest], &st)
}

func (m *Model) explain(p *latency.Pass, st *stepState) []Line {
	if m.paddedTokens(p, st) == 0 {
		return nil
	}

	var lines []Line

	// A measured attention time covers all operators that read the cache, so these are merged into one line.
	attention, isMeasured := Line{Name: "attention", Group: Decode}, false
	if m.measuredTables != nil {
		attention.Ms, attention.From, isMeasured = m.measuredAttention(work.Of(p, 1))
	}

	for _, o := range m.rankOps(p, st) {
		l := m.explainOp(&o)
		if o.Class == work.Experts && m.deployment.Placement != nil {
			l.Ms = m.stepExpertMs(st)
		}
		if isMeasured && readsCache(&o) {
			attention.LimitMs = attention.LimitMs + l.LimitMs
			attention.FLOPs = attention.FLOPs + l.FLOPs
			attention.Bytes = attention.Bytes + l.Bytes
			continue
		}
		lines = append(lines, l)
	}
	if isMeasured {
		lines = append(lines, attention)
	}
	lines = m.appendLayerEmbeddingsLine(lines)

	for g, ms := range m.hostTime.parts(p, m.preparesLayers(st)) {
		if ms > 0 {
			lines = append(lines, Line{
				Name:   Group(g).String(),
				Group:  Group(g),
				Ms:     ms * m.factors[g],
				From:   latency.Analytic,
				Source: m.engine.Source,
			})
		}
	}
	if m.drafter != nil {
		lines = append(lines, Line{
			Name:   "draft-model",
			Group:  Head,
			Ms:     m.drafter.draftMs(p),
			From:   latency.Analytic,
			Source: m.drafter.description(),
		})
	}
	return m.appendLaunchLine(st, m.appendExchangeLines(st, lines))
}

// appendExchangeLines appends the collectives around the expert layers, with the time that is not hidden.
func (m *Model) appendExchangeLines(st *stepState, lines []Line) []Line {
	exposed := m.exposedFraction(st, sumLinesMs(lines))
	for _, o := range m.exchangeOps(st) {
		l := m.explainOp(&o)
		l.Ms *= exposed
		l.LimitMs *= exposed
		lines = append(lines, l)
	}
	return lines
}

// exchangeOps lists the collectives around the expert layers of a step.
func (m *Model) exchangeOps(st *stepState) []work.Op {
	return st.repeatPerBatch(m.deployment.ExchangeOps(float64(m.sentTokens(st)), st.hasPrompts, nil))
}

// repeatPerBatch makes operators run once for each batch.
func (st *stepState) repeatPerBatch(ops []work.Op) []work.Op {
	for i := range ops {
		ops[i].Times *= int(st.numBatches)
	}
	return ops
}

func sumLinesMs(lines []Line) (ms float64) {
	for i := range lines {
		ms += lines[i].Ms
	}
	return ms
}

// Unmeasured returns the first rank with a GEMM, attention or expert layer outside the measured tables,
// and the operator's name. It returns nil if all are covered. Expert tables include the router.
func (m *Model) Unmeasured(ranks []latency.Pass) (*latency.Pass, string) {
	st := m.newStep(ranks)
	for i := range ranks {
		for _, l := range m.explain(&ranks[i], &st) {
			if l.From > latency.Interpolated && l.FLOPs > 0 && l.Name != "router" {
				return &ranks[i], l.Name
			}
		}
	}
	return nil, ""
}

// WithoutTable names the GEMMs, attention and expert layers of a pass whose times come from a law, because the model's
// measured tables lack them. It returns nil for a model without tables.
func (m *Model) WithoutTable(p *latency.Pass) (names []string) {
	if m.measuredTables == nil {
		return nil
	}
	for _, l := range m.Explain(p) {
		byLaw := l.From == latency.Analytic || l.From == latency.Borrowed
		if byLaw && l.FLOPs > 0 && l.Name != "router" {
			names = append(names, l.Name)
		}
	}
	return names
}

// readsCache reports whether attention tables include the time of o.
func readsCache(o *work.Op) bool {
	return o.Class == work.ContextAttention || o.Class == work.DecodeAttention || o.Class == work.LatentContext ||
		o.Class == work.LatentDecode || o.Class == work.IndexScore ||
		o.Class == work.LinearState || o.Name == "expand" || o.Name == "absorb"
}

// rankOps lists the operators of one rank in a step, without the exchange.
func (m *Model) rankOps(p *latency.Pass, st *stepState) []work.Op {
	s := work.Of(p, 1)
	prefill, decode := st.tokensPerRank()
	ops := st.repeatPerBatch(m.deployment.TokenOps(float64(st.tokensPerBatch(m.paddedTokens(p, st))), nil))
	ops = m.deployment.AttentionMessages(&s, m.deployment.AttentionOps(&s, ops))
	ops = append(ops, st.repeatPerBatch(m.deployment.ExpertOps(prefill, decode, nil))...)
	return m.deployment.HeadOps(s.Sampled, ops)
}

func (m *Model) explainOp(o *work.Op) Line {
	times := float64(o.Times)
	line := Line{
		Name:    o.Name,
		FLOPs:   times * o.FLOPs,
		Bytes:   times * o.Bytes(),
		Message: times * (o.Message + o.Remote),
	}
	var parts Parts
	m.addOp(o, &parts)
	line.Ms, line.LimitMs = m.opMs(o), m.speedOfLightMs(o)

	// The line is listed under the group with the largest part of its time.
	for g := range parts {
		if parts[g] > parts[line.Group] {
			line.Group = Group(g)
		}
	}

	if m.measuredTables != nil {
		if _, origin, ok := m.measuredTables.Op(o); ok {
			line.From, line.Source = origin, "measured"
			return line
		}
	}

	var borrowed bool
	borrowed, line.Source = m.lawSource(o)
	line.From = latency.Analytic
	if borrowed {
		line.From = latency.Borrowed
	}
	return line
}

// Parts returns the uncalibrated time of a pass by group. Weighted by the model's factors, the
// parts sum to the calibrated time.
func (m *Model) Parts(p *latency.Pass) Parts {
	st := m.uniformStep(p)
	var parts Parts
	if m.paddedTokens(p, &st) == 0 {
		return parts
	}

	for _, o := range m.rankOps(p, &st) {
		m.addOp(&o, &parts)
	}
	m.addLayerEmbeddings(&parts)
	for g, ms := range m.hostTime.parts(p, m.preparesLayers(&st)) {
		parts[g] += ms
	}
	if m.drafter != nil {
		m.drafter.addTo(&parts, p)
	}

	m.addExchange(&st, &parts)
	m.addLaunches(&st, &parts)
	return parts
}

// addExchange adds the time of the exchange that the other parts do not hide.
func (m *Model) addExchange(st *stepState, parts *Parts) {
	var exchange Parts
	for _, o := range m.exchangeOps(st) {
		m.addOp(&o, &exchange)
	}
	calibrated := parts.scaledBy(&m.factors)
	exposed := m.exposedFraction(st, calibrated.Ms())
	for g := range parts {
		parts[g] += float64(exposed * exchange[g])
	}
}
