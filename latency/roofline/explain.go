package roofline

import (
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/work"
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

// Explain itemises the price of a pass. The lines sum to Cost, up to rounding.
func (m *Model) Explain(p *latency.Pass) []Line {
	st := m.uniformStep(p)
	return m.explain(p, &st)
}

// ExplainStep itemises the price of a step: the operators of its slowest rank, with the expert
// layers over the tokens of all ranks. ranks must not be empty.
func (m *Model) ExplainStep(ranks []latency.Pass) (slowest int, lines []Line) {
	st := m.newStep(ranks)
	slowest, _ = m.slowest(ranks, &st)
	return slowest, m.explain(&ranks[slowest], &st)
}

func (m *Model) explain(p *latency.Pass, st *step) []Line {
	if m.paddedTokens(p, st) == 0 {
		return nil
	}
	var lines []Line
	whole, measured := Line{Name: "attention", Group: Decode}, false
	if m.tables != nil {
		whole.Ms, whole.From, measured = m.measuredAttention(work.Of(p, 1))
	}
	for _, o := range m.ops(p, st) {
		l := m.line(&o)
		if o.Class == work.Experts && m.d.Placement != nil {
			l.Ms = m.sharedMs(st)
		}
		if measured && readsCache(&o) {
			whole.LimitMs = whole.LimitMs + l.LimitMs
			whole.FLOPs = whole.FLOPs + l.FLOPs
			whole.Bytes = whole.Bytes + l.Bytes
			continue
		}
		lines = append(lines, l)
	}
	if measured {
		lines = append(lines, whole)
	}
	for g, ms := range m.host.parts(p, m.preparesLayers(st)) {
		if ms > 0 {
			lines = append(lines, Line{Name: Group(g).String(), Group: Group(g), Ms: ms * m.factors[g], From: latency.Analytic, Source: m.engine.Source})
		}
	}
	if m.drafter != nil {
		lines = append(lines, Line{Name: "draft-model", Group: Head, Ms: m.drafter.ms(p), From: latency.Analytic, Source: m.drafter.source()})
	}
	return m.launchLine(st, m.exchangeLines(st, lines))
}

// exchangeLines appends the collectives around the expert layers, with the time that is not hidden.
func (m *Model) exchangeLines(st *step, lines []Line) []Line {
	exposed := m.exposed(st, sumOf(lines))
	for _, o := range m.stepExchange(st) {
		l := m.line(&o)
		l.Ms *= exposed
		l.LimitMs *= exposed
		lines = append(lines, l)
	}
	return lines
}

// stepExchange lists the collectives around the expert layers of a step.
func (m *Model) stepExchange(st *step) []work.Op {
	return st.repeat(m.d.ExchangeOps(float64(m.sent(st)), st.prompts, nil))
}

// repeat makes operators run once for each batch.
func (st *step) repeat(ops []work.Op) []work.Op {
	for i := range ops {
		ops[i].Times *= int(st.batches)
	}
	return ops
}

func sumOf(lines []Line) (ms float64) {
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

// WithoutTable returns the GEMMs, attention and expert layers of a pass that the model's measured tables
// leave to a law. It returns nil for a model without tables.
func (m *Model) WithoutTable(p *latency.Pass) (names []string) {
	if m.tables == nil {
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
		o.Class == work.LatentDecode || o.Class == work.IndexScore || o.Class == work.LinearState || o.Name == "expand" || o.Name == "absorb"
}

// ops lists the operators of one rank in a step, without the exchange.
func (m *Model) ops(p *latency.Pass, st *step) []work.Op {
	s := work.Of(p, 1)
	prefill, decode := st.perRank()
	ops := st.repeat(m.d.TokenOps(float64(st.batch(m.paddedTokens(p, st))), nil))
	ops = m.d.AttentionMessages(&s, m.d.AttentionOps(&s, ops))
	ops = append(ops, st.repeat(m.d.ExpertOps(prefill, decode, nil))...)
	return m.d.HeadOps(s.Sampled, ops)
}

// line prices one operator.
func (m *Model) line(o *work.Op) Line {
	times := float64(o.Times)
	l := Line{Name: o.Name, FLOPs: times * o.FLOPs, Bytes: times * o.Bytes(), Message: times * (o.Message + o.Remote)}
	var parts Parts
	m.add(o, &parts)
	l.Ms, l.LimitMs = m.price(o), m.limit(o)
	for g := range parts {
		if parts[g] > parts[l.Group] {
			l.Group = Group(g)
		}
	}
	if m.tables != nil {
		if _, from, ok := m.tables.Op(o); ok {
			l.From, l.Source = from, "measured"
			return l
		}
	}
	var borrowed bool
	borrowed, l.Source = m.source(o)
	l.From = latency.Analytic
	if borrowed {
		l.From = latency.Borrowed
	}
	return l
}

// Parts returns the uncalibrated price of a pass by group. Weighted by the model's factors, the
// parts sum to the price.
func (m *Model) Parts(p *latency.Pass) Parts {
	st := m.uniformStep(p)
	var parts Parts
	if m.paddedTokens(p, &st) == 0 {
		return parts
	}
	for _, o := range m.ops(p, &st) {
		m.add(&o, &parts)
	}
	for g, ms := range m.host.parts(p, m.preparesLayers(&st)) {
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
func (m *Model) addExchange(st *step, parts *Parts) {
	var own Parts
	for _, o := range m.stepExchange(st) {
		m.add(&o, &own)
	}
	weighed := parts.weighted(&m.factors)
	exposed := m.exposed(st, weighed.Ms())
	for g := range parts {
		parts[g] += float64(exposed * own[g])
	}
}
