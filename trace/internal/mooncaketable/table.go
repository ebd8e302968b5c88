// Package mooncaketable converts Mooncake rows that were saved as a table, for example by pandas'
// to_csv, back to JSON.
package mooncaketable

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Foreign lists fields that identify similar formats with a different time unit, block size, prompt
// semantics or dependencies. The Mooncake reader must see them in order to refuse them.
var Foreign = []string{"schema", "chat_id", "parent_chat_id", "wait_for", "dependencies", "play_id"}

// columnFields lists Mooncake's own columns.
const columnFields = `timestamp created_time input_length input_tokens output_length output_tokens hash_ids output_token_ids
	session_id request_id delay delay_ms priority strict_priority policy_class block_size ids_cover dp_rank context_mode message_mode
	num_images image_tokens`

// Files holds the layout of each input that is a table.
type Files map[*trace.Input]*sheet

// Add inspects an input, table or not, and returns its first row as JSON.
func (f Files) Add(in *trace.Input) (first []byte, err error) {
	head, skipped, err := in.HeadAt()
	if s := findSheet(head, skipped); s != nil {
		f[in] = s
		for _, cells := range s.Rows(head) {
			return s.object(cells), nil
		}
	}
	for row := range trace.HeadRows(head) {
		return row, nil
	}
	return nil, err
}

// Declared is the block size that the files of a trace declare in their first rows.
type Declared struct {
	BlockSize int // 0 if none does
	in        *trace.Input
}

// Add reads a row from [Files.Add]. It refuses a size that differs from that of an earlier file.
func (d *Declared) Add(in *trace.Input, row []byte) error {
	switch size := gjson.GetBytes(row, "block_size").Int(); {
	case size <= 0 || size > math.MaxInt32:
	case d.in == nil:
		d.BlockSize, d.in = int(size), in
	case int(size) != d.BlockSize:
		return usererr.Invalid("block_size", size, fmt.Sprintf("%d as in %s", d.BlockSize, d.in.Name())).At(in.Name()).
			Remedy("Merge files of different block sizes with reprise trace mix, because a trace has only one.")
	}
	return nil
}

// JSON converts a table record to JSON. It returns the rows of other inputs unchanged.
func (f Files) JSON(row []byte, at trace.Place) ([]byte, error) {
	if s := f[at.File]; s != nil {
		return s.row(row, at)
	}
	return row, nil
}

// Matches reports whether a header has hash_ids, or Mooncake's columns for sessions.
func Matches(h *table.Header) bool {
	return h.Column("hash_ids") >= 0 ||
		min(h.Column("session_id"), h.Column("delay", "delay_ms"), h.Column("input_length"), h.Column("output_length")) >= 0
}

// Sniff reports whether head starts a Mooncake table.
func Sniff(head []byte) bool { return findSheet(head, 0) != nil }

// Cut returns how to split a file into rows. In a table, a quoted cell may span lines.
func Cut(head []byte) trace.Cut {
	if Sniff(head) {
		return trace.Records
	}
	return trace.CutOf(head)
}

// sheet is the layout of one table.
type sheet struct {
	*table.Header
	fields []string // by column; "" for a column that is not read
	others []string // by column: its name in JSON, if it is not read and its name deserves a doubt
	above  int32    // the last line that is not data
}

// findSheet returns nil unless head starts a Mooncake table.
func findSheet(head []byte, skipped int32) *sheet {
	if len(head) == 0 || head[0] == '{' || head[0] == '[' {
		return nil
	}
	fieldOf := map[string]string{"timestampms": "timestamp"}
	for _, name := range append(strings.Fields(columnFields), Foreign...) {
		fieldOf[table.Key(name)] = name
	}
	h := table.FindHeader(head, func(key string) bool { return fieldOf[key] != "" })
	if h == nil || !Matches(h) {
		return nil
	}
	s := &sheet{Header: h, above: skipped + int32(h.LastLine)}
	s.others = make([]string, len(h.Keys))
	for i, key := range h.Keys {
		s.fields = append(s.fields, fieldOf[key])
		if fieldOf[key] == "" && readerkit.LookOf(h.Names[i]) != readerkit.LikeNothing {
			s.others[i] = s.value(h.Names[i], i)
		}
	}
	return s
}

// row turns a record into the JSON row that it was saved from.
func (s *sheet) row(record []byte, at trace.Place) ([]byte, error) {
	cells, bad := s.Cells(record, nil)
	switch {
	case at.Line <= s.above || bad == nil && len(cells) == 0:
		return nil, trace.ErrNoRow
	case bad != nil:
		return nil, at.Fault("", bad.Found, bad.Want).Worded(bad.Message)
	case table.IsTotal(cells) && !s.hasIDs(cells):
		return nil, trace.LeaveOut("a row of totals")
	}
	for i, cell := range cells {
		switch name := s.fields[i]; {
		case name == "":
		case table.Shortened(cell):
			return nil, at.Fault(name, strconv.Quote(cell), table.WantDigits).Worded(table.RoundedNumber(cell))
		case (name == "timestamp" || name == "created_time") && s.Ambiguous(cell, i):
			return nil, at.Fault(name, cell, table.WantUnambiguous).Worded(table.AmbiguousNumber(cell))
		}
	}
	return s.object(cells), nil
}

// hasIDs reports whether a row lists block ids. A table of sessions may lack that column.
func (s *sheet) hasIDs(cells []string) bool {
	i := s.Column("hash_ids")
	return i >= 0 && strings.HasPrefix(cells[i], "[")
}

func (s *sheet) object(cells []string) []byte {
	var members []string
	for i, cell := range cells {
		if name := s.fields[i]; name != "" && cell != "" {
			members = append(members, `"`+name+`":`+s.value(cell, i))
		} else if s.others[i] != "" && cell != "" {
			members = append(members, s.others[i]+":"+s.value(cell, i))
		}
	}
	return []byte("{" + strings.Join(members, ",") + "}")
}

// value writes a cell as JSON. A cell that does not fit its field becomes a string,
// which the row parser then reports.
func (s *sheet) value(cell string, column int) string {
	switch s.fields[column] {
	case "hash_ids", "output_token_ids": // Python writes [1, 2], NumPy [1 2], PostgreSQL {1,2}
		ids := strings.FieldsFunc(cell, func(r rune) bool { return strings.ContainsRune("[]{},; \r\n", r) })
		return "[" + strings.Join(ids, ",") + "]"
	case "timestamp", "created_time", "delay", "delay_ms":
		if v, ok := s.Number(cell); ok && !s.Ambiguous(cell, column) {
			return strconv.FormatFloat(v, 'f', -1, 64)
		}
	case "input_length", "input_tokens", "output_length", "output_tokens", "priority", "strict_priority", "block_size", "dp_rank", "num_images", "image_tokens":
		if n, ok := s.Whole(cell, column); ok {
			return strconv.FormatInt(n, 10)
		}
	}
	text, _ := json.Marshal(string(textfile.UTF8([]byte(cell)))) // a string always marshals
	return string(text)
}
