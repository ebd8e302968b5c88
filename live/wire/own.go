package wire

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/metrics"
)

// takeOwn adds what a message says in a server's own members: JSON fields that OpenAI's API does not have. bare is set
// if the message has no choices, and then those members hold its tokens.
func (a *Answer) takeOwn(r *dialect.Reply, bare bool, atMs float64) *Failure {
	a.From = r.From
	if r.Counted {
		if a.own == nil {
			a.own = &usage.Tokens{}
		}
		before := a.own.Output
		*a.own = usage.Tokens{Prompt: r.Prompt, Output: r.Output, Cached: r.Cached}
		if fresh := r.Output - max(0, before); bare && fresh > 0 { // the count is cumulative
			if err := a.takeLast(r.OutputIDs.Raw, int(fresh), atMs); err != nil {
				return &Failure{Kind: metrics.BrokenStream, Status: a.Status, Detail: err.Error()}
			}
		}
	}
	if r.Finish != "" {
		a.Finish = strings.Clone(r.Finish) // do not retain the whole message
	}
	if r.Experts != "" {
		a.FlatExperts = r.Experts
	}
	if r.Drafted {
		a.AcceptedDrafts = new(r.Accepted)
	}
	if r.Timed {
		a.Times = &ServerTimes{
			QueueMs: optional.Finite(r.QueueMs), PrefillMs: optional.Finite(r.PrefillMs), DecodeMs: optional.Finite(r.DecodeMs),
		}
	}
	return nil
}

// takeLast adds a chunk with the last n ids of a JSON list, or with fewer if the list is shorter. A
// stream may repeat the whole output in every chunk, so the list is read from its end.
func (a *Answer) takeLast(list string, n int, atMs float64) error {
	list = strings.Trim(list, "[] \t\r\n")
	from, found := len(list), 0
	for ; found < n && from > 0; found++ {
		from = strings.LastIndexByte(list[:from], ',')
	}
	a.Repeats = a.Repeats || from > 0 // the list has older ids before the new ones
	a.Chunks = append(a.Chunks, Chunk{atMs, int32(found)})
	if found == 0 {
		return nil
	}
	for text := range strings.SplitSeq(list[from+1:], ",") {
		id, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
		if err != nil {
			return fmt.Errorf("%w: output_ids must hold whole numbers below 2^31, but holds %s", errMalformed, excerpt([]byte(text)))
		}
		a.IDs = append(a.IDs, int32(id))
	}
	return nil
}

// completeUsage fills in the counts that only the server's own members have.
func (a *Answer) completeUsage() {
	switch {
	case a.own == nil:
	case a.Usage == nil && a.own.Prompt >= 0 && a.own.Output >= 0:
		a.Usage = usageOf(*a.own)
	case a.Usage != nil && a.Usage.Details == nil:
		a.Usage.Details = usageOf(*a.own).Details
	}
}
