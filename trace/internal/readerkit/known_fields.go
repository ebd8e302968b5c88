package readerkit

import "regexp"

// knownFields matches, for each format, the fields that need no warning when they are not read, although their names
// look relevant to a replay: sums, statistics, settings, and counts that repeat other fields.
var knownFields = map[string]*regexp.Regexp{
	"aiperf-profile": regexp.MustCompile(`^(metadata\.conversation_id$|metrics\.)`),
	"dynamo":         regexp.MustCompile(`(^|\.)(request\.input_tokens$|agent_context\.|tool\.)`),
	"guidellm":       regexp.MustCompile(`^(args|config|metadata|benchmarks)\b`),
	"mini-swe-agent": regexp.MustCompile(`^(info|(messages\.)?extra)\b`),
	"swe-agent":      regexp.MustCompile(`^(info|replay_config|environment|history|trajectory)\b`),
	"tracelab": regexp.MustCompile(
		`^(claude_\w+|input_tokens_total|reasoning_output_tokens|tools\..*|timing_events\..*)$`),
	"tracev2":    regexp.MustCompile(`^(prefix_length|input_tokens_reset|(text|image|audio|video)_tokens)$`),
	"vllm-bench": regexp.MustCompile(`^(total_\w+|model_id|spec_decode_\w+|\w+_(input|output|prefix)_len)$`),
	"vllm-vcr":   regexp.MustCompile(`^(itl_ctx\b|itl_tokens$)`),
	"weka":       regexp.MustCompile(`(^totals\b|\b(system|tool)_tokens$)`),
}
