package gate

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAConditionOnTPOTHoldsIfTheCeilingsExceedIt(t *testing.T) {
	const summary = `{"measured":{"calls":8},"p90_tpot_ms":5,"mean_tpot_ms":null,` +
		`"tpot_ceilings":{"calls":8,"p90_tpot_ms":20,"mean_tpot_ms":20}}`
	for text, holds := range map[string]bool{
		"p90_tpot>4ms":   true,
		"p90_tpot>19ms":  true,
		"p90_tpot>21ms":  false,
		"mean_tpot>19ms": true,
		"mean_tpot>21ms": false,
	} {
		conditions, err := ParseConditions(text)
		expect.NoError(t, err)

		expect.Equal(t, text, Check(conditions, []byte(summary)) != nil, holds)
	}
}
