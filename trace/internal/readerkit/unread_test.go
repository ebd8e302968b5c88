package readerkit

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/trace"
)

func TestCountingAKnownModelTakesNoMemory(t *testing.T) {
	var u UnreadFields
	key, big, small := []byte("model"), []byte(`"big"`), []byte(`"small"`)
	u.See("model", small)

	if n := testing.AllocsPerRun(9, func() { u.See(string(key), big) }); n != 0 {
		t.Errorf("%v allocations a row", n)
	}

	// AllocsPerRun warms up with one more call, which makes 10.
	want := []trace.Note{{Text: SeveralModels + "big (10), small (1); pick"}}
	if got := u.Notes("", "pick"); !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
