// Package cassette finds the recorded response to a request. A [Cassette] is loaded from the call
// log, which has the responses as they were sent, or from a trace, which has their text. It returns
// each response once and explains how an unknown request differs from the closest recorded one.
// HTTP and timing are left to the caller.
package cassette

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// Answer is a recorded response.
type Answer struct {
	Status         int
	StartMs, EndMs float64 // on the tape's clock
	Tape           *journal.Tape
}

// Cassette holds the calls of a recording, and hands out each response at most once. Take is safe for concurrent use.
//
// A call is found by its content, which is all that the model sees, or by its position, which is only how far a
// conversation has come: see [keys]. A tolerant match needs only the position. Volatile words, such as ids and paths,
// change from run to run and are not part of the position.
type Cassette struct {
	mu    sync.Mutex
	calls []*call
	// The calls by their [keys], in recorded order.
	byContent, byPosition map[uint64][]*call
	reportedDiffs         map[[2]uint64]bool // differences that a match has reported
	fields                map[string]bool    // the names of the request fields that any recorded call has
	dates                 recordedDates
	// comparesRest is set if the recording has what [wire.Part].Rest stands for. A rebuilt response lacks that.
	comparesRest bool
	// FromTrace is set if the answers are rebuilt from a trace's text.
	FromTrace bool
	// Altered says how a call log differs from what the recorder wrote, if it does.
	Altered string
}

// call is a recorded request with its response.
type call struct {
	name, session string
	request
	ids, sampling uint64 // digests of the tool call ids and the engines' own sampling parameters
	answer        Answer
	asked         chan struct{} // closed once it is played
}

// add adds a call whose request is complete.
func (c *Cassette) add(one *call) {
	if c.calls == nil {
		c.byContent = map[uint64][]*call{}
		c.byPosition = map[uint64][]*call{}
		c.reportedDiffs = map[[2]uint64]bool{}
		c.fields = map[string]bool{}
	}
	for name := range one.fields {
		c.fields[name] = true
	}
	c.comparesRest = !c.FromTrace && wire.KeepsForms(one.samplingVersion)
	c.dropUnrecordedRest(&one.request)
	k := one.keys()
	one.ids = k.ids
	one.sampling = k.sampling
	one.asked = make(chan struct{})
	c.calls = append(c.calls, one)
	c.byContent[k.content] = append(c.byContent[k.content], one)
	c.byPosition[k.position] = append(c.byPosition[k.position], one)
}

func (one *call) played() bool {
	select {
	case <-one.asked:
		return true
	default:
		return false
	}
}

// Len returns the number of responses.
func (c *Cassette) Len() int { return len(c.calls) }

// FirstUnplayed returns the name of the earliest call whose response has not been taken, or "".
func (c *Cassette) FirstUnplayed() string {
	unplayed := slices.DeleteFunc(slices.Clone(c.calls), (*call).played)
	if len(unplayed) == 0 {
		return ""
	}
	return slices.MinFunc(unplayed, func(a, b *call) int { return cmp.Compare(a.answer.StartMs, b.answer.StartMs) }).name
}

