package sheet

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/usage"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/mooncaketable"
)

// role is the meaning of a column.
type role int

const (
	arrival role = iota
	input
	output
	roles // number of roles
)

// sentNames are the columns that hold real send times; they win over planned times.
const sentNames = "actual_send_time actual_start_time actual_time send_time sent_time sent_at send_timestamp sent send"

// names lists the known column names of each role, best first. They come from public
// traces (Azure, BurstGPT, Vidur), model APIs, gateways and OpenTelemetry exporters.
var names = [roles][]string{
	arrival: keys(sentNames + ` timestamp arrived_at arrival_time arrival arrival_timestamp start_time started_at start_timestamp
		request_start_time request_start request_timestamp request_created_at requested_at received_at created_time created_at created
		time_generated event_time datetime ts start time request_time date unix_time epoch create_time
		scheduled_send_time scheduled_time scheduled_at scheduled planned_send_time planned_time planned_at planned`),
	input: keys(`context_tokens request_tokens prefill_tokens input_tokens input_length prompt_tokens prompt_length input_len prompt_len
		input_token_count prompt_token_count token_count_prompt native_tokens_prompt tokens_prompt tokens_in tokens_input in_tokens
		input_usage usage_input req_units prompt_eval_count input_sequence_length isl`),
	output: keys(`generated_tokens response_tokens decode_tokens output_tokens output_length completion_tokens completion_length output_len
		generation_tokens output_token_count completion_token_count candidates_token_count token_count_completion native_tokens_completion
		tokens_completion tokens_out tokens_output out_tokens output_usage usage_output res_units eval_count output_sequence_length osl`),
}

// wanted is the short form of names for messages.
var wanted = [roles]string{
	arrival: "timestamp, arrival_time, start_time, created_at or timestamp_ms",
	input:   "ContextTokens, Request tokens, num_prefill_tokens, input_tokens, input_length or prompt_tokens",
	output:  "GeneratedTokens, Response tokens, num_decode_tokens, output_tokens, output_length or completion_tokens",
}

func keys(list string) []string {
	all := strings.Fields(list)
	for i, name := range all {
		all[i] = table.Key(name)
	}
	return all
}

var (
	// namespace matches exporters' prefixes, as in gen_ai.usage.input_tokens.
	namespace = regexp.MustCompile(`^(span|attributes|response|body|genai|llm|usage|metadata|metrics|input|output|num|n)*$`)
	// timeSuffix matches the suffix of a time column's name and captures its unit.
	timeSuffix = regexp.MustCompile(`^(?:in|unix|epoch|utc|iso(?:8601)?)*(.*)$`)
)

// match returns the rank of a column's key among the names of a role, or -1. For a
// time it also returns the unit that the key states.
func match(r role, key string) (rank int, stated *unit) {
	for rank, name := range names[r] {
		before, after, found := strings.Cut(key, name)
		switch {
		case !found:
		case r != arrival:
			if namespace.MatchString(before) && (after == "" || after == "tokens" || after == "count") {
				return rank, nil
			}
		case before == "" || before == "unix":
			suffix := timeSuffix.FindStringSubmatch(after)[1]
			if stated = unitNamed(suffix); suffix == "" || stated != nil {
				return rank, stated
			}
		}
	}
	return -1, nil
}

func known(key string) bool {
	for r := range roles {
		if rank, _ := match(r, key); rank >= 0 {
			return true
		}
	}
	return false
}

// columns maps roles to a file's columns.
type columns struct {
	*table.Header
	paths   []string     // JSON path of each column; nil for a table
	fits    [roles][]int // candidate columns for each role, best first
	day     int          // separate date column, or -1
	id      int          // request_id column of a per_request.csv, or -1
	class   int          // column of the requests' classes, or -1
	stated  *unit        // arrival unit from the header or the user, or nil
	guessed *unit        // unit of times from the start, unless one is stated

	means      [meanings][]int // columns of each meaning, best first
	counts     []count
	inputField usage.Field
	measuring  *measuring // nil without measured times
}

// findColumns reads the header at the start of a file. It returns nil if there is none.
func findColumns(head []byte) *columns { return findColumnsWith(head, "") }

