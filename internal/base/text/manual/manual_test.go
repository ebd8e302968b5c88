package manual_test

import (
	"regexp"
	"testing"
	"testing/fstest"

	_ "github.com/reprise-sim/reprise"
	_ "github.com/reprise-sim/reprise/docs"
	"github.com/reprise-sim/reprise/internal/base/text/manual"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// readSample registers a page in the folder of the design pages, and reads it or one of its sections.
func readSample(t *testing.T, source, anchor string) string {
	t.Helper()
	manual.Register("docs/design", fstest.MapFS{"sample.md": {Data: []byte(source)}})

	text, err := manual.Read("design/sample" + anchor)
	expect.NoError(t, err)
	return text
}

func TestLinksSayWhereToGo(t *testing.T) {
	for source, want := range map[string]string{
		"[a](search.md)":                "[a](reprise help manual design/search)",
		"[`a`](../record.md#privacy)":   "[`a`](reprise help manual record#privacy)",
		"[a](../../CHANGELOG.md)":       "[a](reprise help manual changelog)",
		"[a](../../accuracy/README.md)": "[a](accuracy/README.md in the repository)",
		"[a](../../accuracy)":           "[a](accuracy in the repository)", // although a page has that name
		"a\n\n<!-- for\ntests -->\n\nb": "a\n\nb",
	} {
		expect.Equal(t, source, readSample(t, source, ""), want)
	}
}

func TestCodeAndOtherLinksStayAsTheyAre(t *testing.T) {
	const source = "[a](#b) [c](https://example.com/d.md) `f[T](x)`\n\n```go\nf[T](x) <!-- y -->\n```\n"

	expect.Equal(t, "page", readSample(t, source, ""), source)
}

func TestASectionEndsAtTheNextHeadingOfItsLevel(t *testing.T) {
	const section = "## What is `--tp`?\n\n```sh\n# a comment\n```\n\n### Details\n"

	got := readSample(t, "# Title\n\n"+section+"\n## Next\n", "#what-is---tp")

	expect.Equal(t, "section", got, section)
}

func TestEveryCommandInALinkPrintsAPage(t *testing.T) {
	slow.Skip(t)
	command := regexp.MustCompile(`\(reprise help manual ([^)]+)\)`)

	isChecked := map[string]bool{}
	for _, name := range manual.Names() {
		text, err := manual.Read(name)
		expect.NoError(t, err)

		for _, match := range command.FindAllStringSubmatch(text, -1) {
			if isChecked[match[1]] {
				continue
			}
			isChecked[match[1]] = true

			if _, err := manual.Read(match[1]); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