// Models returns the distinct model names, sorted.
func (c *Cassette) Models() (names []string) {
	for _, one := range c.calls {
		names = append(names, one.fields["model"].text)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Match is the response to a request.
type Match struct {
	Answer
	Inexact bool
	// Differences says how the request differs from the recorded one, omitting what earlier matches have reported.
	Differences []string
	// Beside has a channel for each unplayed call that ran at the same time, which closes when that call is played.
	// Only a tolerant match sets it.
	Beside []<-chan struct{}
}

// Take returns an unplayed response to a request. If tolerant is set, any call at the same position in a
// conversation will do, and the response gets the request's volatile words in place of the recorded ones.
// In either mode, dates around now match those around the recording.
func (c *Cassette) Take(q *wire.Request, session string, tolerant bool, now time.Time) (*Match, error) {
	asked := requestOf(q, c.FromTrace)
	if q.Model == "" { // the recording took the model from the response
		asked.fields["model"] = c.calls[0].fields["model"]
	}
	// isBlind is set if the request continues a conversation on the server, but the recording does not say which.
	isBlind := c.dropUnrecordedState(&asked) && (q.Previous != "" || q.Conversation != "")
	c.dropUnrecordedRest(&asked)
	k := asked.keys()
	c.mu.Lock()
	defer c.mu.Unlock()
	// Try the calls with the same content, then those that differ only in dates, then any at the same position.
	samplesOtherwise := func(one *call) bool { return one.samplingVersion > 0 && one.sampling != k.sampling }
	same := slices.DeleteFunc(slices.Clone(c.byContent[k.content]), samplesOtherwise)
	alike := same
	one, differences := closest(alike, &asked, k.ids, session)
	days := calendar{c.dates, now, q.API}
	if one == nil {
		alike = c.byPosition[k.position]
		candidates := alike
		if q.Prompt != "" { // another date in a text prompt changes the position too
			candidates = c.calls
		}
		one = days.firstMatch(unplayed(candidates, k.ids, session), &asked)
	}
	if one == nil {
		one, differences = closest(alike, &asked, k.ids, session)
	}
	isOwn := one != nil && session != "" && one.session == session
	if isBlind && !isOwn && len(alike) > 1 {
		return nil, fmt.Errorf("the recording does not say which of %d conversations on the server such a request continues: record it again", len(alike))
	}
	switch {
	case one != nil && (tolerant || len(differences) == 0): // a match; the other cases explain why there is none
	case len(same) > 0:
		return nil, fmt.Errorf("the recording has this request %s (call %s), and every response has been played", human.Plural(len(same), "time"), same[0].name)
	case one != nil:
		return nil, fmt.Errorf("%w; --tolerant accepts that", describe(one, days.remainders(differences)))
	case tolerant && len(c.byPosition[k.position]) > 0:
		return nil, fmt.Errorf("the request is at the position of call %s, and every response there has been played", c.byPosition[k.position][0].name)
	default:
		return nil, c.explain(&asked, days)
	}
	close(one.asked)
	m := &Match{Answer: one.answer}
	if tolerant {
		c.tolerate(m, one, asked.differences(&one.request))
	}
	return m, nil
}

// dropUnrecordedState removes from a request the fields that name a conversation on the server, if no recorded call has
// them, as in older recordings. It reports whether it removed any.
func (c *Cassette) dropUnrecordedState(asked *request) (dropped bool) {
	for _, name := range []string{"thread", previousField} {
		if _, has := asked.fields[name]; has && !c.fields[name] {
			delete(asked.fields, name)
			dropped = true
		}
	}
	return dropped
}

// dropUnrecordedRest leaves only the text and the arguments of a request's responses, if the recording has no more.
func (c *Cassette) dropUnrecordedRest(r *request) {
	if c.comparesRest {
		return
	}
	for _, m := range r.messages {
		for _, p := range m {
			p.Rest = 0
		}
	}
}

// unplayed returns the calls that are left: first those with these tool call ids, then those of the session.
func unplayed(calls []*call, ids uint64, session string) []*call {
	calls = slices.DeleteFunc(slices.Clone(calls), (*call).played)
	slices.SortStableFunc(calls, func(a, b *call) int {
		return cmp.Or(count(a.ids != ids)-count(b.ids != ids), count(a.session != session)-count(b.session != session))
	})
	return calls
}

// count turns a difference into a sort key, so that equal calls come first.
func count(differs bool) int {
	if differs {
		return 1
	}
	return 0
}

// closest returns the unplayed call that is most like a request: one with its tool call ids, then one with
// the fewest differences, then one of its session, then the first.
func closest(calls []*call, asked *request, ids uint64, session string) (best *call, differences []difference) {
	const enough = 64 // calls to compare
	var least []int
	calls = unplayed(calls, ids, session)
	for _, one := range calls[:min(enough, len(calls))] {
		d, bytes := asked.differences(&one.request), 0
		for _, each := range d {
			bytes += each.size()
		}
		if score := []int{count(one.ids != ids), bytes}; best == nil || slices.Compare(score, least) < 0 {
			best = one
			differences = d
			least = score
		}
		if len(differences) == 0 {
			break
		}
	}
	return best, differences
}

// tolerate completes a tolerant match. It lists the differences not yet reported, puts the request's ids and paths into
// the response, and names the unplayed calls that ran at the same time.
func (c *Cassette) tolerate(m *Match, one *call, differences []difference) {
	m.Inexact = len(differences) > 0
	for _, d := range differences {
		ownAnswer := d.parts[0] != nil && d.parts[0].Role == wire.Assistant // the agent repeats ids that playback replaced
		if !ownAnswer && !c.reportedDiffs[d.key()] {
			c.reportedDiffs[d.key()] = true
			m.Differences = append(m.Differences, fmt.Sprintf("call %s differs in %s", one.name, d))
		}
	}
	var used []alias
	m.Tape, used = substitute(m.Tape, aliases(differences))
	for _, a := range used {
		m.Differences = append(m.Differences, fmt.Sprintf("call %s is answered with %s in place of %s", one.name, a.now, a.recorded))
	}
	for _, other := range c.calls {
		if other.answer.StartMs < m.EndMs && other.answer.EndMs > m.StartMs && !other.played() {
			m.Beside = append(m.Beside, other.asked)
		}
	}
}

// explain says how a request differs from the closest call.
func (c *Cassette) explain(asked *request, days calendar) error {
	var closest *call
	var least []difference
	best := math.MinInt
	for _, one := range c.calls {
		d := days.remainders(asked.differences(&one.request))
		score := -len(d) << 32 // fewest differences, then the longest common prefix in the first
		if len(d) > 0 {
			score += d[0].common()
		}
		if score > best {
			closest = one
			least = d
			best = score
		}
	}
	if least == nil {
		return fmt.Errorf("the recording has this request with another date (call %s), and every response has been played", closest.name)
	}
	return describe(closest, least)
}

// describe returns the error for a request that differs from a call.
func describe(closest *call, least []difference) error {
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
