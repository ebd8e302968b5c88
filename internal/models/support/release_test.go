package support

import "testing"

func TestTheServersOwnVersionStandsAboveThePresets(t *testing.T) {
	for _, c := range []struct {
		own, preset string
		version     int
		serial      bool
	}{
		{own: "v0.9.2", version: 9, serial: true},
		{own: "0.13.0", preset: "vllm", version: 13, serial: true},
		{own: "0.14.0", preset: "vllm-0.12", version: 14},
		{own: "1.1", version: 1001},
		{own: "nightly", preset: "vllm-0.8", version: 8, serial: true},
		{own: "0.1.dev7"},
		{preset: "vllm-eager"},
		{preset: "sglang-0.4"},
	} {
		version := VLLMVersion(c.own, c.preset)
		serial := SchedulesSynchronously(c.own, c.preset)

		if version != c.version || serial != c.serial {
			t.Errorf("%+v: version %d, serial %v", c, version, serial)
		}
	}
}
