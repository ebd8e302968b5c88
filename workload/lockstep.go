package workload

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// A forward pass that computes a prompt delays every answer in its batch. So a user who is ahead waits for those
// behind, and answers of equal length then end together. Users who repeat similar tasks thus gather into a convoy (lock
// step), wherever they began, whereas answers of varying length break a convoy up. This file detects convoys, because
// their results may not hold for real users.

// areAlike reports whether the output tokens of the tasks vary too little to break up a convoy.
func (c *cappedTimelines) areAlike() bool {
	var outputs metrics.Moments
	for _, task := range c.each {
		outputs.Add(float64(task.outputTokens))
	}
	return variesLittle(&outputs)
}

func variesLittle(outputs *metrics.Moments) bool {
	const leastVariation = 0.08 // standard deviation ÷ mean
	return outputs.Std() < leastVariation*outputs.Mean
}

// judgeLockStep returns a finding if users whose tasks are alike start them together far more often than independent
// users would. It counts the pairs of starts that are near each other, and divides by the count for random starts
// (Ripley's K function).
func (m *meter) judgeLockStep(s *metrics.Summary) (found metrics.Findings) {
	const (
		near       = 0.02 // as a share of the task time
		leastPairs = 5    // pairs that chance would give, so that their count means something
	)
	// likeStarts holds the start times of the similar tasks. Each of the other slots starts one task per task time, so
	// the chance that it starts one just before a given start equals the constant near.
	starts := slices.DeleteFunc(slices.Clone(m.likeStarts), func(ms float64) bool { return !s.Measured.Contains(ms) })
	byChance := float64(len(starts)) * float64(m.driver.profile.slots-1) * near
	if byChance < leastPairs {
		return nil
	}
	slices.Sort(starts)
	nearMs := float64(near * s.Tasks.TaskTimeMs())
	leastRatio := 4.0
	if m.isStaggered() {
		// These are clients that were ramped up one by one. The prompts of a large convoy take much of the task time,
		// which spreads its starts and keeps the ratio low. But with many slots the ratio also varies little by chance,
		// so four standard deviations above 1 suffice.
		deviation := 1 / (float64(m.driver.profile.slots) * math.Sqrt(near))
		leastRatio = min(leastRatio, max(1.4, 1+float64(4*deviation)))
		nearMs = float64(near * s.Tasks.Makespan.Mean)
	}
	var pairs, first int
	for i, ms := range starts {
		for starts[first] < ms-nearMs {
			first++
		}
		pairs += i - first
	}
	ratio := float64(pairs) / byChance
	if !(nearMs > 0) || ratio < leastRatio {
		return nil
	}
	change := "more"
	if s.RankWait != nil { // in a convoy, DP ranks compute their prompts at once instead of waiting for each other's
		change = "fewer"
	}
	if m.isStaggered() {
		found.Add("lock_step", "The clients started one after the other but became synchronized, because their outputs are about equally long: they start together %.1f times as often as by chance. "+
			"A fleet may serve far %s requests whose outputs vary.", ratio, change)
		return found
	}
	repeated := "one " + m.task()
	if tasks := len(m.driver.profile.users.order); tasks > 1 {
		repeated = human.Plural(tasks, m.task()) + " with about the same output tokens"
	}
	found.Add("lock_step", "The users became synchronized, because they repeat %s: they start together %.0f times as often as by chance. "+
		"A fleet may serve far %s users whose outputs vary: record more tasks, with outputs of real lengths.", repeated, ratio, change)
	return found
}
