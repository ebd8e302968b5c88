package misses

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// Explanation says why a run missed its target. docs/outputs.md defines the keys.
type Explanation struct {
	Cause  *Cause `json:"cause"` // nil if nothing missed
	Bucket string `json:"bucket,omitempty"`
	Pool   string `json:"pool,omitempty"`
	Text   string `json:"text"`
	// Causes holds the main cause and any further ones.
	Causes   []Reason          `json:"causes"`
	Evidence map[Cause]float64 `json:"evidence"` // the share of the misses for which each test holds

	Judged     string   `json:"judged"` // calls or tasks
	Measured   int64    `json:"measured"`
	Missed     int64    `json:"missed"`
	Lost       int64    `json:"lost"`
	Attainment *float64 `json:"attainment"`
	Lowest     *float64 `json:"lowest_attainment"` // attainment of the lowest class, if classes have their own targets
	CutOff     int64    `json:"-"`                 // the lost tasks that the run's end cut off, if tasks are judged

	TTFT     *Latency `json:"ttft"`
	TPOT     *Latency `json:"tpot"`
	E2E      *Latency `json:"e2e,omitempty"`
	Makespan *Latency `json:"makespan,omitempty"`

	shares map[place]float64 // the fraction of the completed misses that lost time in each pool
}

// Reason is one cause of a run's misses.
type Reason struct {
	Cause  Cause   `json:"cause"`
	Share  float64 `json:"share"` // its fraction of the misses
	Bucket string  `json:"bucket,omitempty"`
	Pool   string  `json:"pool,omitempty"`
	Text   string  `json:"text"` // continues "because"

	prevails bool // it holds for the misses as a whole
}

// Latencies returns the latencies whose bounds were missed.
func (x *Explanation) Latencies() []*Latency {
	return slices.DeleteFunc([]*Latency{x.Makespan, x.TTFT, x.TPOT, x.E2E}, func(l *Latency) bool { return l == nil || l.Missed == 0 })
}

// ShareIn returns the share of the completed misses that lost their time in a pool.
func (x *Explanation) ShareIn(bucket int32, role metrics.Pool) float64 {
	return x.shares[place{bucket, role}]
}

// Has reports whether a cause is among those that were named.
func (x *Explanation) Has(c Cause) bool {
	return slices.ContainsFunc(x.Causes, func(r Reason) bool { return r.Cause == c })
}

// delays is a list in which those of one call are neighbours.
type delays []*delay

func (all delays) where(keep func(*delay) bool) delays {
	return slices.DeleteFunc(slices.Clone(all), func(d *delay) bool { return !keep(d) })
}

func (all delays) with(c Cause) delays {
	return all.where(func(d *delay) bool { return slices.Contains(d.holds, c) })
}

// sum adds up a weighted figure over the first delay of each call.
func (all delays) sum(figure func(*delay) float64) (total float64) {
	for i, d := range all {
		if i == 0 || all[i-1].Miss != d.Miss {
			total += float64(d.weight * figure(d))
		}
	}
	return total
}

// weight returns the number of misses that the delays stand for.
func (all delays) weight() float64 { return all.sum(func(*delay) float64 { return 1 }) }

// meanShare returns the mean share that some tokens have in the work that delayed the calls.
func (all delays) meanShare(tokens func(work) float64) float64 {
	if len(all) == 0 {
		return 0
	}
	return all.sum(func(d *delay) float64 { return d.share(tokens(d.work)) }) / all.weight()
}

// commonest returns the value that most of the delays have, and the share of the calls that have it.
func commonest[T comparable](all delays, of func(*delay) T) (value T, share float64) {
	seen := map[T]bool{}
	for _, d := range all {
		v := of(d)
		if seen[v] {
			continue
		}
		seen[v] = true
		if own := all.where(func(o *delay) bool { return of(o) == v }).weight() / all.weight(); own > share {
			value = v
			share = own
		}
	}
	return value, share
}

