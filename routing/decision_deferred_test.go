package routing_test

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/routing/routingtest"
	"github.com/reprise-sim/reprise/token"
)

// sortingView finds its lightest targets by sorting them all.
type sortingView struct{ *routingtest.View }

func (v sortingView) Ready() (ready []int32, ok bool) {
	for i := range routing.Candidates(v.View) {
		ready = append(ready, int32(i))
	}
	return ready, true
}

func (v sortingView) Lightest(n int) []int32 {
	ready, _ := v.Ready()
	alpha := routing.Defaults().LoadAlpha
	slices.SortStableFunc(ready, func(a, b int32) int {
		return cmp.Compare(routing.Load(v.Loads[a], alpha), routing.Load(v.Loads[b], alpha))
	})
	return ready[:n]
}

func TestALogOfManyCandidatesNeedNotReadThemAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := routing.Defaults()
		s.Mode = rapid.SampledFrom(routing.Policies()).Draw(t, "router").Mode
		v := &routingtest.View{
			Away:  []int{3},
			Price: func(n int64) float64 { return float64(n) },
		}
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 63), 64, 80).Draw(t, "states") {
			v.Loads = append(v.Loads, engine.Load{
				Waiting:       n % 2,
				Running:       n / 2 % 4,
				BlocksUsed:    n / 8,
				BlocksTotal:   9,
				PrefillTokens: n % 5,
			})
			v.Prefixes = append(v.Prefixes, int32(n%3))
		}
		prompt := token.Stream(2, rapid.SampledFrom([]int{9, 300}).Draw(t, "prompt"))
		v.BlockKeys = prompt.FirstKeys(nil, 64, 4)
		var lines [2]string
		for later := range lines {
			d, p := new(routing.Decision), routing.New(s, 1)
			ready, _ := sortingView{v}.Ready()
			for _, i := range ready {
				p.Topology(routing.Change{Worker: i, Targets: []int32{i}}, 0, nil)
			}
			if later == 1 {
				d.SeeLater(sortingView{v}, s.LoadAlpha)
			} else {
				d.SeeInstances(v, s.LoadAlpha)
			}
			c, queued, err := p.Place(&routing.Request{
				Rank:        -1,
				InputTokens: int32(prompt.Len()),
				Prompt:      prompt,
				Decision:    d,
			}, v, 0)
			if err != nil {
				t.Skip(err)
			}
			d.Seen(c, queued)
			d.ChooseInstance(c, 2)
			lines[later] = string(d.AppendJSON(nil))
		}
		if lines[0] != lines[1] {
			t.Fatalf("read at once:\n%s\nread later:\n%s", lines[0], lines[1])
		}
	})
}

func TestANilDecisionIgnoresALargePool(t *testing.T) {
	defer func() {
		if failure := recover(); failure != nil {
			t.Error(failure)
		}
	}()

	var d *routing.Decision
	d.SeeLater(sortingView{&routingtest.View{Loads: make([]engine.Load, 65)}}, 1)
	d.Seen(routing.Choice{}, false)
}
