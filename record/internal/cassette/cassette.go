// Package cassette finds the recorded response to a request. A [Cassette] is loaded from the call
// log, which has the responses as they were sent, or from a trace, which has their text. It returns
// each response once and explains how an unknown request differs from the closest recorded one.
// HTTP and timing are left to the caller.
package cassette

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// Answer is a recorded response.
type Answer struct {
	Status  int
	StartMs float64 // request time, on the tape's clock
	Tape    *journal.Tape
}

// Cassette holds the calls of a recording. Take is safe for concurrent use.
type Cassette struct {
	mu    sync.Mutex
	calls []*call
	byKey map[uint64][]*call // in recorded order
	// FromTrace is set if the answers are rebuilt from a trace's text.
	FromTrace bool
	// Altered says how a call log differs from what the recorder wrote, if it does.
	Altered string
}

type call struct {
	name, session string
	request
	answer Answer
	played bool
}

// add adds a call whose request is complete.
func (c *Cassette) add(one *call) {
	if c.byKey == nil {
		c.byKey = map[uint64][]*call{}
	}
	key := one.key()
	c.calls, c.byKey[key] = append(c.calls, one), append(c.byKey[key], one)
}

// Len returns the number of responses.
func (c *Cassette) Len() int { return len(c.calls) }

// Models returns the distinct model names, sorted.
func (c *Cassette) Models() (names []string) {
	for _, one := range c.calls {
		names = append(names, one.fields["model"].text)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Take returns the first unplayed response to a request, preferring the same session.
func (c *Cassette) Take(q *wire.Request, session string) (*Answer, error) {
	asked := requestOf(q, c.FromTrace)
	if q.Model == "" { // the recording took the model from the response
		asked.fields["model"] = c.calls[0].fields["model"]
	}
	same := c.byKey[asked.key()]
	if len(same) == 0 {
		return nil, c.explain(&asked)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(same, func(one *call) bool { return !one.played && one.session == session })
	if i < 0 {
		i = slices.IndexFunc(same, func(one *call) bool { return !one.played })
	}
	if i < 0 {
		return nil, fmt.Errorf("the recording has this request %s (call %s), and every answer has been played", human.Plural(len(same), "time"), same[0].name)
	}
	same[i].played = true
	return &same[i].answer, nil
}

// explain says how a request differs from the closest call.
func (c *Cassette) explain(asked *request) error {
	var closest *call
	var least []difference
	best := math.MinInt
	for _, one := range c.calls {
		d := asked.differences(&one.request)
		score := -len(d) << 32 // fewest differences, then the longest common prefix in the first
		if len(d) > 0 {
			score += d[0].common()
		}
		if score > best {
			closest, least, best = one, d, score
		}
	}
	const most = 3
	var lines []string
	for _, d := range least[:min(most, len(least))] {
		lines = append(lines, d.String())
	}
	if len(least) > most {
		lines = append(lines, fmt.Sprintf("%d more", len(least)-most))
	}
	return fmt.Errorf("the request is not in the recording; it differs from call %s in %s", closest.name, strings.Join(lines, "; "))
}
