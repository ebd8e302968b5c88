//go:build linux

package suite

import (
	"fmt"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestExactnessNeedsEveryIDAndEveryCondition(t *testing.T) {
	for _, c := range []struct {
		name                            string
		verifiedTokens, verifiedExperts int
		preemptions, chunkedPasses      int
		want                            string
	}{
		{name: "all is right", verifiedTokens: 10, verifiedExperts: 40, preemptions: 1, chunkedPasses: 1, want: "<nil>"},
		{name: "a wrong token", verifiedTokens: 9, verifiedExperts: 40, preemptions: 1, chunkedPasses: 1, want: "9 of 10 forced tokens"},
		{name: "no routes are returned", verifiedTokens: 10, preemptions: 1, chunkedPasses: 1, want: "0 of 40 forced experts"},
		{name: "no preemption", verifiedTokens: 10, verifiedExperts: 40, chunkedPasses: 1, want: "preempted no call"},
		{name: "no chunk", verifiedTokens: 10, verifiedExperts: 40, preemptions: 1, want: "chunked no prompt"},
	} {
		const format = `{"tokens_planned":10,"tokens_verified":%d,"experts_planned":40,"experts_verified":%d}`
		result := exactness{
			fidelity:      gjson.Parse(fmt.Sprintf(format, c.verifiedTokens, c.verifiedExperts)),
			wantsExperts:  true,
			preemptions:   c.preemptions,
			chunkedPasses: c.chunkedPasses,
		}

		expect.Says(t, c.name, fmt.Sprint(result.validate()), c.want)
	}
}

func TestAReplayWithoutFiguresProvesNothing(t *testing.T) {
	result := exactness{preemptions: 1, chunkedPasses: 1}

	expect.Says(t, "failure", fmt.Sprint(result.validate()), "0 of 0 forced tokens")
}
