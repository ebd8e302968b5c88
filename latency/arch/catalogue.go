package arch

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/reprise-sim/reprise/internal/files/table"
)

//go:embed models.csv
var builtIn []byte

var catalogue = table.Embedded("models.csv", builtIn, ReadCatalogue)

// All returns the built-in models in file order. Callers must not modify them.
func All() []*Model { return slices.Clone(catalogue()) }

// ReadCatalogue reads models in the format that [Model.Rows] writes.
func ReadCatalogue(file string, text []byte) (list []*Model, err error) {
	t, err := table.Read(file, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	return readEntries(file, t, t.Rows())
}

// builtInRows holds the rows of each name and alias. Most runs name one model, and reading all would take
// a thirtieth of their time.
var builtInRows = table.Embedded("models.csv", builtIn, func(file string, text []byte) (*rowsByName, error) {
	t, err := table.Read(file, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	x := &rowsByName{table: t, rows: map[string][]*table.Row{}, names: map[string]string{}, contexts: map[string]int{}}
	for r := range t.Rows() {
		name := strings.ToLower(r.Word("name"))
		x.rows[name] = append(x.rows[name], r)
		for word := range strings.FieldsSeq(name + " " + strings.ToLower(r.Word("aliases"))) {
			alias, context, own := strings.Cut(word, "@")
			x.names[alias] = cmp.Or(x.names[alias], name)
			if own {
				x.contexts[alias], err = strconv.Atoi(context)
				if err != nil {
					return nil, fmt.Errorf("%s:%d: aliases: %w", file, r.Line(), err)
				}
			}
		}
	}
	return x, nil
})

type rowsByName struct {
	mutex sync.Mutex // reading cells changes the table
	table *table.Table
	rows  map[string][]*table.Row
	names map[string]string // by alias
	// contexts holds the positions of the aliases that differ from their row.
	contexts map[string]int
}

// model reads the model of a name or alias in lower case, or returns nil.
func (x *rowsByName) model(alias string) *Model {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	list, err := readEntries("models.csv", x.table, slices.Values(x.rows[x.names[alias]]))
	if err != nil {
		panic(err) // as for every embedded table
	}
	if len(list) == 0 {
		return nil
	}
	m := list[0]
	m.Positions = cmp.Or(x.contexts[alias], m.Positions)
	return m
}

func readEntries(file string, t *table.Table, rows iter.Seq[*table.Row]) ([]*Model, error) {
	var list []*Model
	for r := range rows {
		m, err := readRow(r)
		if err != nil {
			return nil, cmp.Or(t.Err(), fmt.Errorf("%s:%d: %w", file, r.Line(), err))
		}
		if strings.ContainsFunc(m.Name, func(c rune) bool {
			return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune(" ._-/", c)
		}) {
			r.Fail("name", strconv.Quote(m.Name), "made of letters, digits, dots and dashes")
		}
		if i := slices.IndexFunc(list, func(earlier *Model) bool { return strings.EqualFold(earlier.Name, m.Name) }); i >= 0 {
			list[i].extend(r, m)
			continue
		}
		list = append(list, m)
	}
	return list, t.Err()
}

// extend appends the layers of a continuation row, which repeats the model's name.
func (m *Model) extend(r *table.Row, more *Model) {
	repeated := slices.ContainsFunc(m.Layers, func(l Layer) bool { return reflect.DeepEqual(l, more.Layers[0]) })
	if repeated || more.Hidden != m.Hidden || more.Vocab != m.Vocab || more.Weights != m.Weights {
		r.Fail("name", m.Name+" again", "new, unless the row adds other layers with the same hidden, vocab and weights")
	}
	m.Layers = append(m.Layers, more.Layers...)
	m.Source = cmp.Or(m.Source, more.Source)
}
