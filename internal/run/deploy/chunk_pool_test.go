package deploy

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyOldVersionsOfSGLangKeepAllChunks(t *testing.T) {
	for version, want := range map[string]bool{
		"v0.5.5": true, "0.5.7": true, "0.4.10.post2": true,
		"0.5.8": false, "v0.5.22": false, "1.0.1": false, "0.0.0.dev1": false, "latest": false, "": false,
	} {
		expect.Equal(t, version, predatesChunkPool(version), want)
	}
}
