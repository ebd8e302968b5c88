package sheet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/mooncaketable"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// origin says where a column's cells come from. Of two columns for one thing, the earlier origin wins.
type origin uint8

const (
	inRow      origin = iota // a table's own column, or a field of the first JSON rows
	inLaterRow               // a field that validation came upon
	inCell                   // a field of the JSON in a cell or a string
	inPath                   // the name of a folder
	awaited                  // a field that no row has shown yet
)

// columns holds a file's columns and what they mean. A table's own come first, then those of its
// path, then the fields of its JSON.
type columns struct {
	*table.Header // the header of a table's own columns
	options       *Options

	Names, Keys []string // names and keys of all columns
	origins     []origin
	constants   []string     // the cells of the columns in the path
	root        *field       // the top field of a JSON row; nil for a table
	ownFields   []*field     // the fields of a table's own columns
	fields      []*field     // all others
	objects     map[int]bool // the columns of fields that hold objects, and so no cells
	resolved    bool         // the meanings have been found
	grown       bool         // and columns have turned up since

	parents   string // those of the prompt tokens, such as "ai.proxy.usage.", if no known name has them
	lacksTime bool   // only a field under those may hold the arrival

	exporter *exporter
	named    map[string]int // by the keys of [Columns] that are set; -1 for none
	fits     [roles][]int   // candidate columns for each role, best first
	day      int            // separate date column, or -1
	elapsed  int            // column request_time if it holds durations, or -1
	id       int            // request_id column of a per_request.csv, or -1
	class    int            // column of the requests' classes, or -1
	ownID    int            // column of the ids that parents are named by, or -1
	stated   *unit          // arrival unit from the header or the user, or nil
	guessed  *unit          // unit of times from the start, unless one is stated

	means         [meanings][]int // columns of each meaning, best first
	oneSession    bool            // the column of sessions names the whole log, and is not read
	wordyPriority bool            // the column of priorities holds other things than whole numbers, and is not read
	counts        []count
	parts         [roles][]int // the columns that add up to a role; nil if its own is the whole
	cachedParts   []int        // those of them that are cached tokens
	inputField    usage.Field
	measuring     *measuring // nil without measured times and outcomes

	suspicions []suspicion
	borneOut   map[int]bool // by column: a value fits the suspicion
	disputed   [roles]bool  // the best two columns differ in some row
}

// jsonSyntax is how the cells are written that are no table's own.
var jsonSyntax = &table.Header{Separator: ',', Decimal: '.'}

// findColumns reads the columns at the start of a file. It returns nil if there are none.
func findColumns(head []byte, o *Options, partitions []readerkit.Partition) *columns {
	c := &columns{options: o, exporter: general, guessed: seconds, objects: map[int]bool{}, borneOut: map[int]bool{}}
	if isJSON(head) {
		c.Header = jsonSyntax
		c.root = &field{column: -1}
	} else {
		c.Header = findHeader(head, o)
		if c.Header == nil {
			return nil
		}
	}
	for _, name := range c.Header.Names {
		c.ownFields = append(c.ownFields, &field{name: name, column: c.addColumn(name, inRow), depth: 1})
	}
	for _, p := range withDate(partitions) {
		c.addColumn(p.Name, inPath)
		c.constants = append(c.constants, p.Value)
	}
	c.explore(head)
	c.elapsed = c.findElapsed(head)
	c.resolve()
	return c
}

func findHeader(head []byte, o *Options) *table.Header {
	isKnown := known
	if o.Columns != (Columns{}) {
		isKnown = func(key string) bool { return known(key) || o.names(key) }
	}
	if h := table.FindHeader(head, isKnown); h != nil {
		return h
	}
	return table.FindHeader(head, nil)
}

// withDate adds the column date to a path that has the day under dt, or in three folders.
func withDate(partitions []readerkit.Partition) []readerkit.Partition {
	values := map[string]string{}
	for _, p := range partitions {
		values[table.Key(p.Name)] = p.Value
	}
	day := values["dt"]
	if values["year"] != "" && values["month"] != "" && values["day"] != "" {
		day = fmt.Sprintf("%s-%02s-%02s", values["year"], values["month"], values["day"])
	}
	if day == "" || values["date"] != "" {
		return partitions
	}
	return append(partitions, readerkit.Partition{Name: "date", Value: day})
}

func (c *columns) addColumn(name string, from origin) int {
	c.Names = append(c.Names, name)
	c.Keys = append(c.Keys, c.keyOf(name))
	c.origins = append(c.origins, from)
	return len(c.Names) - 1
}

