package metrics

import (
	"math/rand/v2"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestLedgerReleasesRowsInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var l Ledger
	var open []int32
	out, most := int32(0), 0

	for range 20_000 {
		if len(open) == 0 || (len(open) < 600 && random.IntN(2) == 0) {
			n := l.Open(Label{}, float64(l.Len()), 1, 1)
			open = append(open, n)
			continue
		}

		i := random.IntN(min(len(open), 300))
		l.Row(open[i]).EndAt(Cancelled, ClientCancelled, 0, nil, nil, false)
		open = append(open[:i], open[i+1:]...)

		l.HandOut(func(n int32, r *Row) {
			if n != out || r.ArrivalMs != float64(n) {
				t.Fatalf("row %d arrived at %v came out instead of %d", n, r.ArrivalMs, out)
			}
			out++
		})
		most = max(most, len(l.chunks)+len(l.freeChunks))
	}

	if len(open) > 0 && out > open[0] {
		t.Errorf("row %d came out though it is open", open[0])
	}
	if live := l.Len() - int(out); live > 4000 || most > 20 {
		t.Errorf("%d rows live, %d chunks held", live, most)
	}

	seen := 0
	l.OpenRows(func(n int32, r *Row) {
		if n != open[seen] {
			t.Errorf("open row %d, want %d", n, open[seen])
		}
		seen++
	})
	if seen != len(open) {
		t.Errorf("%d open rows, want %d", seen, len(open))
	}
}

func TestARowWithAPendingHandOffIsHeldUntilTheRunEnds(t *testing.T) {
	var l Ledger
	for n := range int32(3) {
		l.Row(l.Open(Label{Line: n}, 0, 1, 1)).Status = Completed
	}
	l.Row(1).Handoff = &Handoff{Pending: true}
	l.Row(2).Status = Open

	held := func() (lines []int32) {
		l.HandOut(func(int32, *Row) {})
		l.Held(func(r *Row) bool {
			lines = append(lines, r.Line)
			return true
		})
		return lines
	}
	expect.Same(t, "pending", held(), "[1 2]")

	l.EndHandoffs()
	expect.Same(t, "ended", held(), "[2]")
	expect.Same(t, "open", []bool{l.IsOpen(1), l.IsOpen(2)}, "[false true]")

	l.Row(2).Status = Failed
	expect.Same(t, "failed", l.IsOpen(2), false)
}
