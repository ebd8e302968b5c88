package enginelog

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAResultAnywhereInALogDecidesItsKind(t *testing.T) {
	const start = "INFO 03-02 09:00:00 [utils.py:1] non-default args: {'model': 'a/b'}\n"
	const result = "==== Serving Benchmark Result ===="

	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(start + result))
	w.Close()

	path := filepath.Join(t.TempDir(), "a.log")
	for name, c := range map[string]struct {
		text string
		want Kind
	}{
		"a result":          {text: result, want: NoLog},
		"a log":             {text: start, want: Alone},
		"both":              {text: start + result, want: WithResult},
		"compressed":        {text: packed.String(), want: WithResult},
		"after a long line": {text: start + strings.Repeat("x", 2<<20) + "\n" + result, want: WithResult},
	} {
		expect.NoError(t, os.WriteFile(path, []byte(c.text), 0o600))
		expect.Equal(t, name, KindOf(path), c.want)
	}
}