// findColumnsWith also finds the column of classes, if it is named.
func findColumnsWith(head []byte, class string) *columns {
	c := &columns{day: -1, id: -1, class: -1, guessed: seconds}
	if isJSON(head) {
		c.Header, c.paths = jsonHeader(head, class)
	} else if c.Header = table.FindHeader(head, known); c.Header == nil {
		if c.Header = table.FindHeader(head, nil); c.Header == nil {
			return nil
		}
	}
	if class != "" {
		c.class = slices.Index(c.Names, class)
	}
	if c.class < 0 {
		c.class = slices.IndexFunc(c.Names, func(name string) bool { return sameName(name, class) })
	}
	for r := range roles {
		for i := range c.Keys {
			if c.rank(r, i) >= 0 {
				c.fits[r] = append(c.fits[r], i)
			}
		}
		slices.SortStableFunc(c.fits[r], func(a, b int) int { return c.rank(r, a) - c.rank(r, b) })
	}
	if c.paths == nil && c.Column("task_id") >= 0 && c.Column("arrival_ms") >= 0 {
		c.id = c.Column("request_id")
	}
	if sent := c.Column("submit_ms"); sent >= 0 && c.Column("lag_ms") >= 0 { // per_request.csv of a live run
		c.fits[arrival] = slices.Insert(c.fits[arrival], 0, sent)
		c.stated = milliseconds
	} else if c.has(arrival) {
		i := c.at(arrival)
		if _, c.stated = match(arrival, c.Keys[i]); c.stated == nil && c.Units != nil {
			c.stated = unitNamed(c.Units[i])
		}
		if day := c.Column("date"); day != i {
			c.day = day
			c.fits[arrival] = slices.DeleteFunc(c.fits[arrival], func(i int) bool { return i == day })
		}
	}
	return c
}

// sameName reports whether a column has the name that the user gave, apart from case and punctuation.
func sameName(name, given string) bool {
	return given != "" && (name == given || table.Key(given) != "" && table.Key(name) == table.Key(given))
}

func (c *columns) rank(r role, column int) int {
	rank, _ := match(r, c.Keys[column])
	return rank
}

func (c *columns) has(r role) bool    { return len(c.fits[r]) > 0 }
func (c *columns) at(r role) int      { return c.fits[r][0] }
func (c *columns) name(r role) string { return textfile.Printable(c.Names[c.at(r)]) }

// list formats the column names for a message.
func (c *columns) list() string { return brief(c.Names, string(c.Separator)) }

// brief joins names for a message, and cuts the result if it is long.
func brief(names []string, separator string) string {
	const most = 300
	text := []rune(strings.Join(names, separator))
	if len(text) > most {
		text = append(text[:most], '…')
	}
	return textfile.Printable(string(text))
}

// Sniff reports whether head, the start of a file, is a table that names two of
// arrival, input and output. Mooncake tables are excluded.
func Sniff(head []byte) bool {
	if isJSON(head) {
		return false
	}
	c, found := findColumns(head), 0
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

// Found lists a file's columns as the last line of an error. It returns "" for fewer than two.
func Found(head []byte) string {
	c := findColumns(head)
	if c == nil || len(c.Names) < 2 {
		return ""
	}
	return "\nfound the columns " + c.list() + "; in a request log, name them timestamp, input_tokens and output_tokens"
}

// check refuses a header that lacks token counts or is ambiguous.
func (c *columns) check(at trace.Place) error {
	if c.Column("hash_ids") >= 0 {
		return at.Fault("hash_ids", "block ids", "none: this is a Mooncake trace (--format mooncake)")
	}
	for r := range roles {
		switch fits := c.fits[r]; {
		case len(fits) == 0 && r != arrival:
			return at.Fault("", c.list(), "a column "+wanted[r])
		case len(fits) > 1 && c.rank(r, fits[0]) == c.rank(r, fits[1]) && (r == arrival || c.Keys[fits[0]] == c.Keys[fits[1]]):
			return at.Fault("", c.list(), "one column "+wanted[r])
		}
	}
	return nil
}

// notes reports missing times and the choices between candidate columns.
func (c *columns) notes() (notes []string) {
	what := [roles]string{"arrival times", "input tokens", "output tokens"}
	if !c.has(arrival) {
		notes = append(notes, fmt.Sprintf("no arrival times: the columns are %s; known names include %s", c.list(), wanted[arrival]))
	} else if c.rank(arrival, c.at(arrival)) < len(strings.Fields(sentNames)) {
		what[arrival] = "arrival times are the real send times: they"
	}
	for r, fits := range c.fits {
		if len(fits) > 1 {
			notes = append(notes, fmt.Sprintf("%s come from column %s, not from %s", what[r], c.name(role(r)), textfile.Printable(c.Names[fits[1]])))
		}
	}
	return notes
}
