package docs_test

import (
	"strings"
	"testing"
)

// Words are counted as by wc -w, so commands, outputs and the bars of tables count too.
func TestTheReadmeStaysShort(t *testing.T) {
	const maxWords = 1600
	if words := len(strings.Fields(readPage(t, "../README.md"))); words > maxWords {
		t.Errorf("README.md has %d words, want at most %d: move details into a guide", words, maxWords)
	}
}
