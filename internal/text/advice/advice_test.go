package advice

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

var inNote = Declare("trace.rows", "(--rows logged keeps them)")

func TestAMessageWithoutItsAdviceIsASentence(t *testing.T) {
	for _, c := range []struct {
		format    string
		arg       any
		key, want string
	}{
		{"It is slow: %s.", On("a.b", "raise --%s", "b"), "a.b", "It is slow."},
		{"It is slow. %s", On("a.b", "Raise --b."), "a.b", "It is slow."},
		{"It is slow.%.0s", On("a.b", "not printed"), "a.b", "It is slow."},
		{"Check: %s.", "times are spread " + inNote, "trace.rows", "Check: times are spread."},
		{"The server has %s: leave it out.", "--enable-lora", "", "The server has --enable-lora: leave it out."},
	} {
		a := Among(1, c.arg)
		if got := a.RemoveFrom(fmt.Sprintf(c.format, c.arg)); got != c.want || a.Key != c.key {
			t.Errorf("%q on %q, want %q on %q", got, a.Key, c.want, c.key)
		}
	}
}

// The comment of [Declare] says why. Lower the limit when a call goes.
func TestNoFurtherAdviceIsDeclared(t *testing.T) {
	const limit = 62
	module := os.DirFS("../../..")
	calls := 0
	err := fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if isHidden := name != "." && strings.HasPrefix(entry.Name(), "."); isHidden && entry.IsDir() {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source, err := fs.ReadFile(module, name)
		calls += strings.Count(string(source), "advice.Declare(")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if calls == 0 || calls > limit {
		t.Errorf("%d calls of Declare: want 1 to %d; pass an Advice as an argument of the message instead", calls, limit)
	}
}
