package trial

import "testing"

func TestAFleetDrainsAfterItsPeakOrInALongPause(t *testing.T) {
	// Each part has a call a minute, which takes so many minutes. There are none in a part of 0.
	type part struct{ minutes, takes float64 }
	for name, c := range map[string]struct {
		parts []part
		want  bool
	}{
		"never idle":                    {[]part{{30, 5}, {60, 2}}, false},
		"a short peak and a long night": {[]part{{15, 5}, {6, 0}, {300, 2}}, true},
		"the peak comes last":           {[]part{{300, 2}, {6, 0}, {15, 5}}, false},
		"a long pause before the peak":  {[]part{{300, 2}, {20, 0}, {15, 5}}, true},
	} {
		var calls []call
		atMs := 0.0
		for _, p := range c.parts {
			for range int(p.minutes) {
				if p.takes > 0 {
					calls = append(calls, call{arrivalMs: atMs, endMs: atMs + 60e3*p.takes})
				}
				atMs += 60e3
			}
		}
		if drained(calls) != c.want {
			t.Errorf("%s: drained is %v", name, !c.want)
		}
	}
}