// resolve decides what the columns mean. It runs again when more of them have turned up.
func (c *columns) resolve() {
	c.exporter = exporterOf(c.Keys)
	c.findNamed()
	c.findParents()
	c.class = c.lookUp(c.options.ClassColumn)
	c.id = -1
	if c.root == nil && c.Column("task_id") >= 0 && c.Column("arrival_ms") >= 0 {
		c.id = c.Column("request_id")
	}
	c.fits[input] = c.findRole(input)
	c.fits[output] = c.findRole(output)
	if !c.resolved { // the clock is found once
		c.findArrival()
	}
	c.findMeanings()
	c.suspicions = nil
	wanted := c.read()
	for i, key := range c.Keys {
		if !slices.Contains(wanted, i) {
			c.suspect(i)
		}
		if len(c.fields) > 0 && (isMeasure(key) || c.exporter.knows(key) || i == c.elapsed) {
			wanted = append(wanted, i)
		}
	}
	for _, s := range c.suspicions {
		wanted = append(wanted, s.column)
	}
	c.markWanted(slices.AppendSeq(wanted, maps.Values(c.named)))
	c.resolved = true
	c.grown = false
}

// ranked returns the columns that have a rank, best first.
func (c *columns) ranked(rankOf func(column int) int) (found []int) {
	ranks := make([]int, len(c.Keys))
	for i, key := range c.Keys {
		ranks[i] = rankOf(i)
		if ranks[i] >= 0 && c.hasCells(i) && !matches(c.exporter.misleads, key) {
			found = append(found, i)
		}
	}
	slices.SortStableFunc(found, func(a, b int) int { return cmp.Or(cmp.Compare(c.origins[a], c.origins[b]), ranks[a]-ranks[b]) })
	return found
}

// findRole returns the columns of a role, best first.
func (c *columns) findRole(r role) []int {
	found := c.exported(roleWords[r])
	if found == nil {
		found = c.ranked(func(i int) int { return c.rank(r, i) })
	}
	if len(found) > 0 && (r == arrival || c.origins[found[0]] != inPath) { // a folder's name holds at most the day
		found = slices.DeleteFunc(found, func(i int) bool { return c.origins[i] == inPath })
	}
	isBytes := func(i int) bool { return strings.Contains(c.Keys[i], "responselen") }
	if slices.ContainsFunc(found, func(i int) bool { return !isBytes(i) }) { // verl counts tokens under that name, but access logs do not
		found = slices.DeleteFunc(found, isBytes)
	}
	if name := c.exporter.awaits[r]; len(found) == 0 && name != "" {
		if c.lookUp(name) < 0 {
			c.addColumn(name, awaited)
		}
		found = []int{c.lookUp(name)}
	}
	return c.choose(roleWords[r], found)
}

// findArrival finds the columns of the arrival, and the unit that they state.
func (c *columns) findArrival() {
	c.fits[arrival] = slices.DeleteFunc(c.findRole(arrival), func(i int) bool { return i == c.elapsed })
	if !c.has(arrival) {
		c.fits[arrival] = c.endColumns()
	}
	c.day = -1
	if sent := c.Column("submit_ms"); sent >= 0 && c.Column("lag_ms") >= 0 && !c.isNamed("time") { // per_request.csv of a live run
		c.fits[arrival] = slices.Insert(c.fits[arrival], 0, sent)
		c.stated = milliseconds
		return
	}
	if !c.has(arrival) {
		return
	}
	i := c.at(arrival)
	_, c.stated = match(arrival, c.Keys[i])
	if c.isNamed("time") || namesEnd(c.Keys[i]) {
		c.stated = cmp.Or(c.stated, unitOfName(c.Names[i]))
	}
	c.stated = cmp.Or(c.stated, c.unitBelow(i))
	if days := c.choose("date", []int{c.Column("date")}); len(days) > 0 && days[0] != i {
		c.day = days[0]
		c.fits[arrival] = slices.DeleteFunc(c.fits[arrival], func(i int) bool { return i == c.day })
	}
}

// unitBelow returns the unit of a column in a table's row of units, or nil.
func (c *columns) unitBelow(column int) *unit {
	if column < len(c.Units) {
		return unitNamed(c.Units[column])
	}
	return nil
}

// Column returns the index of the first of these names that the file has, or -1.
func (c *columns) Column(names ...string) int {
	for _, name := range names {
		if i := slices.Index(c.Keys, table.Key(name)); i >= 0 && c.hasCells(i) {
			return i
		}
	}
	return -1
}

// hasCells reports whether some row may have a value in a column.
func (c *columns) hasCells(column int) bool {
	return c.origins[column] != awaited && !c.objects[column]
}

// syntax returns how the numbers of a column are written.
func (c *columns) syntax(column int) *table.Header {
	if column < len(c.ownFields) {
		return c.Header
	}
	return jsonSyntax
}

