package sheet

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/copylaw"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/tracetest"
)

func TestTheSystemPromptIsTheLongestHitOfATwentiethOfTheSessions(t *testing.T) {
	for _, c := range []struct {
		alone map[int32]int
		want  int32
	}{
		{map[int32]int{0: 189, 32: 1, 320: 5, 335: 5}, 320},
		{map[int32]int{0: 190, 32: 1, 320: 10}, 32},
		{map[int32]int{0: 5, 32: 1, 320: 9}, 32},
		{map[int32]int{64: 10, 320: 10, 640: 1}, 320},
	} {
		expect.Same(t, c.alone, (&firstHits{sessionlessByHit: c.alone}).systemPromptTokens(), c.want)
	}

	h := newLogStats().firstHits
	for _, w := range []logRow{
		{timeMs: 2, inputTokens: 100, cachedTokens: 16},
		{timeMs: 1, inputTokens: 300, cachedTokens: 48},
		{timeMs: 1, inputTokens: 200, cachedTokens: 70},
		{timeMs: 1, inputTokens: 200, cachedTokens: 32},
	} {
		w.session = "a"
		h.add(&w)
	}
	expect.Same(t, "the earliest and shortest row of a session, in whole blocks", h.systemPromptTokens(), 64)
}

func TestAHitContinuesTheLatestOrOldestCallThatEndsWithinAStep(t *testing.T) {
	for _, c := range []struct {
		cached, step int32
		nowMs        float64
		oldest       bool
		want         uint64
	}{
		{160, 32, 2, false, 2},
		{160, 32, 2, true, 1},
		{160, 33, 2, false, 3},
		{160, 16, 2, true, 2},
		{100, 16, 2, false, 2},
		{176, 16, 600_000, false, 1},
		{176, 16, 600_001, false, 3},
		{208, 16, 2, false, 0},
	} {
		var all tipIndex
		for i, tokens := range []int32{176, 160, 192} {
			all.add(&sessionTip{
				callContext: &callContext{id: uint64(i + 1), inputTokens: tokens, totalTokens: tokens},
				timeMs:      float64(i),
			})
		}

		var got uint64
		if best := all.take(c.cached, c.step, c.nowMs, c.oldest); best != nil {
			got = best.id
		}

		expect.Same(t, c, got, c.want)
	}
}

func TestASessionsHitComesFromTheCallThatFitsItBest(t *testing.T) {
	h := &sessionHistory{recent: []*callContext{
		{id: 1, inputTokens: 300, totalTokens: 320},
		{id: 2, inputTokens: 448, totalTokens: 500},
		{id: 3, inputTokens: 900, totalTokens: 900},
		{id: 4, inputTokens: 90, totalTokens: 100},
	}}

	for cached, want := range map[int32]uint64{
		320:  2,
		319:  1,
		500:  2,
		501:  3,
		171:  3,
		1801: 3,
	} {
		expect.Same(t, cached, h.hitSource(cached).id, want)
	}
	expect.Same(t, "over twice the longest", h.hitSource(1802) == nil, true)

	for input, want := range map[int32]int32{90: 0, 99: 90, 100: 100} {
		_, tokens := h.contextToExtend(input)
		expect.Same(t, input, tokens, want)
	}

	r := newPromptBuilder(sharingRules{limitsHits: true, systemPromptTokens: 100})
	from, kept := r.resolveHit(h, nil, 5000)
	expect.Same(t, "after missing rows, the last that is more than the system prompt", fmt.Sprint(from.id, kept), "3 900")

	r = newPromptBuilder(sharingRules{})
	r.longestContexts = []*callContext{h.recent[2], h.recent[1]}
	for _, c := range [][3]int32{{500, 2, 500}, {16, 2, 16}, {1000, 3, 900}} {
		from, kept := r.resolveHit(nil, nil, c[0])
		expect.Same(t, "on one common prefix", fmt.Sprint(from.id, kept), fmt.Sprint(c[1], c[2]))
	}
}

