package radix_test

import (
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnUnsupportedSettingIsNamedByItsKey(t *testing.T) {
	s := engine.Defaults()
	s.Backend, s.Rules = "sglang", "aisimulate"
	s.SGLang.MaxTotalTokens = new(4096)

	expect.Says(t, "the error", engine.Resolve(&s), "max_total_tokens does not exist")
}
