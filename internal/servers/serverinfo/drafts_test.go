package serverinfo

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAcceptedDraftsAreReadFromTheCounters(t *testing.T) {
	const vllm = "vllm:generation_tokens_total 100\n"
	const sglang = "sglang:generation_tokens_total 100\nsglang:num_requests_total 10\n"

	for text, want := range map[string]string{
		vllm + "vllm:spec_decode_num_accepted_tokens_total{engine=\"0\"} 20\nvllm:spec_decode_num_accepted_tokens_total{engine=\"1\"} 5\n": "&{25 100}",
		vllm: "<nil>",
		sglang + "sglang:spec_verify_calls_total 30\n": "&{60 100}", // each of 10 requests has a prefill, and 3 steps of 3 tokens
		sglang:                        "&{0 100}",
		"sglang:num_running_reqs 0\n": "&{0 0}",
	} {
		expect.Same(t, text, Drafts(ParseMetrics([]byte(text))), want)
	}
}

func TestARestartedServerIsAnotherOne(t *testing.T) {
	identity := func(address, path, text string) string {
		return Identity(address, func(page string) []byte {
			return map[string][]byte{path: []byte(text)}[page]
		})
	}

	for _, c := range []struct{ path, before, after string }{
		{"/props", `{"media_marker":"<__media_a__>"}`, `{"media_marker":"<__media_b__>"}`},
		{"/metrics", "process_start_time_seconds 1.79860001e+09\n", "process_start_time_seconds 1.79860002e+09\n"},
		{"/server_info", `{"random_seed":1}`, `{"random_seed":2}`},
		{"/server_info", `{"random_seed":1,"speculative_algorithm":null}`, `{"random_seed":1,"speculative_algorithm":"EAGLE"}`},
	} {
		original := identity("a", c.path, c.before)
		renamed := identity("b", c.path, c.before)
		restarted := identity("a", c.path, c.after)

		expect.Same(t, "under another name: "+c.before, renamed == original, true)
		expect.Same(t, "after a restart: "+c.before, restarted == original, false)
	}

	const fixed = `{"media_marker":"<__media__>"}`
	expect.Same(t, "two addresses", identity("a", "/props", fixed) == identity("b", "/props", fixed), false)
}
