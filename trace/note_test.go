package trace

import (
	"reflect"
	"testing"
)

func TestNotesKeepTheirPartsAndFillTheReportsFields(t *testing.T) {
	var r Report
	r.AddNote(Note{Text: "a", Minor: true})
	r.AddNote(Note{Text: "b", Code: "late", OnArrivals: true})
	r.AddNote(Note{Text: "c", Rows: new(2)})
	r.AddNote(Note{Text: "c", Rows: new(3)})
	r.AddNote(Note{Text: "a", Minor: true})
	r.Notes = append(r.Notes, "d")

	want := []Note{
		{Text: "a", Minor: true},
		{Text: "b", Code: "late", OnArrivals: true},
		{Text: "c", Rows: new(5)},
		{Text: "d"},
	}
	if got := r.AllNotes(); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}

	if !reflect.DeepEqual([][]string{r.Minor, r.OnArrivals}, [][]string{{"a"}, {"b"}}) || r.Concerned["c"] != 5 {
		t.Errorf("%q, %q, %v", r.Minor, r.OnArrivals, r.Concerned)
	}
}