func TestASessionRemembers32Calls(t *testing.T) {
	for between, want := range map[int]string{31: "1:1600", 32: "0:0"} {
		text := "ts_s,session_id,isl,cached_tokens,osl\n0,a,1600,0,1\n" + strings.Repeat("1,a,9,0,1\n", between) + "2,a,1700,1600,1"

		all := strings.Fields(describeSharedPrefixes(t, mustRead(t, Options{}, text)))
		expect.Same(t, between, all[len(all)-1], want)
	}
}

func TestInferredSessionsAreNamedAndNumbered(t *testing.T) {
	tr := mustRead(t, Options{}, "ts_s,isl,cached_tokens,osl\n0,320,32,1\n1,480,320,1\n2,500,480,1\n3,99,32,1")

	var got []string
	for _, task := range tracetest.Tasks(t, tr) {
		got = append(got, fmt.Sprint(task.Nodes[0].Session, "#", task.Nodes[0].Turn))
	}

	expect.Same(t, "turns", got, "[request_2#0 request_2#1 request_2#2 request_5#0]")
	expect.Says(t, "notes", describeCallsAndNotes(tr, nil), "sessions inferred*cached tokens of 2 requests")
}

func TestLostHitsAreThoseBeyondWhatIsKeptAndTheSystemPrompt(t *testing.T) {
	r := newPromptBuilder(sharingRules{limitsHits: true, systemPromptTokens: 32})
	r.warmFromMs = 10

	r.countLostTokens(500, 100, 16, 9)
	r.countLostTokens(500, 200, 50, 10)
	r.countLostTokens(500, 16, 16, 11)

	// The first two calls lose 100 − 32 and 200 − 50 tokens. The last two are warm, and miss 500 − 200 and 500 − 16.
	expect.Same(t, "counts", r.hits,
		hitCounts{lostTokens: 68 + 150, warmLostTokens: 150, warmMissedTokens: 300 + 484})

	for _, c := range []struct {
		hits              hitCounts // of 1,000 prompt tokens
		assumptions, says string
	}{
		{hitCounts{}, "[]", "; ."},
		{hitCounts{lostTokens: 4, warmLostTokens: 4}, "[unexplained_hits]", "; [0.4 % of the prompt tokens"},
		{hitCounts{lostTokens: 5, warmLostTokens: 1, warmMissedTokens: 10}, "[unexplained_hits]", "outside the log (0.5 %) count as misses; [0.5 %"},
		{hitCounts{lostTokens: 5, warmLostTokens: 2, warmMissedTokens: 19}, "[unexplained_hits lost_hits]", "count as misses; ."},
		{hitCounts{lostTokens: 5, numOngoingSessions: 12}, "[unexplained_hits]", "12 sessions began before the log; [*unless the fleet would have kept them"},
		{hitCounts{numInferredTurns: 1}, "[unexplained_hits inferred_sessions]", "sessions inferred; ."},
		{hitCounts{numAssumedHits: 2}, "[]", "hits assumed for 2 rows; ."},
		{hitCounts{numAssumedMisses: 2}, "[]", "; [cached tokens are missing in 2 rows"},
	} {
		report := &trace.Report{InputTokens: 1000}

		(&gapFiller{sharingRules: sharingRules{reportedHits: &firstHits{}}}).describeHits(report, c.hits)

		expect.Same(t, c.hits, assumptionsOf(report), c.assumptions)
		expect.Says(t, c.hits, strings.TrimSuffix(fmt.Sprint(report.Summary, "; ", report.Minor), "[]")+".", c.says)
	}
}

func assumptionsOf(r *trace.Report) (names []string) {
	for _, a := range r.Assumptions {
		names = append(names, a.Name)
	}
	return names
}

