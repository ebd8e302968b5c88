//go:build linux

package suite

// This file repeats two experiments of Zaifeng Pan and others, "AgentReplay: Token-Wise Trace Replay Is Essential for
// Fair Serving System Performance Benchmarking".

import (
	"context"
	"fmt"
)

// measureAgent replays an agent five times with forced tokens and fixed tool times.
func (r *modelRun) measureAgent(ctx context.Context, s *server) error {
	path := s.tracePath("agent")
	if err := newRecordingMaker(s.model).writeAgent(path, r.Loads.Agent); err != nil {
		return err
	}

	run, err := r.replayRepeatedly(ctx, s, "agent", append(words("--tokens exact --warmup 1 -n 5"), path)...)
	if err != nil {
		return err
	}

	variation := fmt.Sprintf("%.2f %%", 100*run.Get("variation.cv_makespan").Num)
	r.set(paperSection, "CV of an agent's time in five replays", "0.45 to 1.3 % in the paper", variation)
	r.report("the agent is replayed")
	return nil
}

// measureTouchedExperts times the decode steps of two batches that differ only in how many experts they touch, and
// simulates them with the same ids.
func (r *modelRun) measureTouchedExperts(ctx context.Context, s *server) error {
	load := r.Loads.Batches
	if !s.model.MoE() || s.model.Routed().Experts != load.OfExperts {
		return nil
	}
	size := load.Sizes[len(load.Sizes)-1]

	var measuredMs, simulatedMs []float64
	for _, touchedExperts := range []int{load.FewExperts, load.ManyExperts} {
		name := fmt.Sprintf("touching-%d", touchedExperts)
		path := s.tracePath(name)
		maker := newRecordingMaker(s.model)
		if err := r.writeBatch(maker, path, size, maker.touchingChoice(touchedExperts)); err != nil {
			return err
		}

		run, err := r.replay(ctx, s, name, append(forcedExperts.flags(s), path)...)
		if err != nil {
			return err
		}
		simulation, err := r.simulate(ctx, s, name+"-simulated", path)
		if err != nil {
			return err
		}

		measured := run.Get("summary." + stepKey).Num
		simulated := simulation.Get(stepKey).Num
		check := fmt.Sprintf("step of %d on %d of %d experts", size, touchedExperts, load.OfExperts)
		r.set(paperSection, check, "the simulation's error", formatErrors(formatMs(measured), measured, simulated))

		measuredMs = append(measuredMs, measured)
		simulatedMs = append(simulatedMs, simulated)
	}

	ratios := fmt.Sprintf("%.2f (simulated: %.2f)", measuredMs[0]/measuredMs[1], simulatedMs[0]/simulatedMs[1])
	r.set(paperSection, "ratio of those steps", "the paper's 0.84 for the MoE kernels", ratios)
	return nil
}
