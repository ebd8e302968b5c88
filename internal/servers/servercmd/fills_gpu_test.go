package servercmd

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAServerFillsItsGPUWithOverHalfOfTheMemory(t *testing.T) {
	for _, c := range []struct {
		name  string
		flags map[string]string
		want  bool
	}{
		{name: "over half", flags: map[string]string{"gpu-memory-utilization": "0.51"}, want: true},
		{name: "half", flags: map[string]string{"gpu-memory-utilization": "0.5"}},
		{name: "a variable", flags: map[string]string{"mem-fraction-static": "$SHARE"}},
		{name: "a stated cache", flags: map[string]string{"gpu-memory-utilization": "0.9", "kv-cache-memory-bytes": "8G"}},
	} {
		command := Command{flagValues: c.flags}

		expect.Equal(t, c.name, command.FillsGPU(), c.want)
	}
}
