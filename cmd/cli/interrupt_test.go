package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedSignalsAreDebounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal)
		var got []string
		onFirst := func() { got = append(got, "first") }
		onRepeat := func() { got = append(got, "again") }
		go watchSignals(signals, make(chan struct{}), onFirst, onRepeat)

		for _, c := range []struct {
			after time.Duration
			want  []string
		}{
			{0, []string{"first"}},
			{signalDebounce / 2, []string{"first"}},
			{signalDebounce, []string{"first", "again"}},
		} {
			time.Sleep(c.after)
			signals <- os.Interrupt
			synctest.Wait()

			if !slices.Equal(got, c.want) {
				t.Fatalf("%v later: got %v, want %v", c.after, got, c.want)
			}
		}
	})
}

func TestWatchReturnsWhenDone(t *testing.T) {
	done := make(chan struct{})
	close(done)

	onFirst := func() { t.Error("first") }
	onRepeat := func() { t.Error("again") }
	watchSignals(make(chan os.Signal), done, onFirst, onRepeat)
}

func TestAnEarlyInterruptionNamesTheTrialsOfAnEarlierRun(t *testing.T) {
	var f studyFlags
	f.outDir = t.TempDir()
	if got := f.preparingMessage(); got != "" {
		t.Errorf("an empty folder: %q", got)
	}

	if err := os.Mkdir(filepath.Join(f.outDir, "trials"), 0o777); err != nil {
		t.Fatal(err)
	}
	if got := f.preparingMessage(); !strings.Contains(got, f.outDir+" keeps") {
		t.Errorf("a folder with trials: %q", got)
	}
}
