package advice

import (
	"fmt"
	"testing"
)

func TestAMessageWithoutItsAdviceIsASentence(t *testing.T) {
	for _, c := range []struct {
		format    string
		arg       any
		key, want string
	}{
		{"It is slow: %s.", On("a.b", "raise --%s", "b"), "a.b", "It is slow."},
		{"It is slow. %s", On("a.b", "Raise --b."), "a.b", "It is slow."},
		{"It is slow.%.0s", On("a.b", "not printed"), "a.b", "It is slow."},
		{"Check: times are spread %s.", On("trace.rows", "(--rows logged keeps them)"), "trace.rows", "Check: times are spread."},
		{"The server has %s: leave it out.", "--enable-lora", "", "The server has --enable-lora: leave it out."},
	} {
		a := FromArgs(1, c.arg)

		got := a.RemoveFrom(fmt.Sprintf(c.format, c.arg))

		if got != c.want || a.Key != c.key {
			t.Errorf("%q on %q, want %q on %q", got, a.Key, c.want, c.key)
		}
	}
}