func TestTheSourceOfSharedPrefixesIsStatedWithWhatItAssumes(t *testing.T) {
	const head = "ts_s,session_id,isl,cached_tokens,osl\n"
	for _, c := range []struct {
		o             Options
		rows, summary string
		assumptions   []string
	}{
		{Options{}, "0,a,64,0,1\n1,a,96,64,1", "shared prefixes from logged sessions and cached tokens (40 %)", nil},
		{Options{}, "0,a,64,,1\n1,a,96,,1", "shared prefixes assumed from logged sessions", []string{tasks.SessionsOnly}},
		{Options{Sharing: SharingSessions}, "0,a,64,,1\n1,a,96,,1", "shared prefixes assumed from logged sessions", nil},
		{Options{}, "0,a,64,,1", "lengths only, so no prompts share a prefix", []string{tasks.LengthsOnly}},
		{Options{}, "0,a,64,0,1", "lengths only, so no prompts share a prefix", nil},
		{Options{Logged: true}, "0,a,64,,1", "lengths only, so no prompts share a prefix", nil},
		{Options{SharedPrefix: 16}, "0,a,64,,1", "all prompts start with the same 16 tokens", nil},
	} {
		r := mustRead(t, c.o, head+c.rows).Report()
		expect.Same(t, c.rows, fmt.Sprint(r.Summary, assumptionsOf(r)), fmt.Sprint(c.summary, c.assumptions))
	}

	checkLogs(t, []logCase{
		{text: head + "0,a,64,0,1\n1,a,96,64,1\n2,a,99,,1\n3,b,99,,1", says: "missing in 1 row, so each is assumed*! cached tokens are missing in 1 row, which is taken for no hit"},
	})

	for sessions, want := range map[int]bool{100: true, 99: false} {
		c, s := newLogStats(), sharingRules{turnsBySession: map[uint64]int32{1: 2}}
		c.firstHits.gcdTokens = 4096
		for i := range uint64(sessions) {
			c.firstHits.bySession[i] = firstHit{}
		}

		c.limitHits(&s)

		expect.Same(t, "one session in a hundred has turns", fmt.Sprint(s.madeUpSessions, s.cacheStep, s.reportedHits == nil), fmt.Sprint(want, 2048, true))
	}
}

func TestSessionsAreUnderWayIfTenHistoriesCrowdTheStart(t *testing.T) {
	begun := func(atMs float64, own int32) earlyCall { // each computes 100 tokens
		return earlyCall{trace.History{BeforeLog: true, Tokens: 16 + own, Common: 16}, atMs, 116 + own}
	}
	end := earlyCall{trace.History{Tokens: 999}, 100, 999}

	for name, c := range map[string]struct {
		calls []earlyCall
		n     int
		want  string
	}{
		"ten":                        {[]earlyCall{begun(5, 11)}, 10, "10 20"},
		"nine":                       {[]earlyCall{begun(5, 11), begun(5, 0)}, 9, "0 0"},
		"only a tenth of the work":   {[]earlyCall{begun(5, 10)}, 10, "0 0"},
		"all at once":                {[]earlyCall{begun(0, 99)}, 10, "0 0"},
		"as many in the second half": {[]earlyCall{begun(49, 60), begun(50, 50)}, 5, "0 0"},
		"fewer there":                {[]earlyCall{begun(49, 61), begun(50, 50)}, 5, "10 100"},
	} {
		expect.Same(t, name, fmt.Sprint(append(earlyCalls(slices.Repeat(c.calls, c.n)), end).ongoingSessions()), c.want)
	}
}

func TestAThirdOfTheEarlyPromptsMustBeLongToGetAHistory(t *testing.T) {
	first := func(atMs float64, input int32) earlyCall {
		return earlyCall{trace.History{BeforeLog: true}, atMs, input}
	}

	for _, c := range []struct {
		short, later int
		want         int32
	}{{2, 10, 500 - 30}, {3, 10, 0}, {2, 9, 0}} {
		// Two turns add 20 and 40 tokens. A third repeats only the system prompt.
		o := earlyCalls{
			first(50, 500),
			{trace.History{Tokens: 80, AgeMs: 50}, 60, 100},
			{trace.History{Tokens: 60, AgeMs: 5}, 60, 100},
			{trace.History{Tokens: 16, Common: 16}, 60, 999},
		}
		o = slices.Concat(o, slices.Repeat(earlyCalls{first(1, 100)}, c.short), slices.Repeat(earlyCalls{first(51, 100)}, c.later))

		o.guessHistories()

		expect.Same(t, c, o[0].Tokens, c.want)
	}
}

