package ranking

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

var jobWithDeadline = withSLO(burstJob, metrics.SLA{E2EMs: new(3.6e6)})

func TestASetupThatLosesWorkWinsOnlyIfItLosesLittleAndSavesMuch(t *testing.T) {
	// The complete setup serves 100,000 tokens in 100 s, for $1.
	for _, c := range []struct{ name, lossy, want string }{
		{name: "0.9 % lost, and 5.1 % saved", lossy: "0.949 100000 89100", want: "lossy"},
		{name: "0.9 % lost, and 4.9 % saved", lossy: "0.951 100000 89100", want: "complete"},
		{name: "1.1 % lost, and 70 % saved", lossy: "0.3 100000 88900", want: "complete"},
		{name: "as cheap, and twice as fast", lossy: "1 50000 89100", want: "lossy"},
		{name: "as cheap, and a little faster", lossy: "1 85000 89100", want: "complete"},
		{name: "dearer, and twice as fast", lossy: "1.01 50000 89100", want: "complete"},
		{name: "an unknown loss", lossy: "0.3 100000 -", want: "complete"},
	} {
		for meets, sweep := range map[string]study.Sweep{"true": jobWithDeadline, "false": burstJob} {
			s, k := rank(sweep, `
				setup    out   meets findings $ end    in
				complete 10000 true  overload 1 100000 90000
				lossy    10000 `+meets+` rejected,overload `+c.lossy)

			expect.Equal(t, c.name+", with the verdict "+meets, nameOf(s, k.Chosen()), c.want)
		}
	}
}

func TestTwoLossesCompareByTheirSize(t *testing.T) {
	s, k := rank(jobWithDeadline, `
		setup $ end in  out findings
		short 3 30  650 100 rejected
		long  5 60  900 100 rejected`)

	expect.Equal(t, "chosen", nameOf(s, k.Chosen()), "long")
	expect.Equal(t, "the cheaper setup", nameOf(s, k.Choice.Loss.Trial), "short")
	expect.Near(t, "its loss", k.Choice.Loss.Share, 0.25)
}

func TestTimedClientsLoseNoWorkByBeingSlower(t *testing.T) {
	checkCases(t, []rankingCase{
		{
			name:  "a third of the requests, whose mean length is 2 % less by chance",
			sweep: withSLO(fixedClients, limitOnTTFT),
			trials: `
				setup $/h sent done in      out    findings weight
				fast  5   3000 3000 2700000 300000
				slow  1   1000 1000 880000  100000 clipped  note`,
			wantChosen: "slow",
		},
		{
			name:  "the same, but over 1 % of the answers are clipped",
			sweep: withSLO(fixedClients, limitOnTTFT),
			trials: `
				setup $/h sent done in      out    findings weight
				fast  5   3000 3000 2700000 300000
				slow  1   1000 1000 880000  100000 clipped  caution`,
			wantChosen: "fast",
		},
		{
			name:  "few rejected prompts that hold a fifth of the tokens",
			sweep: withSLO(fixedClients, limitOnTTFT),
			trials: `
				setup $/h sent done in      out    findings
				fast  5   3000 3000 2700000 300000
				slow  1   1000 995  700000  100000 rejected`,
			wantChosen: "fast",
		},
	})
}
