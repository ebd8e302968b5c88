package releases

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAVersionGetsItsRules(t *testing.T) {
	for _, c := range []struct {
		backend, version, rules string
		isExact                 bool
	}{
		{"vllm", "", "vllm-0.32", false},
		{"vllm", "0.3.2", "vllm-0.32", false},
		{"vllm", "0.32.1", "vllm-0.32", true},
		{"vllm", "0.33.0", "vllm-0.32", false},
		{"vllm", "0.34.0", "vllm-0.35", false},
		{"vllm", "0.35.1", "vllm-0.35", true},
		{"vllm", "0.36.0rc1", "vllm-0.36", true},
		{"vllm", "0.37.0", "vllm-0.36", false},
		{"sglang", "0.5.23", "sglang-0.5", true},
		{"sglang", "1.0", "sglang-1.0.1", true},
		{"sglang", "1.0.0", "sglang-1.0.1", true},
		{"sglang", "1.0.1.post1", "sglang-1.0.1", true},
		{"sglang", "1.0.2", "sglang-1.0", true},
		{"sglang", "1.0.2.post1", "sglang-1.0", true},
		{"sglang", "1.0.10", "sglang-1.0", true},
		{"sglang", "1.1", "sglang-1.0", false},
		{"trtllm", "1.2.0", "", false},
	} {
		rules, isExact := RulesFor(c.backend, c.version)

		expect.Equal(t, c.version, rules, c.rules)
		expect.Equal(t, c.version+" is exact", isExact, c.isExact)
	}
}

func TestAnEngineIsPlacedByItsVersionOrElseByItsRules(t *testing.T) {
	for _, c := range []struct {
		name              string
		engine            Engine
		isSince1, isUpTo1 bool // of the releases 1.0.0 and 1.0.1
	}{
		{"nothing known", Engine{}, true, false},
		{"the newest rules", Engine{Rules: "sglang-1.0"}, true, false},
		{"rules between others", Engine{Rules: "sglang-1.0.1"}, true, true},
		{"the oldest rules", Engine{Rules: "sglang-0.5"}, false, true},
		{"a version", Engine{Version: "0.5.12", Rules: "sglang-1.0"}, false, true},
		{"a build without a tag", Engine{Version: "0.0.0.dev1", Rules: "sglang-1.0"}, true, false},
	} {
		expect.Equal(t, c.name+" since", c.engine.IsSince(1, 0, 0), c.isSince1)
		expect.Equal(t, c.name+" up to", c.engine.IsUpTo(1, 0, 1), c.isUpTo1)
	}
}
