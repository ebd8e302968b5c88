package metrics

import (
	"slices"
	"testing"
)

func TestTheSummarySaysWhichLoadRan(t *testing.T) {
	for want, l := range map[string]Load{
		"1.5 times the conversations": {Scale: 1.5},
		"100 active users, repeating 13 tasks; pauses above 300 s are cut; measured for 30 min after 5 min": {
			Scale: 1, Users: new(100), Repeats: new(13), IdleCapS: new(300.0), WarmUpS: new(300.0), WindowS: new(1800.0)},
	} {
		if got := answer(&Summary{Load: &l}); !slices.Contains(got, [2]string{"load", want}) {
			t.Errorf("got %q, want the load %q", got, want)
		}
	}
}
