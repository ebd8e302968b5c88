//go:build e2e

package e2e

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/reprise-sim/reprise/trace/experts"
)

// drawn is a seeded source of calls: the same seed gives the same call.
type drawn struct{ *rand.Rand }

func seeded(seed uint64) drawn { return drawn{rand.New(rand.NewPCG(seed, 0))} }

// ids draws n ordinary token ids.
func (d drawn) ids(n int) []int {
	ids := make([]int, n)
	for i := range ids {
		ids[i] = 4 + d.IntN(vocabulary-4)
	}
	return ids
}

// output draws n output ids with an EOS in the middle of every five.
func (d drawn) output(n int) []int {
	ids := d.ids(n)
	for i := 2; i < n; i += 5 {
		ids[i] = eos
	}
	return ids
}

// routes draws distinct experts for every position and every layer but the first, which is dense;
// a share of the choices is left to the model.
func (d drawn) routes(positions, layers, topK, count int, native float64) *experts.Table {
	t := experts.NewTable(positions, layers, topK)
	for one := range t.Choices() {
		if d.Float64() < native {
			continue
		}
		for i, expert := range d.Perm(count)[:topK] {
			one[i] = uint16(expert)
		}
	}
	for p := range positions {
		clear(choice(t, p, 0))
	}
	return t
}

// punch copies a table and leaves a share of its choices to the model.
func (d drawn) punch(t *experts.Table, native float64) *experts.Table {
	punched := *t
	punched.IDs = slices.Clone(t.IDs)
	for one := range punched.Choices() {
		if d.Float64() < native {
			for i := range one {
				one[i] = experts.Hole
			}
		}
	}
	return &punched
}

// each runs f for 0..n-1 with at most inFlight at once.
func each(t *testing.T, n, inFlight int, f func(i int) error) {
	t.Helper()
	var wg sync.WaitGroup
	slots := make(chan struct{}, inFlight)
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := f(i); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}
