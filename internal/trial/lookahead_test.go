package trial

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

func TestGuessesWaitForACoreInOrderUntilWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRunner(3, nil) // one core for guesses
		stop := r.LookAhead(t.Context())
		var started []int
		end := make(chan struct{})
		withdraw := r.GuessEach(5, func(_ context.Context, i int) error {
			started = append(started, i)
			<-end
			return nil
		})

		// The first guess ends, and the second takes its core.
		end <- struct{}{}
		synctest.Wait()
		withdraw()
		close(end)
		synctest.Wait()
		stop()

		if !slices.Equal(started, []int{0, 1}) {
			t.Errorf("started %v, want the first two", started)
		}
	})
}
