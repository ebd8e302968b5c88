package cli

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyCompareAsksForJSONAfterTheDashes(t *testing.T) {
	for line, want := range map[string]bool{
		"compare a -- b --json":              true,
		"compare a --json -- b --json=false": false,
		"simulate --json -- a":               true,
		"simulate -- a --json":               false,
	} {
		expect.Equal(t, line, asksForJSON(newRoot(), strings.Fields(line)), want)
	}
}
