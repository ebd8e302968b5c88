package frommeans

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/token"
)

// How far drawn calls may be from the stated means.
const (
	meanTolerance  = 0.01
	shareTolerance = 0.01
)

// call is a drawn call. The fit turns the first three fields into the last three.
type call struct {
	follows       float32 // uniform: below the probability of a successor, the call is one
	added, answer float32 // lognormal with a mean of 1
	pauseMs       float32 // after it

	input, output    int32
	prevPromptTokens int32 // tokens of the previous prompt; −1 for the first call of a conversation
}

// sample is a sequence of calls, in which those of a conversation stand together.
type sample struct {
	*Traffic
	calls []call
	tasks int // conversations
	// system, if set, holds the whole blocks of the system prompt, which the prompts then do not repeat in memory.
	system *token.Seq
}

// draw returns so many calls with the means of t. If the context is too short for an open spread, it lowers
// that spread in t.
func (t *Traffic) draw(calls int, seed uint64) (*sample, error) {
	s, err := t.sampleOf(calls, seed)
	for _, spread := range []float64{0.5, 0.25, 0} {
		if err == nil || !t.OpenSpread || t.addsLittle() {
			break
		}
		t.Spread = spread
		s, err = t.sampleOf(calls, seed)
	}
	return s, err
}

// drawUntilFit draws anew if the fit fails. Conversations join and part in whole steps, so about one draw in a
// hundred has no fit although the means are possible.
func (t *Traffic) drawUntilFit(calls int, seed uint64) (*sample, error) {
	const attempts = 6
	s, err := t.drawOnce(calls, seed, "assumed.")
	for n := 1; n < attempts && err != nil; n++ {
		s, err = t.drawOnce(calls, seed, fmt.Sprintf("assumed.%d.", n))
	}
	return s, err
}

// drawOnce draws from the random streams whose names have a prefix. In a steady load, more calls begin with the
// same draws.
func (t *Traffic) drawOnce(calls int, seed uint64, prefix string) (*sample, error) {
	stream := func(purpose string) *arrival.Rand { return arrival.NewRand(seed, prefix+purpose) }
	follows := stream("follows")
	added := stream("input")
	answer := stream("output")
	pause := stream("pause")
	length := arrival.NewLogNormal(1, t.Spread)
	s := &sample{Traffic: t, calls: make([]call, calls)}
	for i := range s.calls {
		s.calls[i] = call{
			follows: float32(follows.Float64()), added: float32(length.Draw(added)), answer: float32(length.Draw(answer)),
			pauseMs: float32(1000 * t.PauseS * pause.Exponential()),
		}
	}

	// The longest request decides when a job ends, so chance chooses only the order of a job's lengths.
	addedLengths := shuffledQuantiles(length, t.jobCalls, added)
	answerLengths := shuffledQuantiles(length, t.jobCalls, answer)
	for i := range t.jobCalls {
		s.calls[i].added = addedLengths[i]
		s.calls[i].answer = answerLengths[i]
	}

	return s, cmp.Or(s.fitAnswers(), s.fitPrompts())
}

// fitSteps limits the corrections of a fit. Most need fewer than ten.
const fitSteps = 60

// settled reports whether a fit can stop at a relative error.
func settled(err float64) bool { return math.Abs(err) < 0.001 }

// fitAnswers scales the answers until they have their mean.
func (s *sample) fitAnswers() error {
	_, most := s.limits()
	scale := s.Output
	ratio := 0.0
	for step := 0; step < fitSteps && !settled(ratio-1); step++ {
		sum := 0
		for i := range s.calls {
			c := &s.calls[i]
			c.output = int32(tokens(scale, c.answer, most))
			sum += int(c.output)
		}
		ratio = s.Output * float64(len(s.calls)) / float64(sum)
		scale *= ratio
	}
	if s.Spread > 0 && math.Abs(ratio-1) > meanTolerance {
		return s.tooNarrow("output", s.Output)
	}
	return nil
}

// tokens returns a scaled draw as a length from 1 to most.
func tokens(scale float64, draw float32, most int) int {
	return int(max(1, min(math.Round(scale*float64(draw)), float64(most))))
}

// fitPrompts finds the probability of a successor and the tokens that a call adds, with which the
// prompts have their mean and their cached share.
func (s *sample) fitPrompts() error {
	own := s.Input - float64(s.SystemPrompt)
	wanted := s.repeated()
	ends := 1 - wanted // the probability that a conversation ends
	scale := own * ends
	var mean, share float64
	for range fitSteps {
		mean, share = s.lay(1-ends, scale)
		if settled(own/mean-1) && settled((1-wanted)/(1-share)-1) {
			break
		}
		newer := (1 - wanted) / (1 - share)
		ends = min(1, ends*newer)
		scale *= own / mean * min(1, newer)
	}
	hasMean := s.Spread == 0 || math.Abs(own-mean) <= meanTolerance*s.Input
	hasShare := math.Abs(wanted-share)*(own+float64(s.ImageTokens)) <= shareTolerance*s.Prompt()
	switch {
	case hasMean && hasShare:
		return nil
	case s.addsLittle():
		tooHigh := usererr.New("%s of %.4g%% cannot be reached with such short prompts", usererr.This, 100*s.Cached).
			Because("a cache keeps only whole blocks of %d tokens", s.blockSize()).
			Remedy("Lower it, or raise %s.", usererr.Sibling("input"))
		return invalid.Setting("cached", s.Cached, tooHigh)
	}
	return s.tooNarrow("input", s.Input)
}

// addsLittle reports whether a call adds less than two blocks to its conversation.
func (t *Traffic) addsLittle() bool {
	return (t.Input-float64(t.SystemPrompt))*(1-t.repeated()) < float64(2*t.blockSize())
}

func (s *sample) tooNarrow(key string, mean float64) error {
	prompt, answer := s.limits()
	spread := usererr.Sibling("spread")
	message := usererr.New("%s cannot have a mean of %.7g tokens with a %s of %v", usererr.This, mean, spread, s.Spread).
		Because("prompts end at %d tokens and outputs at %d", prompt, answer).
		Remedy("Let the lengths vary less, as with %s, or allow a longer context.", spread.To(0))
	return invalid.Setting(key, mean, message)
}

// lay forms the conversations. It returns the mean of the text behind the system prompt, and the
// share of that and the images that repeats the previous prompt. A prompt that would pass the limit replaces
// the end of the previous one.
func (s *sample) lay(successor, scale float64) (mean, share float64) {
	most, _ := s.limits()
	size, system := s.blockSize(), s.SystemPrompt
	mostTurns := int(3*s.meanTurns()) + 1 // so that the warm-up sees the longest
	if s.Spread == 0 {
		mostTurns *= 2
	}
	var all, repeated, turn, prompt int
	s.tasks = 0
	for i := range s.calls {
		c := &s.calls[i]
		added := tokens(scale, c.added, most-system)
		first := i == 0 || turn == mostTurns || float64(c.follows) >= successor
		if first {
			s.tasks++
			turn = 0
			prompt = system
		}
		if s.Spread == 0 {
			added = max(1, most-prompt)
		}
		kept := (min(prompt, most-added) + s.ImageTokens) / size * size
		prompt = min(prompt+added, most)
		turn++
		all += prompt - system
		c.input = int32(prompt + s.ImageTokens)
		c.prevPromptTokens = -1
		if !first {
			c.prevPromptTokens = int32(kept)
			repeated += max(0, kept-system)
		}
	}
	return float64(all) / float64(len(s.calls)), float64(repeated) / float64(all+s.ImageTokens*len(s.calls))
}
