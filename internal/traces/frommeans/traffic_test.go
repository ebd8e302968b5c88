package frommeans

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

func TestEachMeanMayLieOnItsLimits(t *testing.T) {
	for _, valid := range []Traffic{
		{Input: 1, Output: 1},
		{Input: 1 << 21, Output: 1 << 21, Cached: 0.99, Spread: 10, PauseS: 3600},
		{Input: 100, Output: 1, SystemPrompt: 1},
		{Input: 100, Output: 10, Images: 1, ImageTokens: 90, Context: 200},
	} {
		expect.Says(t, valid, valid.Validate(), "")
	}

	const keys = "input*output*cached*spread*pause_s"
	expect.Says(t, "below", (&Traffic{Input: 0.9, Output: 0.9, Cached: -0.1, Spread: -1, PauseS: -1}).Validate(), keys)
	expect.Says(t, "above", (&Traffic{Input: 1<<21 + 1, Output: 1<<21 + 1, Cached: 0.991, Spread: 11, PauseS: 3601}).Validate(), keys)
}

func TestLongPromptsHaveLongerBlocksAndAJobCachesAPrefix(t *testing.T) {
	expect.Same(t, "blocks", fmt.Sprint((&Traffic{Input: 3999}).blockSize(), (&Traffic{Input: 4000}).blockSize()), "16 64")

	for cached, want := range map[float64]float64{64.5 / 128: 0, 65.0 / 128: 1.0 / 64} {
		expect.Same(t, "repeats count from one token", (&Traffic{Input: 128, SystemPrompt: 64, Cached: cached}).repeatedFraction(), want)
	}

	// Half of the 64 tokens behind the system prompt are new in each call.
	for input, want := range map[float64]bool{80: false, 79: true} {
		traffic := Traffic{Input: input, SystemPrompt: 16, Cached: 48 / input}
		expect.Same(t, input, traffic.addsFewTokens(), want)
	}
}

func TestTheFindingDividesTheCachedTokensByTheirSource(t *testing.T) {
	for want, c := range map[string]struct {
		traffic Traffic
		reused  float64
	}{
		"Lengths are fixed, and arrivals are random*No prompts share tokens.": {Traffic{Input: 100}, 0},
		"vary by 2 times their mean, with prompts of 210 to 640 tokens,": {
			Traffic{Input: 100, ImageTokens: 200, Spread: 2, promptRange: [2]int{210, 640}}, 0},
		"as much as their mean*. 20 % of the tokens are a system prompt. A": {Traffic{Input: 100, Spread: 1, SystemPrompt: 20, Cached: 0.2}, math.NaN()},
		"20 % of the tokens are a system prompt, and 50 % of the tokens repeat a conversation's turn of 9 s before; this fleet reused 60 %.": {
			Traffic{Input: 100, SystemPrompt: 20, Cached: 0.7, PauseS: 9}, 0.6},
	} {
		expect.Says(t, c.traffic, c.traffic.Finding(loadOf(steadyRate), c.reused).Text, want)
	}

	expect.Same(t, "slots make no pause", strings.Contains(chatTraffic().Finding(loadOf(sevenSlots), 0).Text, "s before"), false)
}

func TestAPromptRepeatsTheWholeBlocksOfThePreviousOne(t *testing.T) {
	// The longest prompt has 8 × 20 tokens, of which 16 are the system prompt.
	s := &callSample{
		Traffic: &Traffic{Input: 20, Spread: 1, SystemPrompt: 16},
		calls: []sampledCall{
			{relativeAdded: 4},
			{relativeAdded: 5},
			{relativeAdded: 10},
			{relativeAdded: 99, followUpDraw: 0.5},
		},
	}

	mean, share := s.formConversations(0.5, 10)

	var got [][2]int32
	for _, c := range s.calls {
		got = append(got, [2]int32{c.inputTokens, c.reusedTokens})
	}
	// The third would pass the limit, so it keeps at most 160 − 100 tokens.
	expect.Same(t, "prompts and kept tokens", got, [][2]int32{
		{56, -1},
		{106, 48},
		{160, 48},
		{160, -1},
	})
	expect.Same(t, "conversations", s.numConversations, 2)
	expect.Near(t, "mean", mean, (40+90+144+144)/4.0)
	expect.Near(t, "share", share, (32+32)/418.0)
}

