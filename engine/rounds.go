package engine

import (
	"math"

	"github.com/reprise-sim/reprise/latency"
)

// Repeater is a rank that can run steady rounds. A round completes the oldest pass in flight and schedules
// the same requests again, with the effect of [Rank.Complete] and [Rank.Schedule].
//
// Rounds serve speculation and pipelines, where a [Stretch] cannot be planned: the tokens of a pass are
// drawn, or its requests take turns. So they run only when they are due, and are never undone.
//
// work has one element for each rank. Between SteadyRounds and EndRounds, only Round and
// [Tiered.Look] may be called.
type Repeater interface {
	// SteadyRounds returns how many rounds are sure to bring nothing but tokens, unless the rank is changed
	// from outside. In a pipeline, that is a multiple of the passes in flight. If there are any, it describes
	// the first one's pass in work, apart from its contexts. It changes nothing that can be observed.
	SteadyRounds(work []latency.Pass) int
	// Round runs one round, and updates work to the pass that it has scheduled. It returns that pass's
	// [Pass.Continued], and whether Look may have events.
	Round(work []latency.Pass, fx *Effects) (continued int, looks bool)
	// EndRounds follows n rounds, and appends the tokens that they have not reported as events.
	EndRounds(n int, dst []Yield) []Yield
}

// Resting is the [Repeater.SteadyRounds] of a rank that has nothing to do. In a [Group] it then gets
// EndRounds without Round.
const Resting = math.MaxInt

// Yield stands for the [Burst] or [Tokens] events of one request in successive rounds. None has its first
// token.
type Yield struct {
	Row    int32
	Pass   int   // the first pass
	Passes int32 // how many there were
	Stride int32 // the distance from each to the next
	Tokens int32 // in all
	Drafts int32 // verified in each
}

var _ Repeater = (*Group)(nil)

// SteadyRounds implements [Repeater]: the fewest of any rank.
func (g *Group) SteadyRounds(work []latency.Pass) int {
	balancesStages := g.balance != nil && g.Depth() > 1 // it also counts the steps that schedule nothing
	// Asking the rank that refused last time first usually saves asking the others.
	if balancesStages || g.members[g.unsteady].steadyRounds(work[g.unsteady:]) == 0 {
		return 0
	}
	rounds := Resting
	g.repeating = g.repeating[:0]
	for i := range g.members {
		switch n := g.members[i].steadyRounds(work[i:]); n {
		case 0:
			g.unsteady = i
			return 0
		case Resting:
			work[i] = latency.Pass{}
		default:
			g.repeating = append(g.repeating, i)
			rounds = min(rounds, n)
		}
	}
	g.pad(&work[0], work[1:])
	return rounds
}

// steadyRounds is [Repeater.SteadyRounds] for one member, which describes its pass in work[0].
func (m *member) steadyRounds(work []latency.Pass) int {
	if m.repeater == nil {
		return 0
	}
	return m.repeater.SteadyRounds(work[:1])
}

// Round implements [Repeater].
func (g *Group) Round(work []latency.Pass, fx *Effects) (continued int, looks bool) {
	largest := int64(0)
	for _, i := range g.repeating {
		from := len(fx.Blocks)
		n, has := g.members[i].repeater.Round(work[i:i+1], fx)
		fx.MarkRank(from, i)
		continued += n
		looks = looks || has
		largest = max(largest, work[i].DecodeNew)
	}
	if largest != work[0].Padded { // otherwise the padding of the last round still holds
		g.pad(&work[0], work[1:])
	}
	return continued, looks
}

// EndRounds implements [Repeater].
func (g *Group) EndRounds(n int, dst []Yield) []Yield {
	g.wave += n
	g.expects = false
	if g.balance != nil {
		g.balance.skip(n)
	}
	for i := range g.members {
		dst = g.members[i].repeater.EndRounds(n, dst)
	}
	return dst
}
