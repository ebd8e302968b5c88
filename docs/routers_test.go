package docs_test

import (
	"strings"
	"testing"
)

func TestTheRouterGuideShowsTestedCode(t *testing.T) {
	code := readPage(t, "../routing/example_router_test.go")
	shown := strings.Split(readPage(t, "routers.md"), "\n```go\n")[1:]
	if len(shown) == 0 {
		t.Error("found no code")
	}

	for _, piece := range shown {
		if piece, _, _ = strings.Cut(piece, "\n```"); !strings.Contains(code, piece) {
			t.Errorf("the example does not have\n%s", piece)
		}
	}
}

func TestThePolicyGuideShowsTestedCode(t *testing.T) {
	_, section, _ := strings.Cut(readPage(t, "extend.md"), "\n## Write your own policy\n")
	_, shown, _ := strings.Cut(section, "\n```python\n")
	shown, _, found := strings.Cut(shown, "\n```")

	if !found || !strings.Contains(readPage(t, "../examples/policies/cache_score.py"), shown) {
		t.Errorf("the example does not have\n%s", shown)
	}
}
