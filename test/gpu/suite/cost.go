//go:build linux

package suite

import (
	"context"
	"fmt"
	"slices"
)

// forcingMode says what a replay forces. It is also a part of the name of its run.
type forcingMode string

const (
	unforced      forcingMode = "nothing"
	forcedTokens  forcingMode = "tokens"
	forcedExperts forcingMode = "experts" // and tokens
)

// stepKey is the figure for a decode step. Unlike a TPOT, the median gap between tokens leaves out the few steps
// in which a batch fills or empties.
const stepKey = "median_itl_ms"

// decodeStep is the time of one step of a batch.
type decodeStep struct {
	mode      forcingMode
	batchSize int
	ms        float64
}

// flags returns the flags of a replay in this mode.
func (mode forcingMode) flags(s *server) []string {
	switch mode {
	case unforced:
		return words("--tokens length")
	case forcedTokens:
		return words("--tokens exact")
	default:
		return append(words("--tokens exact --experts exact --routes-dir"), s.routesDir)
	}
}

func (r *modelRun) forcingModes() []forcingMode {
	if r.model.MoE() {
		return []forcingMode{unforced, forcedTokens, forcedExperts}
	}
	return []forcingMode{unforced, forcedTokens}
}

// timeDecodeSteps replays each batch in each mode. The recorded experts are chosen evenly, as dummy weights choose
// them, so that all modes give the server the same work.
func (r *modelRun) timeDecodeSteps(ctx context.Context, s *server, modes []forcingMode) ([]decodeStep, error) {
	maker := newRecordingMaker(s.model)

	var steps []decodeStep
	for _, size := range r.Loads.Batches.Sizes {
		path := s.tracePath(fmt.Sprintf("batch-%d", size))
		if err := r.writeBatch(maker, path, size, maker.evenChoice()); err != nil {
			return nil, err
		}

		for _, mode := range modes {
			run, err := r.replay(ctx, s, fmt.Sprintf("batch-%d-%s", size, mode), append(mode.flags(s), path)...)
			if err != nil {
				return nil, err
			}
			steps = append(steps, decodeStep{mode: mode, batchSize: size, ms: run.Get("summary." + stepKey).Num})
		}
	}

	r.report(fmt.Sprintf("the %s server's decode steps are timed", s.role))
	return steps, nil
}

func (r *modelRun) writeBatch(maker *recordingMaker, path string, size int, choose expertChoice) error {
	load := r.Loads.Batches
	return maker.writeBurst(path, slices.Repeat([]int{load.Prompt}, size), load.Output, choose)
}

// addCosts compares the steps of the forcing server with those of the plain one.
func (r *modelRun) addCosts(plainSteps, forcedSteps []decodeStep) {
	for _, plain := range plainSteps {
		batch := fmt.Sprintf("step of %d", plain.batchSize)
		r.set(costSection, batch+", plain server", "", formatMs(plain.ms))

		for _, forced := range forcedSteps {
			if forced.batchSize == plain.batchSize {
				check := fmt.Sprintf("%s, forcing %s", batch, forced.mode)
				r.set(costSection, check, "the plain server", fmt.Sprintf("%+.1f %%", percentAbove(forced.ms, plain.ms)))
			}
		}
	}
}