func poolOf(d *delay) *pool     { return d.rank.pool }
func limitOf(d *delay) limit    { return d.limit }
func besideIdle(d *delay) bool  { return d.rank.pool.idle > 0 }
func evicted(w work) float64    { return w.evicted }
func elsewhere(w work) float64  { return w.elsewhere }
func fromGiants(w work) float64 { return w.giant }

// The shares of the misses from which a cause is named.
const (
	mainShare    = 0.5
	furtherShare = 0.2
	// symptomShare is higher: a test fails for some of the misses that have its cause, and these then show only a symptom.
	symptomShare = 1.0 / 3
	mostCauses   = 3
)

// verdict weighs the delays of a run.
type verdict struct {
	*Run
	count
	cutOff   int64
	all      delays
	evidence map[Cause]float64
}

// Explain names the causes of the misses. sample is the result of [Run.Misses]. It may be called once.
func (r *Run) Explain(sample []*Miss) *Explanation {
	n, ofTasks := r.judged()
	x := &Explanation{
		Causes: []Reason{}, Evidence: map[Cause]float64{}, Judged: "calls",
		Measured: n.all, Missed: n.missed, Lost: n.lost, Attainment: study.Known(n.attainment()),
		TTFT: r.latency(ttft), TPOT: r.latency(tpot), Makespan: r.makespan(), shares: map[place]float64{},
	}
	if ofTasks {
		x.Judged = "tasks"
		x.CutOff = r.tasks.cutOff
	}
	if l := r.latency(e2e); l.Missed > 0 {
		x.E2E = l
	}
	if n.missed > 0 {
		v := &verdict{Run: r, count: n, cutOff: x.CutOff, evidence: x.Evidence}
		e := r.newExaminer(sample, ofTasks)
		for _, m := range sample {
			v.all = append(v.all, e.delays(m)...)
		}
		x.Causes = v.reasons()
		x.Cause = &x.Causes[0].Cause
		x.Bucket = x.Causes[0].Bucket
		x.Pool = x.Causes[0].Pool
		for _, p := range r.fleet.pools {
			x.shares[p.place] = v.all.where(func(d *delay) bool { return poolOf(d) == p }).weight() / float64(max(1, n.missed-n.lost))
		}
	}
	x.Text = r.sentences(x)
	x.Lowest = x.Attainment
	if name, c := r.lowestClass(); c.missed > 0 {
		x.Lowest = new(min(n.attainment(), c.attainment()))
		x.Text += fmt.Sprintf(" The lowest class, %s, has an SLO attainment of %s: %s of its %s missed.",
			metrics.ClassName(name), human.Attainment(c.attainment()), human.Count(float64(c.missed)), human.Counted(c.all, "request"))
	}
	return x
}

func (v *verdict) shareOf(some delays) float64 {
	const digits = 1e9 // so that sums of weights reach the thresholds that they equal
	return math.Round(digits*(some.weight()/float64(v.missed))) / digits
}

// holds reports whether a cause holds for half of the misses. Those that are about a share of the work
// also hold if its mean over the misses reaches that share.
func (v *verdict) holds(c Cause) bool {
	if v.evidence[c] >= mainShare {
		return true
	}
	own, others := v.all.meanShare(evicted), v.all.meanShare(elsewhere)
	switch c {
	case LongPrompts:
		return v.all.meanShare(fromGiants) >= 0.5
	case CacheTooSmall:
		return own+others >= repeatShare && own >= others
	case CacheElsewhere:
		return own+others >= repeatShare && own < others
	}
	return false
}

