package sheet

import (
	"bytes"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// Limits of the search for fields.
const (
	maxJSONRows    = 100   // rows that show which columns a file has
	maxJSONDepth   = 5     // nesting depth of a field
	maxJSONColumns = 500   // beyond these, only a field with a promising name becomes a column
	maxFields      = 20000 // fields per file
	maxMembers     = 500   // members of an object, whose keys may be data
)

// field is a name in a file's JSON: in a row, in a table's cell, or in a string that holds JSON.
type field struct {
	name     string // its path, such as usage.prompt_tokens
	column   int    // -1 if it has none
	depth    int
	isObject bool // in some row
	members  map[string]*field

	wanted, hasWanted bool // its value is read, or that of a field in it

	// broken is the first line on which its text starts like an object and is none.
	broken       int32
	brokenCounts bool // such a text mentions a number of tokens
}

// splitter holds the state of turning rows into cells.
type splitter struct {
	explore bool  // visit all fields, and add the new ones. Only one splitter of a file may do so at a time.
	all     bool  // fill the cells that are not wanted too
	line    int32 // line number of the row
	cells   []string

	scanners [maxJSONDepth + 1]jsonrow.Scanner // by the depth at which a text starts
	texts    [maxJSONDepth + 1][]byte
}

// split returns a cell for each column, or none for a line that is no row. They are valid until the next call.
func (c *columns) split(row []byte, p *splitter) ([]string, *table.Mismatch) {
	if c.root == nil {
		var bad *table.Mismatch
		p.cells, bad = c.Cells(row, p.cells)
		if len(p.cells) > 0 {
			c.extend(p)
		}
		return p.cells, bad
	}
	p.cells = p.cells[:0]
	c.extend(p)
	s := &p.scanners[0]
	s.Reset(row)
	c.object(s, c.root, false, p)
	s.Close()
	if f := s.Fault(); f != nil {
		return nil, &table.Mismatch{Found: f.Value, Want: f.Want, Message: f.Wording()}
	}
	return p.cells, nil
}

// extend adds to a table's own cells those of the path and of the JSON in them.
func (c *columns) extend(p *splitter) {
	own := len(p.cells)
	if len(c.Names) > own {
		p.cells = append(p.cells, c.constants...)
		p.cells = append(p.cells, make([]string, len(c.Names)-len(p.cells))...)
	} else if !p.explore {
		return
	}
	for i, f := range c.ownFields {
		if cell := p.cells[i]; strings.HasPrefix(cell, "{") && (p.explore || p.all || f.hasWanted) {
			c.text(cell, f, p)
		}
	}
}

// object reads the members of the next object. inText says that it lies in a cell or a string.
func (c *columns) object(s *jsonrow.Scanner, parent *field, inText bool, p *splitter) {
	for s.Open(); ; {
		key, ok := s.Key()
		if !ok {
			return
		}
		f := parent.members[string(key)]
		if f == nil && p.explore {
			f = c.addField(parent, string(key), inText)
			p.cells = append(p.cells, make([]string, len(c.Names)-len(p.cells))...)
		}
		if f == nil {
			s.Skip()
			continue
		}
		enters := f.depth < maxJSONDepth && (p.explore || p.all || f.hasWanted)
		if enters && s.AtObject() {
			if p.explore && !f.isObject {
				f.isObject = true
				c.objects[f.column] = true
			}
			c.object(s, f, inText, p)
			continue
		}
		raw := s.Raw()
		if enters && bytes.HasPrefix(raw, []byte(`"{`)) {
			c.text(cellOf(raw), f, p)
		} else if f.column >= 0 && (f.wanted || p.all) && p.cells[f.column] == "" {
			p.cells[f.column] = cellOf(raw)
		}
	}
}

// cellOf returns a JSON value as a table would hold it.
func cellOf(raw []byte) string {
	switch {
	case len(raw) == 0 || raw[0] == 'n':
		return ""
	case raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0:
		return string(raw[1 : len(raw)-1])
	case raw[0] == '"' || bytes.ContainsAny(raw, "eE"):
		return gjson.ParseBytes(raw).String()
	}
	return string(raw)
}

// mentionsTokens matches a count of tokens in a text that is almost JSON.
var mentionsTokens = regexp.MustCompile(`(?i)tokens["']? ?[:=] ?\d`)

// text reads the object in a cell or a string, as JSON or as Python prints it.
func (c *columns) text(text string, f *field, p *splitter) {
	s := &p.scanners[f.depth]
	read := func(json []byte) bool {
		s.Reset(json)
		c.object(s, f, true, p)
		s.Close()
		return s.Fault() == nil
	}
	p.texts[f.depth] = append(p.texts[f.depth][:0], text...)
	if read(p.texts[f.depth]) || read(fromPython(textfile.UTF8(p.texts[f.depth]))) || !p.explore || f.brokenCounts {
		return
	}
	f.brokenCounts = mentionsTokens.MatchString(text)
	if f.broken == 0 || f.brokenCounts {
		f.broken = p.line
	}
}

// addField adds a member that a row shows for the first time. It returns nil beyond the limits.
func (c *columns) addField(parent *field, key string, inText bool) *field {
	if len(c.fields) >= maxFields || len(parent.members) >= maxMembers && parent != c.root {
		return nil
	}
	f := &field{name: key, depth: parent.depth + 1}
	if parent != c.root {
		f.name = parent.name + "." + key
	}
	if parent.members == nil {
		parent.members = map[string]*field{}
	}
	parent.members[key] = f
	c.fields = append(c.fields, f)

	from := inRow
	if inText {
		from = inCell
	} else if c.resolved {
		from = inLaterRow
	}
	f.column = c.columnOf(f.name, from)
	f.wanted = f.column >= 0 && c.resolved // until the next resolve, which knows better
	return f
}

// columnOf returns the column of a new field, or -1 if it gets none.
func (c *columns) columnOf(name string, from origin) int {
	for i, other := range c.Names {
		switch {
		case c.origins[i] == awaited && sameName(name, other):
			c.origins[i] = from
			c.grown = true
			return i
		case other == name && c.origins[i] != inPath && i >= len(c.ownFields):
			return i
		}
	}
	if len(c.Names) >= maxJSONColumns || c.resolved {
		if len(c.Names) >= 2*maxJSONColumns || !c.isPromising(name) {
			return -1
		}
		c.grown = true
	}
	i := c.addColumn(name, from)
	if c.resolved {
		c.suspect(i)
	}
	return i
}

// markWanted makes splitters fill the cells of these columns.
func (c *columns) markWanted(columns []int) {
	var mark func(f *field) bool
	mark = func(f *field) bool {
		f.wanted = slices.Contains(columns, f.column)
		f.hasWanted = false
		for _, member := range f.members {
			f.hasWanted = mark(member) || f.hasWanted
		}
		return f.wanted || f.hasWanted
	}
	if c.root != nil {
		mark(c.root)
	}
	for _, f := range c.ownFields {
		mark(f)
	}
}

// rows yields the cells of the well-formed rows in head.
func (c *columns) rows(head []byte, p *splitter) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		if c.root != nil {
			for row := range trace.HeadRows(head) {
				if cells, bad := c.split(row, p); bad == nil && !yield(cells) {
					return
				}
			}
			return
		}
		for _, cells := range c.Rows(head) {
			p.cells = append(p.cells[:0], cells...)
			c.extend(p)
			if !yield(p.cells) {
				return
			}
		}
	}
}

// sample yields the wanted cells of the rows in head.
func (c *columns) sample(head []byte) iter.Seq[[]string] { return c.rows(head, &splitter{}) }

// explore adds the fields of the first rows. Validation finds those of the others.
func (c *columns) explore(head []byte) {
	const mostRows = 2000
	if !bytes.Contains(head, []byte("{")) {
		return
	}
	rows := 0
	for range c.rows(head, &splitter{explore: true}) {
		rows++
		if rows == mostRows {
			break
		}
	}
	for _, f := range slices.Concat(c.ownFields, c.fields) { // the head may end inside a row
		f.broken = 0
		f.brokenCounts = false
	}
}

// mayBring reports whether a row may have a field of this name although the first rows do not.
func (c *columns) mayBring(name string) bool {
	return c.root != nil || slices.ContainsFunc(c.ownFields, func(f *field) bool {
		return strings.HasPrefix(strings.ToLower(name), strings.ToLower(f.name)+".")
	})
}
