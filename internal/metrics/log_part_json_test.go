package metrics

import (
	"encoding/json"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// Scripts read this field for every run with --from.
func TestAPartWithoutAWarmUpStatesZero(t *testing.T) {
	text, err := json.Marshal(LogPart{FromS: 30})
	expect.NoError(t, err)

	expect.Equal(t, "warm-up", gjson.GetBytes(text, "warm_up_s").Raw, "0")
}
