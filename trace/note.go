package trace

import (
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/advice"
)

// Note is a remark of a reader, with what decides its weight. [Report].Notes holds the texts alone.
type Note struct {
	Text string
	Code string // names a note that programs act on, or is ""
	// Minor says that it decides no result, and OnArrivals that it matters only if tasks start at their
	// recorded times.
	Minor, OnArrivals bool
	Rows              *int // the rows or calls that it is about, if it counts them
	// Advice is the part of Text that names a flag to set, with the flag's key.
	Advice advice.Advice
}

// AddNote adds a note, unless the report has it. Its rows add up.
func (r *Report) AddNote(n Note) {
	if n.Rows != nil {
		r.NoteOnRows(*n.Rows, n.Text)
	}

	appendIf := func(applies bool, list *[]string) {
		if applies && !slices.Contains(*list, n.Text) {
			*list = append(*list, n.Text)
		}
	}
	appendIf(true, &r.Notes)
	appendIf(n.Minor, &r.Minor)
	appendIf(n.OnArrivals, &r.OnArrivals)

	if n.Code != "" || n.Advice.Text != "" {
		// Copies of the report share the old map, so it must not be modified.
		notesByText := map[string]Note{n.Text: n}
		maps.Copy(notesByText, r.notesByText)
		r.notesByText = notesByText
	}
}

// AllNotes returns the notes in their order, also those that were written to the report's fields directly.
func (r *Report) AllNotes() (notes []Note) {
	for _, text := range r.Notes {
		n := Note{
			Text:       text,
			Code:       r.notesByText[text].Code,
			Advice:     r.notesByText[text].Advice,
			Minor:      slices.Contains(r.Minor, text),
			OnArrivals: slices.Contains(r.OnArrivals, text),
		}
		if rows, isCounted := r.Concerned[text]; isCounted {
			n.Rows = &rows
		}
		notes = append(notes, n)
	}
	return notes
}
