package compare

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestASaltForEachTaskOnOneSideIsNamed(t *testing.T) {
	replay := func(salt string) []*comparedRun {
		r := &runs.Run{}
		info := fmt.Appendf(nil, `{"kind": "live", "live": {}, "config": {"cache_salt": %q}}`, salt)
		expect.NoError(t, json.Unmarshal(info, &r.Info))
		return []*comparedRun{{Run: r}}
	}

	for salt, isNamed := range map[string]bool{"task": true, "run": false} {
		c := comparison{runsBySide: [2][]*comparedRun{replay(salt), replay("run")}}

		c.warnOfSalt()

		expect.Equal(t, salt, c.Findings.Has("cache_salt_differs"), isNamed)
	}
}
