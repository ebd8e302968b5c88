package transform

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/base/minheap"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Scaled is a trace with a multiple of its conversations. It makes each copy when a pass reaches it.
//
// Copy k of all conversations is rotated by one offset within each stretch of time, which keeps the
// span and the peaks of the load. Offsets depend only on the seed and k, and so does the order in
// which a fraction takes the conversations. A larger factor therefore holds every smaller one.
type Scaled struct {
	pool      *Pool
	factor    float64
	seed      uint64
	all       []conversation
	rank      []int // by conversation; see [Pool.ranksByRepetition]
	loose     int   // see [timeline]
	stretches []steadyPeriod
	endMs     float64 // end of the span
	even      bool    // the offsets are spread evenly, and not at random
}

// FactorError says that a factor gives too few or too many tasks.
type FactorError struct {
	Factor float64
	Want   string
}

func (e *FactorError) Error() string { return usererr.Invalid("the factor", e.Factor, e.Want).Error() }

// Scale repeats each conversation factor times. A fraction repeats that share of the conversations,
// and of their tokens. blockMs is the longest stretch; 0 chooses one.
func (p *Pool) Scale(factor float64, seed uint64, blockMs float64) (*Scaled, error) {
	if err := p.checkFactor(factor); err != nil {
		return nil, err
	}
	return p.scale(p.conversations(), factor, seed, blockMs)
}

func (p *Pool) checkFactor(factor float64) error {
	if most := maxTasks / float64(max(1, len(p.tasks))); !(factor > 0 && factor <= most) {
		return &FactorError{factor, fmt.Sprintf("above 0 and at most %.6g, which gives the limit of %s tasks", most, human.Count(maxTasks))}
	}
	return nil
}

func (p *Pool) scale(all []conversation, factor float64, seed uint64, blockMs float64) (*Scaled, error) {
	l := p.timeline(all, blockMs)
	s := &Scaled{
		pool: p, factor: factor, seed: seed, all: all, rank: p.ranksByRepetition(all, seed), loose: l.loose,
		stretches: l.stretches(p, all), endMs: l.edgeMs(len(l.blocks)),
	}
	phase := s.phase(0)
	for c := range all {
		if s.has(c, 0, phase) {
			return s, nil
		}
	}
	return nil, &FactorError{factor, fmt.Sprintf("large enough to keep one of the %d conversations with this seed", len(all))}
}

// ranks numbers the conversations by their tokens, from the most.
func (p *Pool) ranks(all []conversation) []int {
	tokens, order := make([]int64, len(all)), make([]int, len(all))
	for i, c := range all {
		order[i] = i
		for _, task := range c {
			for _, n := range p.tasks[task].Nodes {
				tokens[i] += int64(n.InputTokens) + int64(n.OutputTokens)
			}
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(tokens[b], tokens[a]) })
	rank := make([]int, len(all))
	for r, i := range order {
		rank[i] = r
	}
	return rank
}

// ranksByRepetition is [Pool.ranks] within each repetition of the trace. The ranks of the later repetitions begin at
// random numbers, so a fraction takes its own sample from each, and the same share of each.
func (p *Pool) ranksByRepetition(all []conversation, seed uint64) []int {
	const maxFirstRank = 1 << 20
	byRepetition := make([][]conversation, p.repetitions)
	indexes := make([][]int, p.repetitions)
	for i, c := range all {
		repetition := p.repetitionOf(c[0])
		byRepetition[repetition] = append(byRepetition[repetition], c)
		indexes[repetition] = append(indexes[repetition], i)
	}

	ranks := make([]int, len(all))
	random := arrival.NewRand(seed, "scale.rank")
	firstRank := 0
	for repetition, conversations := range byRepetition {
		for i, rank := range p.ranks(conversations) {
			ranks[indexes[repetition][i]] = firstRank + rank
		}
		firstRank = int(random.Below(maxFirstRank))
	}
	return ranks
}

// phase returns the offset in [0, 1) of the sequence that picks the conversations of copy k.
func (s *Scaled) phase(k int) float64 {
	return arrival.NewRand(s.seed, "scale.phase\x00"+strconv.Itoa(k)).Float64()
}

// golden is the golden ratio less 1. The fractions of any run of its multiples are spread evenly.
const golden = 0.6180339887498949

// turn returns the share of a stretch by which copy k is rotated in it.
func (s *Scaled) turn(k, stretch int) float64 {
	if s.even {
		_, share := math.Modf(float64(golden * float64(k)))
		return share
	}
	return arrival.NewRand(uint64(token.Chain(token.Key(s.seed), uint64(k)))+uint64(stretch), "scale.turn").Float64()
}

// has reports whether copy k of a conversation exists; the original is 0. The multiples of the golden
// ratio are spread evenly over any run of ranks, so a fraction takes long and short ones alike.
func (s *Scaled) has(c, k int, phase float64) bool {
	_, place := math.Modf(phase + float64(golden*float64(s.rank[c])))
	return place < s.factor-float64(k)
}

// placed is the next task of a copy of a conversation.
type placed struct {
	releaseMs, byMs float64
	copy            int32
	task            int32
	conversation    int32
	turn            int32 // the index of task in its conversation
}

