package enginelog

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// vLLM logs every 10 s by default. Lines that come sooner are of several servers, unless their gaps are regular and
// their hit rates continuous, as those of one server with a shorter VLLM_LOG_STATS_INTERVAL are.

const (
	soonSeconds = UsualSeconds - 1 // times are rounded to seconds
	byChance    = 3                // so many lines show nothing
)

// beat is what tells one periodic line from another.
type beat struct{ at, prompt, output, hits float64 }

// cadence follows the times of the periodic lines that have one name and one rank.
type cadence struct {
	recent []beat  // those of the last interval, and the one before
	gap    float64 // the latest after a busy line

	lines, soon, outOfTurn, repeated int
	soonSum                          float64 // of those gaps
}

func (c *cadence) add(s *Sample) {
	now := beat{s.At, s.prompt, s.Output, s.Hits}
	c.lines++
	c.recent = append(c.recent, now)
	for len(c.recent) > 2 && (math.Abs(now.at-c.recent[1].at) >= UsualSeconds || len(c.recent) > mostServers) {
		c.recent = c.recent[1:]
	}
	if len(c.recent) == 1 || now.at == 0 {
		return
	}
	last, intervalAgo := c.recent[len(c.recent)-2], c.recent[0]
	if last.prompt+last.output == 0 { // an idle engine logs nothing
		return
	}
	gap := now.at - last.at
	isUneven := gap <= 0 || math.Abs(gap-c.gap) > 1 && c.gap <= UsualSeconds
	alternates := math.Abs(now.hits-last.hits) > float64(3*math.Abs(now.hits-intervalAgo.hits))+0.01
	c.gap = gap
	if math.Abs(gap) >= soonSeconds {
		return
	}
	c.soon++
	c.soonSum += gap
	if isUneven || alternates || s.Server.overlaps || s.Server.Partial {
		c.outOfTurn++
	}
	if now == last {
		c.repeated++
	}
}

func (c *cadence) isOften(n int) bool { return n > byChance && 3*n > c.lines }

var (
	errRepeated = usererr.New("the log repeats its throughput lines").
			Remedy("Remove the duplicates, or export the log again with each line once.")
	errReversed = usererr.New("only a part of the log has its newest lines first").
			Remedy("Sort all lines by time.")
	errMixed = usererr.New("the log's lines cannot be assigned to servers, because its later part mixes several without their names").
			Remedy("Start each line with its server's name, as kubectl logs --prefix does.")
)

// judgeTimes notes what the times of an engine's lines show, for the next reading of them.
func (r *reader) judgeTimes(from *Source) {
	c, server := &from.cadence, from.Server
	switch {
	case c.isOften(c.repeated):
		r.log.Refusal = errRepeated
	case from.backward > 1: // time runs backwards once where the log of another pod follows
		r.log.Refusal = errReversed
	case c.isOften(c.outOfTurn) && !server.Mixed:
		r.mixed[server.Name] = true
		r.log.Refusal = errMixed
	case c.isOften(c.soon):
		r.seconds[server.Name] = math.Max(1, c.soonSum/float64(c.soon))
	}
}

// likeliest returns the engine of this rank, among those of a mixed server, that a line continues best. That is a new
// one if all have just logged.
func (from *Source) likeliest(s *Sample) (best *Source) {
	const apart = mostRanks + 1
	least := math.Inf(1)
	rank := from.Rank
	for ; from.Server.sources[rank] != nil; rank += apart {
		other := from.Server.sources[rank]
		gap := s.At - other.last.At
		off := math.Abs(math.Remainder(gap, UsualSeconds)) + math.Abs(max(0, s.Hits)-other.last.hitRate)
		isDue := math.Abs(gap) >= soonSeconds || len(from.Server.sources) >= mostServers
		if isDue && off < least {
			best = other
			least = off
		}
	}
	if best != nil {
		return best
	}
	if !from.Server.Partial {
		from.Server.Further = max(from.Server.Further, rank/apart)
	}
	return from.Server.source(rank)
}
