package trial

import "testing"

func TestAFleetDrainsAfterItsPeakOrInALongPause(t *testing.T) {
	// In each minute of a part, one call arrives and lasts callMinutes. If that is 0, no call arrives.
	type part struct{ minutes, callMinutes float64 }

	for name, c := range map[string]struct {
		parts []part
		want  bool
	}{
		"never idle":                    {[]part{{30, 5}, {60, 2}}, false},
		"a short peak and a long night": {[]part{{15, 5}, {6, 0}, {300, 2}}, true},
		"the peak comes last":           {[]part{{300, 2}, {6, 0}, {15, 5}}, false},
		"a long pause before the peak":  {[]part{{300, 2}, {20, 0}, {15, 5}}, true},
	} {
		var calls []scoredCall
		atMs := 0.0
		for _, p := range c.parts {
			for range int(p.minutes) {
				if p.callMinutes > 0 {
					calls = append(calls, scoredCall{arrivalMs: atMs, endMs: atMs + 60e3*p.callMinutes})
				}
				atMs += 60e3
			}
		}

		if queueDrains(calls) != c.want {
			t.Errorf("%s: drained is %v", name, !c.want)
		}
	}
}

func TestALoadEbbsInAWholeQuarterAfterItsPeak(t *testing.T) {
	// Each digit is a quarter of an hour, with one call that takes so many seconds.
	for quarters, want := range map[string]bool{
		"5555":  false,
		"5945":  true,
		"5955":  false,
		"594":   false,
		"83396": false,
		"1259":  false,
	} {
		var calls []scoredCall
		for i, digit := range quarters {
			calls = append(calls, scoredCall{
				arrivalMs: float64(i * quarterHourMs),
				endMs:     float64(i*quarterHourMs + 1000*int(digit-'0')),
			})
		}

		if loadSubsides(calls) != want {
			t.Errorf("%s: ebbs is %v", quarters, !want)
		}
	}
}
