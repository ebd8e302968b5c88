package compare

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnOldReplayWithOtherSaltsIsNamed(t *testing.T) {
	const oldReplay, newReplay = `{}`, `{"workload": {}}`
	replay := func(live, salt string, hitRatio float64) []*comparedRun {
		r := &runs.Run{Summary: gjson.Parse(fmt.Sprintf(`{%q: %g}`, cacheHitRatioPath, hitRatio))}
		info := fmt.Appendf(nil, `{"kind": "live", "live": %s, "config": {"cache_salt": %q}}`, live, salt)
		expect.NoError(t, json.Unmarshal(info, &r.Info))
		return []*comparedRun{{Run: r}}
	}

	for name, test := range map[string]struct {
		base    []*comparedRun
		isNamed bool
	}{
		"a salt for each task":       {replay(oldReplay, "task", 0.2), true},
		"tenants that shared a salt": {replay(oldReplay, "run", 0.9), true},
		"the same hits":              {replay(oldReplay, "run", 0.5), false},
		"two new replays":            {replay(newReplay, "run", 0.9), false},
	} {
		c := comparison{runsBySide: [2][]*comparedRun{test.base, replay(newReplay, "run", 0.5)}}
		c.warnOfSalt()
		expect.Equal(t, name, c.Findings.Has("cache_salt_differs"), test.isNamed)
	}
}
