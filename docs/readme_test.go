package docs_test

import (
	"strings"
	"testing"
)

// Words are counted as by wc -w, so commands, outputs and the bars of tables count too.
func TestTheReadmeAndTheChangelogStayShort(t *testing.T) {
	for page, maxWords := range map[string]int{"README.md": 1600, "CHANGELOG.md": 1000} {
		words := len(strings.Fields(readPage(t, "../"+page)))

		if words > maxWords {
			t.Errorf("%s has %d words, want at most %d: move details into a guide", page, words, maxWords)
		}
	}
}
