package releases

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAVersionIsReadByItsLeadingNumbers(t *testing.T) {
	for _, c := range []struct {
		version, numbers, release string
		engineOrdinal             int
	}{
		{version: "v0.9.2rc1", numbers: "0.9.2", release: "[0 9 2]", engineOrdinal: 9},
		{version: "1.10", numbers: "1.10", release: "[1 10 0]", engineOrdinal: 1010},
		{version: "0.1.17", numbers: "0.1.17", release: "[0 1 17]"}, // of a router, or an engine without a tag
		{version: "nightly-0.30", release: "[]"},
	} {
		expect.Equal(t, c.version, Numbers(c.version), c.numbers)
		expect.Equal(t, c.version, fmt.Sprint(Parse(c.version)), c.release)
		expect.Equal(t, c.version, OfEngine(c.version).Ordinal(), c.engineOrdinal)
	}
}

func TestOnlyAKnownReleaseIsBeforeAnother(t *testing.T) {
	for version, isBefore := range map[string]bool{"0.9.9": true, "0.29.9": true, "0.30": false, "1.0": false, "": false} {
		expect.Equal(t, version, Parse(version).IsBefore(0, 30), isBefore)
	}
}