// main returns the first cause that holds. If none does, it is the one that explains most, which is
// the load unless other causes together explain more. Idle instances come before bursts and caches, because
// the other instances then have too little time and memory.
func (v *verdict) main() Cause {
	specific := causes[:len(causes)-1]
	if v.shareOf(v.all.with(Uneven).where(besideIdle)) >= mainShare {
		specific = slices.Insert(slices.Clone(specific), slices.Index(specific, Burst), Uneven)
	}
	if i := slices.IndexFunc(specific, v.holds); i >= 0 {
		return specific[i]
	}
	strongest := slices.MaxFunc(specific, func(a, b Cause) int { return cmp.Compare(v.evidence[a], v.evidence[b]) })
	if v.evidence[Load] < mainShare && v.evidence[strongest] >= v.evidence[Load] {
		return strongest
	}
	return Load
}

// independent reports whether a cause that holds for the same misses as the first one is no mere effect of it.
func (v *verdict) independent(c, first Cause) bool {
	switch c {
	case SlowTransfer, SlowStore, LongPrompts, Burst, CacheTooSmall, CacheElsewhere:
		return true
	case Uneven: // a fault or a long prompt makes calls pile up under any router, and a cache that overflows does so at times
		const nearlyAll = 0.8
		return first != Fault && first != LongPrompts && v.evidence[c] >= nearlyAll
	case HeldBack: // any backlog meets the token budget
		held, _ := commonest(v.all.with(c), limitOf)
		return held == maxSeqs
	}
	return false
}

// reasons returns the main cause, then those of the misses that it leaves unexplained, and then independent
// ones that hold for the same misses. They are ranked by share, after a main cause that holds for half.
func (v *verdict) reasons() []Reason {
	for _, c := range causes {
		v.evidence[c] = v.shareOf(v.all.with(c))
	}
	v.evidence[Lost] = float64(v.lost) / float64(v.missed)
	first, left := v.take(v.main(), v.all)
	reasons := []Reason{first}
	named := func(c Cause) bool {
		return slices.ContainsFunc(reasons, func(r Reason) bool { return r.Cause == c || isCache(r.Cause) && isCache(c) })
	}
	for _, c := range causes {
		if named(c) && c != Load {
			continue
		}
		further, rest := v.take(c, left)
		symptom := c == Load || c == Interrupted || c == Uneven
		if further.Share >= symptomShare || further.Share >= furtherShare && !symptom {
			reasons = append(reasons, further)
			left = rest
		}
	}
	for _, c := range causes {
		if !named(c) && v.holds(c) && v.independent(c, first.Cause) && first.Cause != Tools {
			further, _ := v.take(c, v.all)
			reasons = append(reasons, further)
		}
	}
	unranked := reasons
	if first.prevails {
		unranked = reasons[1:]
	}
	slices.SortStableFunc(unranked, func(a, b Reason) int { return cmp.Compare(b.Share, a.Share) })
	return reasons[:min(len(reasons), mostCauses)]
}

func isCache(c Cause) bool { return c == CacheTooSmall || c == CacheElsewhere }

// take returns the reason of the delays that have a cause, and the other delays. The load of each pool is a cause of its own.
func (v *verdict) take(c Cause, from delays) (Reason, delays) {
	if c == Lost {
		return Reason{Cause: c, Share: v.evidence[c], Text: v.whyLost(), prevails: v.holds(c)}, from
	}
	own := from.with(c)
	p, share := commonest(own, poolOf)
	if c == Load {
		own = own.where(func(d *delay) bool { return poolOf(d) == p })
	} else if share < 2.0/3 || c == Tools || c == ClientLag {
		p = nil
	}
	r := Reason{Cause: c, Share: v.shareOf(own), prevails: v.holds(c)}
	if p != nil && len(v.Summary.PerBucket) > 1 {
		r.Bucket = v.bucketName(p.bucket)
	}
	if p != nil && p.role != metrics.Aggregated && c != SlowTransfer {
		r.Pool = p.role.String()
	}
	quoted := own
	if len(from) == len(v.all) && r.prevails && (isCache(c) || c == LongPrompts) {
		quoted = from
	}
	r.Text = v.because(&r, quoted, p)
	taken := map[*delay]bool{}
	for _, d := range own {
		taken[d] = true
	}
	return r, from.where(func(d *delay) bool { return !taken[d] })
}
