package reading

import (
	"fmt"
	"testing"
)

func TestCountingAKnownModelTakesNoMemory(t *testing.T) {
	var u Unread
	key, big, small := []byte("model"), []byte(`"big"`), []byte(`"small"`)
	u.See("model", small)
	if n := testing.AllocsPerRun(9, func() { u.See(string(key), big) }); n != 0 {
		t.Errorf("%v allocations a row", n)
	}
	if got, want := fmt.Sprint(u.Notes("", "pick")), "["+SeveralModels+"big (10), small (1); pick]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
