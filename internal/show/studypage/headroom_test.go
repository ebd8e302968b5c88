package studypage

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAHeadroomWithoutAMissIsABound(t *testing.T) {
	for name, c := range map[string]struct {
		lastLoad study.Load
		findings metrics.Findings
		want     string
	}{
		"a miss":          {lastLoad: study.Load{Factor: 1.35}, want: "30 % more traffic"},
		"no higher trial": {lastLoad: study.Load{Factor: 1.3, Meets: true}, want: "at least 30 % more traffic"},
		"a load that was not reached": {
			lastLoad: study.Load{Factor: 1.3, Meets: true},
			findings: metrics.Findings{{Code: "load_not_reached"}},
			want:     "at least 30 % more traffic; a higher load could not be tried",
		},
	} {
		r := &study.Recommendation{Best: &study.Fleet{}, Headroom: new(1.3), Loads: []study.Load{c.lastLoad}, Findings: c.findings}

		expect.Equal(t, name, describeHeadroom(r), c.want)
	}
}

func TestAGPUThatNobodyMeasuredGetsNoPromiseOfHeadroom(t *testing.T) {
	r := &study.Recommendation{Best: &study.Fleet{}, Headroom: new(1.4), UnmeasuredGPUs: []string{"t4"}}
	r.Loads = []study.Load{
		{Factor: 1, Meets: true, Latency: study.Latency{TTFTMs: new(100.0)}},
		{Factor: 1.4, Meets: true, Latency: study.Latency{TTFTMs: new(200.0)}},
	}

	expect.Says(t, "the headline", RecommendationHeadline(r), "; but no measurement covers the t4, so")
	expect.Equal(t, "the headroom", describeHeadroom(r), "unknown until you measure a server")
	expect.Equal(t, "its charts", len(headroomPlots(r)), 0)
}
