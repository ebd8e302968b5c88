package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/invalid"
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
	if !slices.Contains(things, thing) || field == "" {
		return fmt.Errorf("want THING=FIELD, such as input=usage.in, where THING is one of %s", invalid.Among(thing, things, "reprise trace info --help"))
	}
	var given map[string]string
	_ = json.Unmarshal([]byte(f.String()), &given) // nothing is given at first
	if earlier := given[thing]; earlier != "" && earlier != field {
		return fmt.Errorf("want one field for %s, which is %q already", thing, earlier)
	}
	one, _ := json.Marshal(map[string]string{thing: field})
	return json.Unmarshal(one, f.columns)
}
