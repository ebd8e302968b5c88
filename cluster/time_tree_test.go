package cluster

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestATimeTreeFindsTheInstancesThatAreDue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a timeTree
		plain := slices.Repeat([]float64{math.Inf(1)}, 200)

		for range 30 {
			i, ms := rapid.IntRange(0, 199).Draw(t, "instance"), rapid.SampledFrom([]float64{1, 2, 3, math.Inf(1), math.Inf(-1)}).Draw(t, "ms")
			a.set(i, ms)
			plain[i] = ms

			var due idSet
			a.collectDue(2, &due)
			next := -1
			for i, ms := range slices.Backward(plain) {
				if ms <= 2 {
					next = i
				}
				if due.firstFrom(i) != next || a.at(i) != ms {
					t.Fatalf("instance %d is at %v and the next due one is %d; want %v and %d", i, a.at(i), due.firstFrom(i), ms, next)
				}
			}
			if a.earliest() != slices.Min(plain) {
				t.Fatalf("earliest %v of %v", a.earliest(), plain)
			}
		}
	})
}

func TestRequestsInTransitArriveInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q transitQueue
		var plain []delayedRequest
		for row, dueMs := range rapid.SliceOf(rapid.IntRange(0, 9)).Draw(t, "times") {
			u := delayedRequest{dueMs: float64(dueMs)}
			u.request.Row = int32(row)
			q.push(u)
			plain = append(plain, u)
		}

		q.remove(2)

		slices.SortFunc(plain, func(a, b delayedRequest) int { return a.compare(&b) })
		for _, want := range plain {
			if want.request.Row != 2 && q.pop().request.Row != want.request.Row {
				t.Fatalf("row %d is not next", want.request.Row)
			}
		}
	})
}
