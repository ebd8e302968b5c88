package trial

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/reprise-sim/reprise/internal/results/study"
)

// A search picks most trials by the outcome of the one before, which leaves cores idle. The idle cores can run guesses:
// trials that are likely to come next. A guess is neither counted nor stored until the search asks for that trial, so
// only the running time depends on the number of cores.

// lookahead holds the trials that have been started before they were asked for.
type lookahead struct {
	ctx            context.Context
	guesses        sync.WaitGroup
	cores          *semaphore.Weighted // the cores available to guesses
	trialsByDigest sync.Map            // the values are functions that run a trial once
}

type guessKey struct{}

// errBusy ends a guess for which no core or no memory is free, or that needs a policy program.
var errBusy = errors.New("no room for a trial ahead of its turn")

// IsGuess reports whether ctx comes from [Runner.Guess] or [Runner.GuessEach]. Such work must leave no record.
func IsGuess(ctx context.Context) bool { return ctx.Value(guessKey{}) != nil }

// LookAhead enables [Runner.Guess] until stop is called, which ends the guesses that still run. Neither LookAhead nor
// stop may be called concurrently with a request for a trial.
func (r *Runner) LookAhead(ctx context.Context) (stop func()) {
	const reservedJobs = 2 // so that wrong guesses do not hold up the search
	if r.jobs <= reservedJobs {
		return func() {}
	}

	ctx, cancel := context.WithCancel(context.WithValue(ctx, guessKey{}, true))
	r.lookahead = &lookahead{ctx: ctx, cores: semaphore.NewWeighted(int64(r.jobs - reservedJobs))}
	return func() {
		cancel()
		r.lookahead.guesses.Wait()
		r.lookahead = nil
	}
}

// Guess may call work in the background, to ask for trials that the search will probably need.
func (r *Runner) Guess(work func(context.Context) error) {
	if ahead := r.lookahead; ahead != nil && ahead.cores.TryAcquire(1) {
		ahead.startGuess(work)
	}
}

// GuessEach is like [Runner.Guess] for each i from 0 to n − 1, but the calls wait for a free core, in that order.
// withdraw cancels the calls that have not started.
func (r *Runner) GuessEach(n int, work func(ctx context.Context, i int) error) (withdraw func()) {
	ahead := r.lookahead
	if ahead == nil {
		return func() {}
	}

	waiting, withdraw := context.WithCancel(ahead.ctx)
	ahead.guesses.Go(func() {
		for i := 0; i < n && ahead.cores.Acquire(waiting, 1) == nil; i++ {
			ahead.startGuess(func(ctx context.Context) error { return work(ctx, i) })
		}
	})
	return withdraw
}

// startGuess runs work in the background, and then releases the core that the caller has acquired.
func (l *lookahead) startGuess(work func(context.Context) error) {
	l.guesses.Go(func() {
		defer l.cores.Release(1)
		_ = work(l.ctx) // the search gets a trial's error when it asks for that trial
	})
}

// runGuess is [Runner.Run] for a guess. It starts no policy program, because a program may have side effects.
func (r *Runner) runGuess(ctx context.Context, spec *Spec) (*study.Trial, error) {
	if t := r.store.peek(spec.Digest); t != nil {
		return t, nil
	}
	if spec.Plan.Program != nil {
		return nil, errBusy
	}
	return r.simulateOnce(ctx, spec)
}

// simulateOnce shares a trial between the search and its guesses, whichever asks first.
func (r *Runner) simulateOnce(ctx context.Context, spec *Spec) (*study.Trial, error) {
	if r.lookahead == nil {
		return r.simulate(ctx, spec)
	}

	// The search tries again if it has joined a guess that found no room to run.
	for {
		runOnce := sync.OnceValues(func() (*study.Trial, error) {
			t, err := r.simulate(ctx, spec)
			if err == errBusy {
				r.lookahead.trialsByDigest.Delete(spec.Digest)
			}
			return t, err
		})

		sharedRun, _ := r.lookahead.trialsByDigest.LoadOrStore(spec.Digest, runOnce)
		t, err := sharedRun.(func() (*study.Trial, error))()
		if err != errBusy || IsGuess(ctx) {
			return t, err
		}
	}
}
