package cli

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// columnFlag is the value of --column, which may be given once for each thing that a log says.
type columnFlag struct{ columns *sheet.Columns }

func (f columnFlag) Type() string { return "columns" }

// String returns the value of the key trace.column.
func (f columnFlag) String() string {
	if *f.columns == (sheet.Columns{}) {
		return ""
	}
	text, _ := json.Marshal(f.columns) // it holds only texts
	return string(text)
}

// Set reads THING=FIELD.
func (f columnFlag) Set(text string) error {
	thing, field, _ := strings.Cut(text, "=")
	things := f.columns.Keys()
	if field == "" {
		return usererr.Invalid(usererr.This, text, "THING=FIELD, such as input=usage.in").Remedy("For THING, use %s.", usererr.Or(things))
	}
	if !slices.Contains(things, thing) {
		return usererr.Unknown(usererr.This, "kind of column", thing, nil).
			Remedy("Before the =, use %s.", usererr.Or(things)).
			Remedy("After it, put the name that your log uses, as in --column input=usage.in.")
	}

	var given map[string]string
	_ = json.Unmarshal([]byte(f.String()), &given) // nothing is given at first
	if earlier := given[thing]; earlier != "" && earlier != field {
		return usererr.New("%s names two fields for %s, %q and %q", usererr.This, thing, earlier, field).Remedy("Remove one of them.")
	}
	one, _ := json.Marshal(map[string]string{thing: field})
	return json.Unmarshal(one, f.columns)
}
