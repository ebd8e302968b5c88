package sheet

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// Limits of the search for columns in JSON rows.
const (
	maxJSONRows    = 100
	maxMeaningRows = 2000 // for optional columns, which providers leave out where they are 0
	maxJSONDepth   = 4
	maxJSONColumns = 500
)

func isJSON(head []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(head, "[ \t\r\n"), []byte("{"))
}

// jsonHeader makes a column of every field in the first rows, nested ones included.
// Only columns with a known name and that of the classes get a path; the others are never read.
func jsonHeader(head []byte, class string) (*table.Header, []string) {
	h, paths := &table.Header{Separator: ',', Decimal: '.'}, []string{}
	rows, seen := 0, map[string]bool{}
	var add func(object gjson.Result, prefix, parent string, depth int)
	add = func(object gjson.Result, prefix, parent string, depth int) {
		for field, value := range object.ForEach {
			name := prefix + field.Str
			if value.IsObject() && depth < maxJSONDepth {
				add(value, name+".", parent+gjson.Escape(field.Str)+".", depth+1)
			} else if len(seen) < maxJSONColumns && !seen[name] {
				seen[name] = true
				key, path := table.Key(name), parent+gjson.Escape(field.Str)
				switch _, rank := meaningOf(key); {
				case rank >= 0, sameName(name, class), isMeasure(key):
				case rows >= maxJSONRows:
					continue
				case !known(key):
					path = ""
				}
				h.Names, h.Keys, paths = append(h.Names, name), append(h.Keys, key), append(paths, path)
			}
		}
	}
	for row := range trace.HeadRows(head) {
		add(gjson.ParseBytes(row), "", "", 1)
		if rows++; rows == maxMeaningRows {
			break
		}
	}
	return h, paths
}

// cells splits a row of either syntax, like [table.Header.Cells].
func (c *columns) cells(row []byte, dst []string) ([]string, *table.Mismatch) {
	if c.paths == nil {
		return c.Cells(row, dst)
	}
	var s jsonrow.Scanner
	s.Reset(row)
	s.Open()
	s.Member(&jsonrow.Members{}) // checks the syntax of all fields
	s.Close()
	if dst = dst[:0]; s.Fault() != nil {
		return dst, &table.Mismatch{Found: s.Fault().Value, Want: s.Fault().Want}
	}
	for _, path := range c.paths {
		cell := ""
		if path != "" {
			cell = gjson.GetBytes(row, path).String()
		}
		dst = append(dst, cell)
	}
	return dst, nil
}

// sample yields the cells of the well-formed rows in head.
func (c *columns) sample(head []byte) iter.Seq2[int, []string] {
	if c.paths == nil {
		return c.Rows(head)
	}
	return func(yield func(int, []string) bool) {
		for row := range trace.HeadRows(head) {
			if cells, bad := c.cells(row, nil); bad == nil && !yield(0, cells) {
				return
			}
		}
	}
}

// SniffJSON reports whether head holds JSON rows with token counts that the Mooncake
// reader would refuse or misread, because they have other names or another clock.
func SniffJSON(head []byte) bool {
	first, _, _ := bytes.Cut(head, []byte("\n")) // that of most Mooncake files spares the search
	if !isJSON(head) || gjson.GetBytes(first, "hash_ids").IsArray() {
		return false
	}
	c := findColumns(head)
	if !c.has(input) || !c.has(output) || c.Column("hash_ids") >= 0 {
		return false
	}
	has := func(a, b string) bool { return slices.Contains(c.Names, a) || slices.Contains(c.Names, b) }
	switch {
	case !has("input_length", "input_tokens") || !has("output_length", "output_tokens"):
		return true
	case slices.ContainsFunc(c.Names, func(name string) bool { return strings.HasPrefix(name, "hash_ids.") }): // RAGPulse's ids of passages
		return true
	case !c.has(arrival) || has("delay", "delay_ms"):
		return false
	}
	k := c.detectClock(head).clock
	return k.date || !has("session_id", "output_token_ids") && (!has("timestamp", "created_time") || k.unix && k.unit != milliseconds && has("input_tokens", ""))
}

// SniffLog reports whether head holds Mooncake rows that are also a request log, because they have
// no field that only that format reads, and whether some field then says more about a row.
func SniffLog(head []byte) (isLog, saysMore bool) {
	if !isJSON(head) || bytes.Contains(head, []byte(`"hash_ids"`)) {
		return false, false
	}
	c := findColumns(head)
	if !c.has(input) || !c.has(output) || c.Column("delay", "delay_ms", "output_token_ids", "context_mode", "message_mode", "priority", "strict_priority", "policy_class", "dp_rank") >= 0 {
		return false, false
	}
	c.findMeanings(&Options{})
	measured := c.namesMeasuredTimes() && !c.says(session) // the turns of a Mooncake session wait for each other
	return true, measured || slices.ContainsFunc([]meaning{cacheRead, cacheWrite, reasoning, responseCache, warmUp, requestCount}, c.says)
}
