package synth

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

// plan holds all random draws for one task.
type plan struct {
	releaseMs float64
	group     uint64
	turns     []turn
}

// turn holds one call's new input tokens, output tokens, preceding pause and total prompt length.
type turn struct {
	input, output int32
	thinkMs       float64
	prompt        int64
}

// planner draws plans in order. Each quantity has its own stream (see [arrival.NewRand]), so
// changing output lengths does not move arrivals.
type planner struct {
	spec     Spec
	policies policies
	times    *arrival.Times

	group, input, turnInput, output, turns, think *arrival.Rand
}

func newPlanner(s Spec, p policies) *planner {
	stream := func(purpose string) *arrival.Rand { return arrival.NewRand(s.Seed, "synth."+purpose) }
	return &planner{
		spec:      s,
		policies:  p,
		times:     arrival.NewTimes(p.arrival, stream("arrival")),
		group:     stream("group"),
		input:     stream("input"),
		turnInput: stream("turn_input"),
		output:    stream("output"),
		turns:     stream("turns"),
		think:     stream("think"),
	}
}

// next draws the plan of the next task into p, whose storage it reuses.
func (d *planner) next(p *plan) {
	p.releaseMs = d.times.Next()
	if d.spec.PrefixGroups > 0 {
		p.group = d.group.Below(uint64(d.spec.PrefixGroups))
	}
	first := turn{
		input:  arrival.Tokens(d.policies.input.Draw(d.input)),
		output: arrival.Tokens(d.policies.output.Draw(d.output)),
	}
	first.prompt = int64(d.spec.SystemPrefixTokens) + int64(first.input) + int64(d.spec.imageTokens())
	p.turns = append(p.turns[:0], first)
	for range min(arrival.Tokens(d.policies.turns.Draw(d.turns)), maxTurns+1) - 1 {
		p.turns = append(p.turns, d.later(p.turns[len(p.turns)-1]))
	}
}

// later draws the turn that follows before.
func (d *planner) later(before turn) turn {
	t := turn{
		input:   arrival.Tokens(d.policies.turnInput.Draw(d.turnInput)),
		output:  arrival.Tokens(d.policies.output.Draw(d.output)),
		thinkMs: arrival.Pause(d.policies.think.Draw(d.think)),
	}
	t.prompt = before.prompt + int64(t.input) + int64(d.spec.imageTokens())
	if d.spec.KeepOutput {
		t.prompt += int64(before.output)
	}
	return t
}

// maxTurns limits the calls per task.
const maxTurns = 1_000_000

// latestMs is the latest arrival that a float64 holds with µs precision.
const latestMs = (1 << 53) / 1000

// check refuses a plan that a trace or the memory cannot hold.
func (p *plan) check(s *Spec) error {
	if p.releaseMs > latestMs {
		return usererr.New("it would arrive at %v ms, after the limit of %d ms", p.releaseMs, int64(latestMs)).
			Remedy("Raise the rate, or generate fewer tasks.")
	}
	if len(p.turns) > maxTurns {
		return usererr.New("it would have more than %s turns, which is the limit", human.Count(maxTurns)).
			Remedy("Lower the number of turns.")
	}
	added := int64(s.SystemPrefixTokens)
	for i, t := range p.turns {
		added += int64(t.input) + int64(s.imageTokens())
		if t.thinkMs > latestMs {
			return usererr.Invalid(fmt.Sprintf("the think time of turn %d", i), t.thinkMs, fmt.Sprintf("at most %d ms", int64(latestMs)))
		}
		if all := t.prompt + int64(t.output); all > math.MaxInt32 {
			return usererr.Invalid(fmt.Sprintf("the prompt of turn %d with its output", i), all, "at most 2,147,483,647 tokens")
		}
	}
	if ids := added / int64(s.BlockSize); ids > tasks.MaxBlockIDs {
		return usererr.New("its %s input tokens need %s block ids with a block_size of %d, but a task may have at most %s",
			human.Count(float64(added)), human.Count(float64(ids)), s.BlockSize, human.Count(tasks.MaxBlockIDs)).
			Remedy("Raise block_size, or lower system_prefix_tokens, input, turn_input or turns.")
	}
	return nil
}
