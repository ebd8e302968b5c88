package sheet

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Columns names the column or the nested field, such as usage.in, of each thing that a log says.
// An empty name leaves the choice to the reader, and [NoColumn] says that the log lacks the thing.
type Columns struct {
	Time       string `yaml:"time,omitempty" json:"time,omitempty" doc:"arrival"`
	Date       string `yaml:"date,omitempty" json:"date,omitempty" doc:"date of the arrival, if the time column has only the time of day"`
	Input      string `yaml:"input,omitempty" json:"input,omitempty" doc:"tokens of the prompt"`
	Output     string `yaml:"output,omitempty" json:"output,omitempty" doc:"tokens of the output"`
	Cached     string `yaml:"cached,omitempty" json:"cached,omitempty" doc:"tokens of the prompt that were read from a cache"`
	CacheWrite string `yaml:"cache_write,omitempty" json:"cache_write,omitempty" doc:"tokens of the prompt that were written to a cache"`
	Reasoning  string `yaml:"reasoning,omitempty" json:"reasoning,omitempty" doc:"tokens of reasoning"`
	Total      string `yaml:"total,omitempty" json:"total,omitempty" doc:"tokens of prompt and output"`
	Session    string `yaml:"session,omitempty" json:"session,omitempty" doc:"id of the conversation"`
	Model      string `yaml:"model,omitempty" json:"model,omitempty" doc:"name of the model"`
	ID         string `yaml:"id,omitempty" json:"id,omitempty" doc:"id of the row"`
	Parent     string `yaml:"parent,omitempty" json:"parent,omitempty" doc:"id of the parent row, whose token counts may include this row's"`
	CacheHit   string `yaml:"cache_hit,omitempty" json:"cache_hit,omitempty" doc:"true if a gateway answered from its own cache"`
	WarmUp     string `yaml:"warmup,omitempty" json:"warmup,omitempty" doc:"true or warmup for a warm-up"`
	Requests   string `yaml:"requests,omitempty" json:"requests,omitempty" doc:"number of requests that the row sums"`
	TTFT       string `yaml:"ttft,omitempty" json:"ttft,omitempty" doc:"measured time to the first token"`
	Latency    string `yaml:"latency,omitempty" json:"latency,omitempty" doc:"measured time to the end of the output"`
	Instance   string `yaml:"instance,omitempty" json:"instance,omitempty" doc:"server that answered"`
	Priority   string `yaml:"priority,omitempty" json:"priority,omitempty" doc:"priority of the request, as the server was given it"`
}

// NoColumn is the name in [Columns] of a thing that a log lacks, whatever its columns are called.
const NoColumn = "none"

// thing is a key of [Columns] with its value.
type thing struct{ word, name string }

func (n Columns) things() []thing {
	return []thing{
		{"time", n.Time}, {"date", n.Date}, {"input", n.Input}, {"output", n.Output}, {"cached", n.Cached}, {"cache_write", n.CacheWrite},
		{"reasoning", n.Reasoning}, {"total", n.Total}, {"session", n.Session}, {"model", n.Model}, {"id", n.ID}, {"parent", n.Parent},
		{"cache_hit", n.CacheHit}, {"warmup", n.WarmUp}, {"requests", n.Requests}, {"ttft", n.TTFT}, {"latency", n.Latency}, {"instance", n.Instance},
		{"priority", n.Priority},
	}
}

// String returns the names as they are typed, such as "input=it output=ot".
func (n Columns) String() string {
	var given []string
	for _, t := range n.things() {
		if t.name != "" {
			given = append(given, t.word+"="+t.name)
		}
	}
	return strings.Join(given, " ")
}

// Keys lists the things that can be named.
func (n Columns) Keys() (keys []string) {
	for _, t := range n.things() {
		keys = append(keys, t.word)
	}
	return keys
}

// The keys of [Columns] by role, meaning and measure.
var (
	roleWords    = [roles]string{arrival: "time", input: "input", output: "output"}
	meaningWords = [meanings]string{session: "session", model: "model", cacheRead: "cached", cacheWrite: "cache_write", reasoning: "reasoning",
		total: "total", requestID: "id", parentID: "parent", responseCache: "cache_hit", warmUp: "warmup", requestCount: "requests", priority: "priority"}
	measureWords = [measures]string{ttft: "ttft", latency: "latency", instance: "instance"}
)