func TestAConversationEndsAfterThreeTimesItsMeanTurnsOrSixWithFixedLengths(t *testing.T) {
	for spread, want := range map[float64]int{
		1: 3*2 + 1,
		0: 2 * (3*2 + 1),
	} {
		s := &callSample{
			Traffic: &Traffic{Input: 1000, Cached: 0.5, Spread: spread},
			calls:   make([]sampledCall, 20),
		}
		s.formConversations(0.5, 1)
		expect.Same(t, spread, 1+slices.IndexFunc(s.calls[1:], func(c sampledCall) bool { return c.reusedTokens < 0 }), want)
	}
}

func TestAnswersMayMissTheirMeanByOnePercent(t *testing.T) {
	for mean, want := range map[float64]string{10.05: "", 10.2: "output cannot have a mean of 10.2"} { // a single answer is a whole number
		s := &callSample{
			Traffic: &Traffic{Input: 1, Output: mean, Spread: 1},
			calls:   []sampledCall{{relativeOutput: 1}},
		}
		expect.Says(t, mean, s.fitOutputs(), want)

		s.Spread = 0
		expect.Says(t, "fixed lengths are rounded", s.fitOutputs(), "")
	}
}

func TestAnOpenSpreadIsLoweredOnlyIfTheContextLeavesItNoRoom(t *testing.T) {
	for _, c := range []struct {
		traffic       Traffic
		lowered, fits bool
	}{
		{Traffic{Input: 3800, Output: 1, Cached: 0.9, Context: 4096, OpenSpread: true}, true, true},
		{Traffic{Input: 3800, Output: 100, OpenSpread: true}, false, true},
		{Traffic{Input: 20, Output: 1, Cached: 0.9, OpenSpread: true}, false, false},
	} {
		c.traffic.Spread = 1

		_, err := c.traffic.drawSample(300, 1)
		expect.Same(t, c, fmt.Sprint(c.traffic.Spread < 1, err == nil), fmt.Sprint(c.lowered, c.fits))
	}
}

func TestTasksAreBuiltFromTheirCallsWithNewBlocksAfterTheSystemPrompt(t *testing.T) {
	s := &callSample{Traffic: &Traffic{Input: 100, SystemPrompt: 40}, calls: []sampledCall{
		{inputTokens: 49, outputTokens: 3, reusedTokens: -1, pauseMs: 7},
		{inputTokens: 80, outputTokens: 1, reusedTokens: 48, pauseMs: 9},
		{inputTokens: 48, outputTokens: 5, reusedTokens: -1},
	}}

	made := s.toTrace(callTiming{hasPauses: true, hasFinalPause: true})
	all, err := tasks.All(made)
	expect.NoError(t, err)
	first, second, rest := all[0].Nodes[0], all[0].Nodes[1], all[0].Nodes[2]
	expect.Same(t, "ids", fmt.Sprint(first.Input.Leaf().BlockIDs, second.Input.Leaf().BlockIDs, all[1].Nodes[0].Input.Leaf().BlockIDs), "[1 2 3 4] [5 6] [1 2 7]")
	expect.Same(t, "links", fmt.Sprint(first.Extends, second.Extends, second.After[0].From, second.After[0].DelayMs, rest.DurationMs, all[1].ID, first.Details == nil), "-1 0 0 7 9t1true")
	r := made.Report()
	expect.Same(t, "report", fmt.Sprint(r.Tasks, r.OutputTokens, r.ImageCalls, r.Independent, made.Header().Extended), "2 9 0 false true")
	expect.Same(t, "ranges", fmt.Sprint(s.promptRange, s.outputRange), "[48 80] [1 5]")

	s.calls = s.calls[2:]
	s.Images = 2
	single := s.toTrace(callTiming{hasFinalPause: true})
	expect.Same(t, "one call with images", fmt.Sprint(single.Report().ImageCalls, single.Report().Independent, single.Header().Extended), "1 false false")
	expect.Same(t, "images change the digest", single.Header().Source.Digest != made.Header().Source.Digest, true)
}
