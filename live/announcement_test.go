package live

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/trace"
)

func TestNotesAreAnnouncedByTheirKindAndNotByTheirText(t *testing.T) {
	var r Replay
	r.noteTrace(trace.Report{OutOfOrder: 1, Notes: []string{"a reader's note"}})
	r.addFinding("images", "same words")
	r.noteDetails("in brief", "same words")
	r.addNotes("same words")

	want := []string{"trace: 1 row out of order: sorted by time", "in brief", "same words"}
	if got := r.announcedNotes(false); !slices.Equal(got, want) {
		t.Errorf("announced %q, want %q", got, want)
	}
	if got := r.Notes(); len(got) != 5 {
		t.Errorf("notes %q, want all five", got)
	}
}
