package recommend

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnAnswerNamesALogThatMissesTheSLO(t *testing.T) {
	const today = "cluster.num_instances=1"
	slow := chatLog{rate: 2, seconds: 50, ttftMs: 400, tpotMs: 150}.write(t)
	wholeLatencies := chatLog{rate: 2, seconds: 50, tpotMs: 150}.write(t)
	healthy := chatLog{rate: 2, seconds: 50, ttftMs: 100, tpotMs: 24}.write(t)
	missed := &study.MissedLog{Attainment: new(0.0)}

	for _, c := range []struct {
		name     string
		question questionArgs
		slowdown *study.MeasuredSlowdown
		want     *study.MissedLog
	}{
		{name: "without today's fleet", question: onL40S(slow, nil), want: &study.MissedLog{Attainment: new(0.0), NeedsToday: true}},
		{name: "a stated margin", question: onL40S(slow, statingMargin(0.05), today), want: missed},
		{name: "at another load", question: onL40S(slow, statingMargin(0.05), "arrival.scale=2"), want: missed},
		{name: "only whole latencies", question: onL40S(wholeLatencies, nil, "sla.e2e_ms=9000"), want: missed},
		{name: "its slowdown is named", question: onL40S(slow, statingMargin(0.05), today), slowdown: &study.MeasuredSlowdown{}},
		{name: "a log that meets the SLO", question: onL40S(healthy, nil)},
		{name: "a log without times", question: onL40S(chatLog{rate: 2, seconds: 50}.write(t), nil)},
	} {
		s := mustPrepareStudy(t, c.question)
		expect.NoError(t, s.chooseMargin(t.Context()))

		got, err := s.missedLog(&Answer{Recommendation: study.Recommendation{Best: &study.Fleet{}, MeasuredSlowdown: c.slowdown}})

		expect.NoError(t, err)
		expect.Equal(t, c.name, got, c.want)
	}
}