// Whole parses a cell as an integer.
func (c *columns) Whole(cell string, column int) (int64, bool) {
	return c.syntax(column).Whole(unlisted(cell), column)
}

// unlisted returns the content of a cell such as [4471]. Azure OpenAI logs a number as a list of one.
func unlisted(cell string) string {
	if !strings.HasPrefix(cell, "[") || !strings.HasSuffix(cell, "]") || strings.Contains(cell, ",") {
		return cell
	}
	return strings.TrimSpace(cell[1 : len(cell)-1])
}

// written returns the cells that a row holds itself.
func (c *columns) written(cells []string) []string {
	if c.root != nil {
		return cells[len(c.constants):]
	}
	return cells[:len(c.ownFields)]
}

func (c *columns) rank(r role, column int) int {
	rank, _ := match(r, c.Keys[column])
	return rank
}

func (c *columns) has(r role) bool    { return len(c.fits[r]) > 0 }
func (c *columns) at(r role) int      { return c.fits[r][0] }
func (c *columns) name(r role) string { return human.Printable(c.Names[c.at(r)]) }

// list formats the column names for a message.
func (c *columns) list() string { return c.join(string(c.Separator)) }

func (c *columns) join(separator string) string {
	var names []string
	for i, name := range c.Names {
		if c.hasCells(i) {
			names = append(names, name)
		}
	}
	return readerkit.Brief(table.Shown(names), separator)
}

// describe names the columns in a sentence.
func (c *columns) describe() string { return "The file has these columns: " + c.join(", ") + "." }

// Sniff reports whether head, the start of a file, is a table that names two of
// arrival, input and output. Mooncake tables are excluded.
func Sniff(head []byte) bool {
	if isJSON(head) {
		return false
	}
	c, found := findColumns(head, &Options{}, nil), 0
	if c == nil || mooncaketable.Matches(c.Header) {
		return false
	}
	for r := range roles {
		if c.has(r) {
			found++
		}
	}
	return found >= 2
}

// check refuses a header that lacks token counts or is ambiguous.
func (c *columns) check(at trace.Place, head []byte) error {
	if c.Column("hash_ids") >= 0 && !c.options.timesOnly {
		return at.Fault("hash_ids", "block ids", "no such column").Worded(readerkit.OfOtherFormat("mooncake"))
	}
	for r := range roles {
		switch fits := c.fits[r]; {
		case len(fits) == 0 && r != arrival:
			message := usererr.New("no column is known to hold the %s tokens", roleWords[r]).
				Remedy("Say which column is which: %s", c.propose(head)).
				Remedy("Or add a column named %s.", wanted[r]).
				Remedy("%s", c.describe())
			return at.Fault("", c.list(), "a column "+wanted[r]).Worded(message)
		case len(fits) < 2 || c.exporter != general || c.rank(r, fits[0]) < 0 || c.origins[fits[0]] != c.origins[fits[1]]:
		case c.rank(r, fits[0]) == c.rank(r, fits[1]) && (r == arrival || c.Keys[fits[0]] == c.Keys[fits[1]]):
			message := usererr.New("the columns %q and %q both look like the request's %s", c.Names[fits[0]], c.Names[fits[1]], roleWords[r]).
				Remedy("Remove one of them.").
				Advise("", "Or choose one, as with %s.", flagFor(roleWords[r], c.Names[fits[0]]))
			return at.Fault("", c.list(), "one column "+wanted[r]).Worded(message)
		}
	}
	return nil
}

// noteChoices reports missing times and the choices between candidate columns. A choice is a doubt
// unless the exporter defines it or the columns agree.
func (f *fileLayout) noteChoices(report *trace.Report) {
	what := [roles]string{"arrival times", "input tokens", "output tokens"}
	switch {
	case f.has(arrival):
		hasSentName := f.rank(arrival, f.at(arrival)) < len(strings.Fields(sentNames))
		if hasSentName && !f.isNamed("time") && !namesEnd(f.Keys[f.at(arrival)]) {
			what[arrival] = "arrival times are the real send times: they"
		}
	case !f.isNamed("time"):
		addNote(report, &report.OnArrivals, fmt.Sprintf("no arrival times: the columns are %s; known names include %s, and %s names another", f.list(), wanted[arrival], f.timeFlag))
	}
	for r, fits := range f.fits {
		if len(fits) < 2 || role(r) == arrival && f.measuring != nil && f.measuring.fromEnds {
			continue
		}
		lesser := &report.Minor
		rivals := role(r) == arrival && f.origins[fits[0]] == f.origins[fits[1]]
		if f.exporter == general && (rivals || f.disputed[r]) {
			lesser = nil
		}
		addNote(report, lesser, fmt.Sprintf("%s come from column %s, not from %s", what[r], f.name(role(r)), human.Printable(f.Names[fits[1]])))
	}
}
