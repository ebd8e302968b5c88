package launch

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestServersShowTheirPromptsToARouterThatAsksForThem(t *testing.T) {
	const (
		flag    = "--enable-scale-out"
		byCache = "cluster.num_instances=2;cluster.router.mode=cache_aware;"
		image   = "docker run vllm/vllm-openai:"
	)

	// Two servers and the branch "one" make three commands.
	for _, c := range []struct {
		name, keys, own  string
		commandsWithFlag int
	}{
		{name: "the newest vLLM", keys: byCache, commandsWithFlag: 3},
		{name: "the oldest rules", keys: byCache + "engine.rules=vllm-0.32", commandsWithFlag: 3},
		{name: "an image that knows the flag", keys: byCache, own: image + "v0.30.0 M", commandsWithFlag: 3},
		{name: "an image that would not start", keys: byCache, own: image + "v0.29.1 M"},
		{name: "the user's own flag", keys: byCache, own: "vllm serve M " + flag, commandsWithFlag: 3},
		{name: "the user's negation", keys: byCache, own: "vllm serve M --no-enable-scale-out", commandsWithFlag: 3},

		{name: "routing by load", keys: "cluster.num_instances=2;cluster.router.mode=least_loaded"},
		{name: "a threshold that nothing exceeds", keys: byCache + "cluster.router.cache_threshold=1"},
		{name: "a router that matches text", keys: byCache + "cluster.router.gateway=smg"},
		{name: "SGLang", keys: byCache + sglangKey},
		{name: "no router", keys: "cluster.router.mode=cache_aware"},

		// The prefill server, and the branches "one" and "prefill".
		{
			name:             "only the prefill pool",
			keys:             disaggregatedKeys + "cluster.prefill.router.mode=cache_aware",
			commandsWithFlag: 3,
		},
		// The two decode servers and the branch "decode". smg cannot pair pools of vLLM, so vllm-router starts.
		{
			name:             "a replaced gateway",
			keys:             disaggregatedKeys + "cluster.decode.router.mode=cache_aware;cluster.decode.router.gateway=smg",
			commandsWithFlag: 3,
		},
	} {
		script := Write(deployedAs(t, fleetOf(t, c.keys), c.own))

		numFlags := 0
		for line := range strings.Lines(string(script.Text)) {
			if !strings.HasPrefix(line, "#") {
				numFlags += strings.Count(line, "enable-scale-out")
			}
		}

		isWritten := c.commandsWithFlag > 0
		expect.Equal(t, c.name+": flags", numFlags, c.commandsWithFlag)
		expect.Equal(t, c.name+": in the single command", strings.Contains(script.Single, flag), isWritten)
		expect.Equal(t, c.name+": explained", strings.Contains(string(script.Text), "# "+flag), isWritten)
	}
}