// sameName reports whether a column has the name that the user gave, apart from case and punctuation.
func sameName(name, given string) bool {
	return given != "" && (name == given || table.Key(given) != "" && table.Key(name) == table.Key(given))
}

// names reports whether the user named a column.
func (o *Options) names(column string) bool {
	return sameName(column, o.ClassColumn) ||
		slices.ContainsFunc(o.Columns.things(), func(t thing) bool { return sameName(column, t.name) })
}

// lookUp returns the column that the user means by a name, or -1.
func (c *columns) lookUp(given string) int {
	if i := slices.Index(c.Names, given); i >= 0 && given != "" {
		return i
	}
	if i := slices.IndexFunc(c.Names, func(name string) bool { return sameName(name, given) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(c.Names, func(name string) bool {
		withoutUnit, _, _ := strings.Cut(name, " (")
		return sameName(withoutUnit, given)
	})
}

// findNamed finds the columns that the user named. One that a later row may bring is awaited.
func (c *columns) findNamed() {
	c.named = map[string]int{}
	for _, t := range c.options.Columns.things() {
		if t.name == "" {
			continue
		}
		i := c.lookUp(t.name)
		if i < 0 && t.name != NoColumn && c.mayBring(t.name) {
			i = c.addColumn(t.name, awaited)
		}
		c.named[t.word] = i
	}
}

// choose returns the column that the user named for a thing, or else the candidates that are not
// named for another.
func (c *columns) choose(word string, candidates []int) []int {
	i, named := c.named[word]
	switch {
	case named && i < 0:
		return nil
	case named:
		return []int{i}
	}
	return slices.DeleteFunc(candidates, func(candidate int) bool {
		for _, taken := range c.named {
			if taken == candidate {
				return true
			}
		}
		return false
	})
}

func (c *columns) isNamed(word string) bool {
	_, named := c.named[word]
	return named
}

// checkNamed refuses the names that a file lacks. found reports whether an awaited one has turned up.
func (f *fileLayout) checkNamed(found func(name string) bool) error {
	var p setting.Problems
	for _, t := range f.options.Columns.things() {
		i, required := f.named[t.word], t.word == roleWords[input] || t.word == roleWords[output]
		isAbsent := i < 0 && (t.name != NoColumn || required)
		neverTurnedUp := i >= 0 && t.name != "" && f.origins[i] == awaited && !found(t.name)
		lacking := isAbsent || neverTurnedUp
		if lacking {
			p.Add(f.unknownColumn("column."+t.word, t.name))
		}
	}
	return p.Err()
}

// unknownColumn refuses a setting that names a column which the file lacks.
func (f *fileLayout) unknownColumn(field, name string) *setting.Error {
	message := usererr.New("%s names the column %q, which %s does not have", usererr.This, name, f.header.File.Name()).
		Remedy("Use one of its columns: %s", f.list())
	return invalid.Setting(field, name, message)
}

// unitOfName returns the unit that ends the name of a column, as in elapsed_ms, or nil.
func unitOfName(name string) *unit {
	if words := readerkit.Words(name); len(words) > 1 {
		return unitNamed(words[len(words)-1])
	}
	return nil
}

// guesses match the words of names that may be those of a role, although the reader does not trust them.
var guesses = [roles]*regexp.Regexp{
	arrival: regexp.MustCompile(`time|date|stamp|start|arriv|\b(t|ts|at|when|sent|received|created|epoch|offset)\b`),
	input:   regexp.MustCompile(`input|prompt|prefill|context|\b(in|it|inp|req|ctx|src)\b`),
	output:  regexp.MustCompile(`output|completion|decode|generat|answer|\b(out|ot|res|resp|response|gen)\b`),
}

// noGuess matches names that hold something else about the input or the output.
var noGuess = regexp.MustCompile(`cost|price|cache|char|byte|latency|duration|ttft|\b(max|ms|id|time|status|code)\b`)

// propose returns the flags that would name the roles that a file lacks. It guesses each from the names
// and the first values, and writes FIELD where it cannot.
func (c *columns) propose(head []byte) string {
	values := c.firstValues(head)
	var flags []string
	for r := range roles {
		if c.has(r) && c.origins[c.at(r)] != awaited {
			continue
		}
		name := "FIELD"
		if i := c.guess(r, values); i >= 0 {
			name = c.Names[i]
			values[i] = ""
		}
		isOptional := r == arrival && name == "FIELD" && !(c.has(input) && c.has(output))
		if isOptional {
			continue
		}
		flags = append(flags, flagFor(roleWords[r], name))
	}
	return strings.Join(flags, " ")
}

// plainWord matches a name that a shell leaves alone.
var plainWord = regexp.MustCompile(`^[\w.-]+$`)

// flagFor returns the flag that names a column, as it is typed.
func flagFor(word, name string) string {
	if !plainWord.MatchString(name) {
		name = "'" + strings.ReplaceAll(readerkit.Brief([]string{name}, ""), "'", `'\''`) + "'"
	}
	return "--column " + word + "=" + name
}

// guess returns the likeliest column of a role, or -1. values holds a value of each column.
func (c *columns) guess(r role, values []string) int {
	best, most := -1, 0
	for i, name := range c.Names {
		words := strings.Join(readerkit.Words(name), " ")
		_, whole := c.Whole(values[i], i)
		_, isNumber := c.syntax(i).Number(values[i])
		_, isDate := table.Date(values[i], table.DayFirst)
		score := 0
		switch like := guesses[r].MatchString(words); {
		case r == arrival && isDate:
			score = 2
		case r == arrival && isNumber && like && !isMeasure(c.Keys[i]):
			score = 1
		case r != arrival && whole && like && !noGuess.MatchString(words):
			score = 1 + strings.Count(words, "tok")
		}
		if score > most {
			best = i
			most = score
		}
	}
	return best
}

// firstValues returns the first value of each column that has one.
func (c *columns) firstValues(head []byte) []string {
	values, rows := make([]string, len(c.Names)), 0
	for cells := range c.rows(head, &splitter{all: true}) {
		for i, cell := range cells {
			if !slices.Contains(missing, cell) {
				values[i] = cmp.Or(values[i], cell)
			}
		}
		rows++
		if rows == maxJSONRows {
			break
		}
	}
	return values
}

// Found lists the flags that would make a file a request log, and then its columns. Each line follows a
// line break. It returns "" for fewer than two columns.
func Found(head []byte) string {
	c := findColumns(head, &Options{}, nil)
	if c == nil || len(table.Shown(c.Names)) < 2 {
		return ""
	}
	remedy := "If this is a request log, name its columns timestamp, input_tokens and output_tokens."
	if flags := c.propose(head); flags != "" {
		remedy = "If this is a request log with token counts, say which column is which: " + flags
	}
	if slices.ContainsFunc(c.Names, meanColumn.MatchString) {
		remedy += "\nIf its rows sum up many requests, leave out the file, and give --input, --output and --rate."
	}

	remedy += "\n" + c.describe()
	if !c.mayHaveTokenCounts(head) {
		remedy += " If none holds token counts, add the columns input_tokens and output_tokens."
	}
	return "\n" + remedy
}

// mayHaveTokenCounts reports whether at least two columns begin with a whole number.
func (c *columns) mayHaveTokenCounts(head []byte) bool {
	numWhole := 0
	for i, value := range c.firstValues(head) {
		if _, isWhole := c.Whole(value, i); isWhole {
			numWhole++
		}
	}
	return numWhole >= 2
}

// Unknown returns the columns of a table whose arrival, input or output is not recognized, and the keys of [Columns]
// that would name those. head is the start of the file.
func Unknown(head []byte) (names, lacking []string) {
	c := findColumns(head, &Options{}, nil)
	if c == nil || !c.mayHaveTokenCounts(head) { // no choice would make it a request log
		return nil, nil
	}
	for r := range roles {
		if !c.has(r) || c.origins[c.at(r)] == awaited {
			lacking = append(lacking, roleWords[r])
		}
	}
	for i, name := range c.Names {
		if lacking != nil && c.hasCells(i) {
			names = append(names, name)
		}
	}
	return names, lacking
}

// meanColumn matches the name of a column that holds a mean.
var meanColumn = regexp.MustCompile(`(?i)avg|average|mean`)
