package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestTheHeadlineNamesARemedyOnlyIfItKnowsTheCause(t *testing.T) {
	const (
		noLoadPasses = `{"fails":0.5}`
		rejected     = `{"code":"rejected","weight":"caution","text":"7 of 90 requests were rejected (a long prompt). Raise --x.",
			"advice":{"text":"Raise --x"}}`
		overload = `{"code":"overload","weight":"caution","text":"It is swamped. To find a remedy, use reprise explain.",
			"advice":{"text":"To find a remedy, use reprise explain"}}`
		idleRemedy = "Relax the SLO, or try faster GPUs"
	)

	// The limit on TPOT is 50 ms, which is 20 tokens per second for each user.
	for name, c := range map[string]struct {
		knee, finding           string
		tokensPerS, userTokensS float64 // at the lowest load
		want                    string
	}{
		"an idle server is slow":       {knee: noLoadPasses, finding: overload, tokensPerS: 3, userTokensS: 16, want: idleRemedy},
		"the lowest load is not light": {knee: noLoadPasses, finding: overload, tokensPerS: 160, userTokensS: 16, want: searchAdvice},
		"an idle server is fast":       {knee: noLoadPasses, finding: overload, tokensPerS: 3, userTokensS: 25, want: searchAdvice},
		"a lower load passes":          {knee: `{"meets":0.5,"fails":1}`, finding: overload, tokensPerS: 3, userTokensS: 25, want: searchAdvice},
		"prompts are too long": {knee: noLoadPasses, finding: rejected, tokensPerS: 3, userTokensS: 25,
			want: "At your load, 7 of 90 requests were rejected (a long prompt). Simulated"},
	} {
		s := startServer(t, fakeRunner(fmt.Sprintf(`{"knees":[%s],"deployments":[{}],"points":[
			{"load":0.5,"purpose":"search","status":"ok","output_throughput_tok_s":%g,"tokens_per_s_per_user":%g},
			{"load":4,"purpose":"given","status":"ok","meets":false,"gpus":1,"findings":[%s]}]}`,
			c.knee, c.tokensPerS, c.userTokensS, c.finding)))

		got := s.postForm("/answer", "tpot", "50")

		headline := visibleText(got["headline"])
		expect.Says(t, name, headline, c.want)
		expect.Equal(t, name+": the remedy for an idle server", strings.Contains(headline, idleRemedy), c.want == idleRemedy)
		expect.Equal(t, name+": a command on the card", strings.Contains(visibleText(got["result-a"]), "reprise explain"), false)
	}
}
