package template

import (
	"testing"

	"github.com/ardanlabs/jinja"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestControlCharactersAreEscapedAsInPython(t *testing.T) {
	const text = "\b\f\n"
	expect.Equal(t, "repr", pythonQuote(text), `'\x08\x0c\n'`)
	expect.Equal(t, "json.dumps", JSON(jinja.NewString(text), nil), `"\b\f\n"`)
}