func TestAnEarlyCallKnowsItsHistoryAndItsAge(t *testing.T) {
	text := "ts_s,session_id,isl,cached_tokens,osl\n100.5,new,99,32,1\n" +
		generateLines(10, func(i int) string { return fmt.Sprintf("%d,s%d,900,%d,1", 101+i, i, 320+16*i) }) + "130,s0,999,896,1\n700.4,s1,999,896,1\n700.5,s2,999,896,1"
	tr := mustRead(t, Options{}, text)

	var got []string
	for _, i := range []int{0, 1, 11, 12, 13} {
		if d := tracetest.Tasks(t, tr)[i].Nodes[0].Details; d != nil {
			got = append(got, fmt.Sprint(i, d.History.Tokens, d.History.Common, d.History.BeforeLog, d.History.AgeMs))
		}
	}

	// The ages are 101 − 100.5, 130 − 101 and 700.4 − 102 s. The last session appears after 110 − 100.5 s.
	expect.Same(t, "histories of the first ten minutes", got, "[1 320 32 true 500 11 896 32 false 29000 12 896 32 false 598400]")
	expect.Same(t, "four times the last session's delay", tr.Report().OpeningMs, 4*9500)
}

func TestHistoriesOfEqualLengthAreNoSystemPrompt(t *testing.T) {
	for name, c := range map[string]struct {
		lengths, later int // distinct hits of the first 30 sessions, and the sessions after those
		laterHit, want int32
		gapMs          float64
	}{
		"new sessions hit nothing":  {lengths: 3, later: 10, gapMs: 1000, want: 0},
		"they hit a system prompt":  {lengths: 3, later: 10, gapMs: 1000, laterHit: 64, want: 64},
		"too few new sessions":      {lengths: 3, later: 9, gapMs: 1000, want: 1920},
		"a prompt goes out of use":  {lengths: 1, later: 10, gapMs: 1000, want: 1600},
		"the hits last for an hour": {lengths: 3, later: 10, gapMs: 120_000, want: 1920},
	} {
		h := newLogStats().firstHits
		for i := range 30 + c.later {
			w := logRow{
				session:      fmt.Sprint(i),
				timeMs:       float64(i) * c.gapMs,
				inputTokens:  2000,
				cachedTokens: c.laterHit,
			}
			if i < 30 {
				w.cachedTokens = int32(1600 + 160*(i%c.lengths))
			}
			h.add(&w)
		}

		expect.Equal(t, name, h.systemPromptTokens(), c.want)
	}
}

// Twenty sessions appear in the first think time of 20 s, and some more in the second. All first prompts are alike.
func TestASurplusOfEarlySessionsIsUnderWayInTheOpposite(t *testing.T) {
	for later, want := range map[int]int{0: 20, 5: 15, 11: 0} {
		tr := mustRead(t, Options{}, "ts_s,session_id,isl,osl\n"+
			generateLines(20, func(i int) string { return fmt.Sprintf("%d.5,s%d,900,1\n%d.5,s%d,950,1", i, i, i+20, i) })+
			generateLines(later, func(i int) string { return fmt.Sprintf("%d.7,new%d,900,1", i+21, i) }))
		expect.Equal(t, "the log itself starts cold", tr.Report().OpeningMs, 0)

		warm, err := tasks.WithOppositeAssumption(tr, tasks.NewSessions)
		expect.NoError(t, err)

		underWay := 0
		for _, task := range tracetest.Tasks(t, warm) {
			if d := task.Nodes[0].Details; d != nil && d.History.BeforeLog {
				underWay++
			}
		}
		expect.Equal(t, later, underWay, want)
	}
}

func TestCopiesOfALogKeepItsHits(t *testing.T) {
	const log = "timestamp,session_id,input_tokens,cached_tokens,output_tokens\n0,a,64,0,20\n1,b,70,32,1\n2,a,120,80,1"
	for _, o := range []Options{
		{Sharing: SharingLogged},
		{Sharing: SharingSessions},
		{Sharing: SharingSessions, SharedPrefix: 32},
	} {
		expect.Equal(t, o, copylaw.Check(t, mustRead(t, o, log)) > 0, true)
	}
}
