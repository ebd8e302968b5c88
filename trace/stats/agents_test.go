package stats_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/trace/formats"
	"github.com/reprise-sim/reprise/trace/internal/tracetest"
	"github.com/reprise-sim/reprise/trace/stats"
)

// The four calls take 1 + 4 + 3 + 1 s. The sub-agents run side by side, so the critical path lacks the 3 s.
func TestSubAgentsShortenTheCriticalPath(t *testing.T) {
	const conversation = `{"id":"c","block_size":4,"hash_id_scope":"local","requests":[
{"t":0,"in":8,"out":2,"hash_ids":[1,2],"api_time":1},
{"t":5,"type":"subagent","agent_id":"x","duration_ms":4000,"requests":[{"t":0,"in":8,"out":1,"hash_ids":[1,7],"api_time":4}]},
{"t":4,"type":"subagent","agent_id":"y","duration_ms":3000,"requests":[{"t":0,"in":4,"out":1,"hash_ids":[8],"api_time":3}]},
{"t":7,"in":13,"out":2,"hash_ids":[1,2,3],"api_time":1}]}`

	s := statsOfFile(t, tracetest.File(t, "c.json", conversation), formats.Options{}, stats.Options{})

	a := s.Agents
	got := fmt.Sprint(a.SubAgents, a.Depth.Max, a.FanOut.Max, a.Growth.Max, a.ByTurn, a.CriticalPath.Max, a.Serial.Max, a.InFlight.Peak, s.Sharing.Shared, s.Edges)
	if want := "2 1 2 5 [{0 3 16 4} {1 1 5 8}] 6000 9000 1 1 {4 0 0 4}"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestConcurrentTasksEvictEachOtherInOrderOfTime(t *testing.T) {
	var rows string
	for i := range 4 {
		rows += fmt.Sprintf(`{"timestamp":%d,"session_id":"%d","output_length":1,"hash_ids":[%[2]d]}`+"\n", i, i%2)
	}

	for order, want := range map[string]int{stats.ByTask: 2, stats.ByTime: 0} {
		if got := statsOfFile(t, tracetest.File(t, "t", rows), formats.Options{}, stats.Options{Order: order}).Sharing.Curve.At(1).Hits; got != want {
			t.Errorf("by %s: %d hits, want %d", order, got, want)
		}
	}
}

func TestSessionsWithoutDurationsOverlap(t *testing.T) {
	var rows string
	for i := range 2 {
		rows += fmt.Sprintf(`{"timestamp":%d,"session_id":"%[1]d","output_length":100,"hash_ids":[%[1]d]}`+"\n", i)
		rows += fmt.Sprintf(`{"delay":0,"session_id":"%d","output_length":100,"hash_ids":[%[1]d]}`+"\n", i)
	}

	s := statsOfFile(t, tracetest.File(t, "t", rows), formats.Options{}, stats.Options{Order: stats.ByTime}).Sharing

	for blocks, want := range map[int]int{1: 0, 2: 2} {
		if got := s.Curve.At(blocks).Hits; got != want {
			t.Errorf("%d blocks: %d hits, want %d", blocks, got, want)
		}
	}
}

func TestLinesBetweenBendsFollowTheCurve(t *testing.T) {
	s := statsOfFile(t, "../../examples/mooncake.jsonl.gz", formats.Options{}, stats.Options{}).Sharing
	bends := s.Curve.Bends(0.001)

	for i, to := range bends[1:] {
		for from, size := bends[i], bends[i].Blocks; size < to.Blocks; size++ {
			line := from.HitRate + (to.HitRate-from.HitRate)*float64(size-from.Blocks)/float64(to.Blocks-from.Blocks)
			if exact := s.Curve.At(size).HitRate; math.Abs(line-exact) > 0.001 {
				t.Fatalf("%d blocks: %v, want %v", size, line, exact)
			}
		}
	}

	if last := bends[len(bends)-1]; last.Hits != s.Hits {
		t.Errorf("the curve ends with %d of %d hits", last.Hits, s.Hits)
	}
}

// Context growth is negative when an agent compacts its context.
func TestBarsFormatNegativeEdges(t *testing.T) {
	d := &stats.Distribution{
		Count:   1,
		Buckets: []stats.Bucket{{From: -120_000, To: 1, Count: 1}},
	}
	if got := d.Bars(4); !strings.HasPrefix(got, "-120,000 ") {
		t.Errorf("got %q, want the edge -120,000", got)
	}
}
