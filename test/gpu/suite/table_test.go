//go:build linux

package suite

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestARowOfALaterModelStandsWhereThatModelFilledIt(t *testing.T) {
	var table Table
	table.addModel("dense")
	table.set(row{section: costSection, check: "tokens of 1"}, "dense", "a")
	table.set(row{section: costSection, check: "tokens of 8"}, "dense", "b")
	table.set(row{section: exactnessSection, check: "result"}, "dense", "c")

	table.addModel("moe")
	table.set(row{section: costSection, check: "tokens of 1"}, "moe", "d")
	table.set(row{section: costSection, check: "experts of 1", reference: "plain"}, "moe", "e")

	_, rows, _ := strings.Cut(table.String(), "\n\n")
	expect.Equal(t, "rows", rows, `| check        | against | dense | moe |
| ---          | ---     | ---   | --- |
| result       |         | c     |     |
| tokens of 1  |         | a     | d   |
| experts of 1 | plain   |       | e   |
| tokens of 8  |         | b     |     |
`)
}

func TestAnErrorIsRelativeToTheMeasurement(t *testing.T) {
	expect.Equal(t, "cell", formatErrors(formatMs(8), 8, 10, 6), "8.00 ms (+25 %, -25 %)")
}
