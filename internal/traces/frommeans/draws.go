package frommeans

import (
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/trace"
)

// Draws keeps the traffic that the runs of one study have drawn last, because it does not depend on their fleets. A run
// gets the same calls with it as without. Goroutines may share it, and a nil Draws keeps nothing.
type Draws struct {
	// MostBytes, unless it is 0, limits [Draws.Bytes]. The latest draw stays even so, since its run holds it anyway.
	MostBytes float64

	mu   sync.Mutex
	kept []keptDraw // the one that was used last comes last
}

// mostKept is enough for the samples and the traces of four closed loops: the given one, its longer run and two opposites.
const mostKept = 8

type keptDraw struct {
	key   drawKey
	bytes float64
	value any // a function that returns the draw
}

// drawKey holds all that decides a draw.
type drawKey struct {
	traffic Traffic
	calls   int
	seed    uint64
	// isLoop marks the trace of a closed loop, as opposed to its sample. hasUsers says that it has pauses.
	isLoop, hasUsers bool
}

// keyOf returns the key of a sample. It holds the whole traffic but for what a run notes there, so a new setting
// counts by itself.
func keyOf(t Traffic, calls int, seed uint64) drawKey {
	t.TurnS = 0
	t.MayRunBriefly = false
	t.prompts = [2]int{}
	t.answers = [2]int{}
	t.staggered = false
	return drawKey{traffic: t, calls: calls, seed: seed}
}

// Bytes returns the most memory that the kept draws may take.
func (d *Draws) Bytes() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.bytes()
}

func (d *Draws) bytes() (sum float64) {
	for _, k := range d.kept {
		sum += k.bytes
	}
	return sum
}

// use returns the value that is kept under the key of a draw, which is its own if there was none. It drops the draws
// that have been unused for longest, until the rest fit.
func (d *Draws) use(draw keptDraw) any {
	if d == nil {
		return draw.value
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.kept, func(k keptDraw) bool { return k.key == draw.key }); i >= 0 {
		draw = d.kept[i]
		d.kept = slices.Delete(d.kept, i, i+1)
	}
	d.kept = append(d.kept, draw)
	isTooLarge := func() bool { return d.MostBytes > 0 && d.bytes() > d.MostBytes }
	for len(d.kept) > mostKept || len(d.kept) > 1 && isTooLarge() {
		d.kept = slices.Delete(d.kept, 0, 1)
	}
	return draw.value
}

// once returns the result of draw, which is called only if d does not keep its key.
func once[T any](d *Draws, key drawKey, bytes float64, draw func() (T, error)) (T, error) {
	return d.use(keptDraw{key, bytes, sync.OnceValues(draw)}).(func() (T, error))()
}

// sampleOf is [Traffic.drawUntilFit] by way of t.Draws. Other runs may share the calls of the result.
func (t *Traffic) sampleOf(calls int, seed uint64) (*sample, error) {
	const callBytes = 28
	key := keyOf(*t, calls, seed)
	s, err := once(t.Draws, key, callBytes*float64(calls), func() (*sample, error) { return key.traffic.drawUntilFit(calls, seed) })
	return &sample{Traffic: t, calls: s.calls, tasks: s.tasks}, err
}

// loop returns the trace that the slots or the users of a closed loop repeat. It is [transform.Pooled], so the runs that
// share it also share its sessions, its prefix tree and the copies of its first rounds.
func (t *Traffic) loop(calls int, seed uint64, hasUsers bool) (trace.Trace, error) {
	s, err := t.draw(calls, seed)
	if err != nil {
		return nil, err
	}
	lazy := s.trace(timing{pauses: hasUsers, rests: hasUsers})
	if t.Draws == nil {
		return lazy, nil
	}
	key := keyOf(*t, calls, seed)
	key.isLoop = true
	key.hasUsers = hasUsers
	return once(t.Draws, key, s.loopBytes(), func() (trace.Trace, error) {
		blocks := s.SystemPrompt / s.blockSize()
		s.system = (&source{sample: s}).blocks(blocks*s.blockSize(), blocks)
		return transform.Pooled(lazy), nil
	})
}

// loopBytes returns the most memory that the trace of a closed loop takes.
func (s *sample) loopBytes() float64 {
	const (
		nodeBytes    = 2 * 600 // in its sessions and in their pool
		blockIDBytes = 8
	)
	var added float64
	for _, c := range s.calls {
		added += float64(int(c.input) - max(s.SystemPrompt, int(c.prevPromptTokens)))
	}
	return float64(nodeBytes*len(s.calls)) + blockIDBytes*added/float64(s.blockSize()) + transform.KeptRoundsBytes
}