// place visits the first task of each copy that starts in a stretch. Stretch −1 stands for the
// conversations that no rotation moves.
func (s *Scaled) place(stretch int, visit func(placed)) {
	first, end := 0, s.loose
	if stretch >= 0 {
		first, end = s.stretches[stretch].first, s.stretches[stretch].end
	}
	for k := 0; float64(k) < s.factor && first < end; k++ {
		phase, turn := s.phase(k), s.turn(k, stretch)
		for c := first; c < end; c++ {
			if !s.has(c, k, phase) {
				continue
			}
			one := placed{copy: int32(k), conversation: int32(c)}
			if k > 0 && stretch >= 0 {
				one.byMs = s.shift(&s.stretches[stretch], s.all[c], turn)
			}
			visit(s.at(one, 0))
		}
	}
}

// shift returns how far a rotation moves a conversation. It stays within the part of its stretch from
// which its later tasks fit the span, or else they would thin out the load.
func (s *Scaled) shift(in *steadyPeriod, c conversation, turn float64) float64 {
	startMs, lastMs := s.pool.spanOf(c)
	lengthMs := min(in.toMs, s.endMs-(lastMs-startMs)) - in.fromMs
	if !(lengthMs > 0) {
		return 0
	}
	return arrival.Micros(in.fromMs + math.Mod(startMs-in.fromMs+float64(turn*lengthMs), lengthMs) - startMs)
}

// at returns a copy of a conversation at one of its tasks.
func (s *Scaled) at(one placed, turn int) placed {
	task := s.all[one.conversation][turn]
	one.turn, one.task = int32(turn), int32(task)
	one.releaseMs = tasks.Moved(s.pool.tasks[task].ReleaseMs, one.byMs)
	return one
}

// Source starts a pass over the tasks, in order of their release.
func (s *Scaled) Source() trace.Source {
	next := s.order()
	return tasks.Func(func() (*trace.Task, error) {
		one, ok := next()
		if !ok {
			return nil, io.EOF
		}
		t := s.pool.fresh(int(one.task), s.pool.mark, int(one.copy)+1)
		tasks.Move(t, one.byMs)
		tasks.Unmeasure(t)
		return t, nil
	})
}

// order starts a pass over the places of the tasks. It reports false after the last.
func (s *Scaled) order() func() (placed, bool) {
	var queue minheap.Of[placed]
	s.place(-1, queue.Push)
	next := 0 // stretch
	return func() (placed, bool) {
		const roundingMs = 0.01
		for next < len(s.stretches) && (len(queue) == 0 || queue[0].releaseMs >= s.stretches[next].fromMs-roundingMs) {
			s.place(next, queue.Push)
			next++
		}
		if len(queue) == 0 {
			return placed{}, false
		}
		one := queue[0]
		if turn := int(one.turn) + 1; turn < len(s.all[one.conversation]) {
			queue[0] = s.at(one, turn)
			queue.Fix(0)
		} else {
			queue.Pop()
		}
		return one, true
	}
}

// Before orders by release. Untimed tasks come first.
func (a placed) Before(b placed) bool {
	return cmp.Or(cmp.Compare(a.releaseMs, b.releaseMs), cmp.Compare(a.copy, b.copy), cmp.Compare(a.task, b.task)) < 0
}

// Report returns the report of the original trace with the totals of this one. It makes no copy.
func (s *Scaled) Report(original *trace.Report) trace.Report {
	r := *original
	r.Tasks = 0
	r.Calls = 0
	r.InputTokens = 0
	r.OutputTokens = 0
	r.Untimed = 0
	r.FirstMs = math.Inf(1)
	r.LastMs = 0
	r.Classes = nil
	r.ImageCalls = 0
	copies := make([]int, len(s.pool.tasks))
	for stretch := -1; stretch < len(s.stretches); stretch++ {
		s.place(stretch, func(one placed) {
			for turn, task := range s.all[one.conversation] {
				copies[task]++
				if ms := s.at(one, turn).releaseMs; math.IsNaN(ms) {
					r.Untimed++
				} else {
					r.FirstMs, r.LastMs = min(r.FirstMs, ms), max(r.LastMs, ms)
				}
			}
		})
	}
	r.FirstMs = min(r.FirstMs, r.LastMs)
	for i, t := range s.pool.tasks {
		count(&r, t, copies[i])
	}
	return r
}

// count adds copies of a task to the totals of a report.
func count(r *trace.Report, t *trace.Task, copies int) {
	r.Tasks += copies
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if n.Kind != trace.LLM || copies == 0 {
			continue
		}
		r.Calls += copies
		r.InputTokens += int64(copies) * int64(n.InputTokens)
		r.OutputTokens += int64(copies) * int64(n.OutputTokens)
		if n.HasImages() {
			r.ImageCalls += copies
		}
		if n.Details == nil || n.Details.Class == "" {
			continue
		}
		if r.Classes == nil {
			r.Classes = map[string]int{}
		}
		r.Classes[n.Details.Class] += copies
	}
}

// CopyBytes estimates the memory of one copy of every task: its nodes, and the ids that it renews.
func (p *Pool) CopyBytes() (bytes float64) {
	const nodeBytes, blockIDBytes, tokenBytes = 600, 8, 4
	var pieces []token.Leaf
	for _, t := range p.tasks {
		for i := range t.Nodes {
			n := &t.Nodes[i]
			pieces = tasks.Pieces(tasks.Pieces(pieces[:0], n.Input, int(n.Keep)), n.Output, 0)
			size := nodeBytes
			for _, l := range pieces {
				size += blockIDBytes*len(l.BlockIDs) + tokenBytes*len(l.Tokens)
			}
			bytes += float64(size)
		}
	}
	return bytes
}
