package live

import (
	"context"
	"errors"
)

// Interleave runs the repetitions of two replays in the order A B B A A B …, so that a slow
// drift of the machines affects both alike. Both must have the same number of repetitions.
// The results are those of [Replay.Run].
func Interleave(ctx context.Context, a, b *Replay) (results [2]*Result, err error) {
	sides := [2]*Replay{a, b}
	for i, r := range sides {
		defer r.close()
		results[i] = &Result{}
		if err == nil {
			err = r.leadIn(ctx)
		}
	}
	for turn := 0; err == nil && turn < 2*a.settings.Repetitions && ctx.Err() == nil; turn++ {
		side := (turn + 1) / 2 % 2 // 0, 1, 1, 0, 0, 1, …
		var one *Repetition
		one, err = sides[side].repeat(ctx, turn/2+1)
		if one != nil {
			results[side].Repetitions = append(results[side].Repetitions, one)
		}
	}
	for _, r := range results {
		r.Interrupted = ctx.Err() != nil
	}
	err = errors.Join(err, a.Abort(), b.Abort())
	// Both sides replace their earlier runs or neither does, so that the folders stay comparable.
	finished := err == nil && results[0].finished(a.settings.Repetitions) && results[1].finished(a.settings.Repetitions)
	return results, errors.Join(err, a.folders.conclude(results[0], finished), b.folders.conclude(results[1], finished))
}
