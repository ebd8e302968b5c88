// Package mooncaketable converts Mooncake rows that were saved as a table, for example by pandas'
// to_csv, back to JSON.
package mooncaketable

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
)

// ForeignFields lists fields that identify similar formats with a different time unit, block size, prompt semantics or
// dependencies. The conversion keeps these fields, so that the Mooncake reader can reject such files.
var ForeignFields = []string{"schema", "chat_id", "parent_chat_id", "wait_for", "dependencies", "play_id"}

// columnFields lists Mooncake's own columns.
const columnFields = `timestamp created_time input_length input_tokens output_length output_tokens hash_ids output_token_ids
	session_id request_id delay delay_ms priority strict_priority policy_class block_size ids_cover dp_rank context_mode message_mode
	num_images image_tokens`

// Files holds the layout of each input that is a table.
type Files map[*trace.Input]*tableLayout

// Add inspects an input, table or not, and returns its first row as JSON.
func (f Files) Add(in *trace.Input) (first []byte, err error) {
	head, skipped, err := in.HeadAt()
	if layout := findLayout(head, skipped); layout != nil {
		if message := layout.CheckEncoding(layout.readColumns()...); message != nil {
			place := trace.Place{File: in, Line: skipped + int32(layout.Line)}
			return nil, place.Fault("", "another encoding", table.WantUTF8).Worded(message)
		}

		f[in] = layout
		for _, cells := range layout.Rows(head) {
			return layout.cellsToJSON(cells), nil
		}
	}

	for row := range trace.HeadRows(head) {
		return row, nil
	}
	return nil, err
}

// DeclaredBlockSize is the block size that the files of a trace declare in their first rows.
type DeclaredBlockSize struct {
	BlockSize  int // 0 if none does
	declaredBy *trace.Input
}

// Add reads a row from [Files.Add]. It rejects a size that differs from that of an earlier file.
func (d *DeclaredBlockSize) Add(in *trace.Input, row []byte) error {
	switch size := laxjson.Get(row, "block_size").Int(); {
	case size <= 0 || size > math.MaxInt32:
	case d.declaredBy == nil:
		d.BlockSize, d.declaredBy = int(size), in
	case int(size) != d.BlockSize:
		return usererr.Invalid("block_size", size, fmt.Sprintf("%d as in %s", d.BlockSize, d.declaredBy.Name())).
			At(in.Name()).
			Remedy("Merge files of different block sizes with reprise trace mix, because a trace has only one.")
	}
	return nil
}

// JSON converts a table record to JSON. It returns the rows of other inputs unchanged.
func (f Files) JSON(row []byte, place trace.Place) ([]byte, error) {
	if layout := f[place.File]; layout != nil {
		return layout.recordToJSON(row, place)
	}
	return row, nil
}

// Matches reports whether a header has hash_ids, or Mooncake's columns for sessions.
func Matches(h *table.Header) bool {
	return h.Column("hash_ids") >= 0 ||
		min(h.Column("session_id"), h.Column("delay", "delay_ms"),
			h.Column("input_length"), h.Column("output_length")) >= 0
}

// Sniff reports whether head starts a Mooncake table.
func Sniff(head []byte) bool { return findLayout(head, 0) != nil }

// Cut returns how to split a file into rows. In a table, a quoted cell may span lines.
func Cut(head []byte) linefile.Cut {
	if Sniff(head) {
		return linefile.ByRecords
	}
	return linefile.CutOf(head)
}

type tableLayout struct {
	*table.Header
	fieldByColumn  []string // "" for a column that is not read
	unreadNames    []string // by column: the JSON name of an unread column that deserves a warning, or ""
	lastHeaderLine int32    // the last line that is not data
}

// findLayout returns nil unless head starts a Mooncake table.
func findLayout(head []byte, skippedLines int32) *tableLayout {
	if len(head) == 0 || head[0] == '{' || head[0] == '[' {
		return nil
	}

	fieldByKey := map[string]string{"timestampms": "timestamp"}
	for _, name := range append(strings.Fields(columnFields), ForeignFields...) {
		fieldByKey[table.Key(name)] = name
	}
	h := table.FindHeader(head, func(key string) bool { return fieldByKey[key] != "" })
	if h == nil || !Matches(h) {
		return nil
	}

	layout := &tableLayout{Header: h, lastHeaderLine: skippedLines + int32(h.LastLine)}
	layout.unreadNames = make([]string, len(h.Keys))
	for i, key := range h.Keys {
		layout.fieldByColumn = append(layout.fieldByColumn, fieldByKey[key])
		if fieldByKey[key] == "" && readerkit.GuessFieldKind(h.Names[i]) != readerkit.LikeNothing {
			layout.unreadNames[i] = layout.cellToJSON(h.Names[i], i)
		}
	}
	return layout
}

func (l *tableLayout) readColumns() (columns []int) {
	for i, field := range l.fieldByColumn {
		if field != "" {
			columns = append(columns, i)
		}
	}
	return columns
}

// holdsNames reports whether the cells of a column are shown, as classes and adapters are.
func (l *tableLayout) holdsNames(column int) bool {
	return l.fieldByColumn[column] == "policy_class" || readerkit.AdapterRank(l.Names[column]) >= 0
}

// recordToJSON turns a record into the JSON row that it was saved from.
func (l *tableLayout) recordToJSON(record []byte, place trace.Place) ([]byte, error) {
	cells, mismatch := l.Cells(record, nil)
	switch {
	case place.Line <= l.lastHeaderLine || (mismatch == nil && len(cells) == 0):
		return nil, trace.ErrNoRow
	case mismatch != nil:
		return nil, place.Fault("", mismatch.Found, mismatch.Want).Worded(mismatch.Message)
	case table.IsTotal(cells) && !l.hasIDs(cells):
		return nil, trace.LeaveOut("a row of totals")
	}

	// Reject garbled names, numbers that a spreadsheet has rounded, and timestamps that can be read in two ways.
	for i, cell := range cells {
		switch name := l.fieldByColumn[i]; {
		case !utf8.ValidString(cell) && l.holdsNames(i):
			return nil, place.Fault(l.Names[i], strconv.Quote(cell), table.WantUTF8).Worded(table.NotUTF8(cell))
		case name == "":
		case table.IsRounded(cell):
			return nil, place.Fault(name, strconv.Quote(cell), table.WantDigits).Worded(table.RoundedNumber(cell))
		case (name == "timestamp" || name == "created_time") && l.Ambiguous(cell, i):
			return nil, place.Fault(name, cell, table.WantUnambiguous).Worded(table.AmbiguousNumber(cell))
		}
	}
	return l.cellsToJSON(cells), nil
}

// hasIDs reports whether a row lists block ids. A table of sessions may lack that column.
func (l *tableLayout) hasIDs(cells []string) bool {
	i := l.Column("hash_ids")
	return i >= 0 && strings.HasPrefix(cells[i], "[")
}

func (l *tableLayout) cellsToJSON(cells []string) []byte {
	var members []string
	for i, cell := range cells {
		if name := l.fieldByColumn[i]; name != "" && cell != "" {
			members = append(members, `"`+name+`":`+l.cellToJSON(cell, i))
		} else if l.unreadNames[i] != "" && cell != "" {
			members = append(members, l.unreadNames[i]+":"+l.cellToJSON(cell, i))
		}
	}
	return []byte("{" + strings.Join(members, ",") + "}")
}

// cellToJSON writes a cell as JSON. A cell that does not fit its field becomes a string,
// which the row parser then reports.
func (l *tableLayout) cellToJSON(cell string, column int) string {
	switch l.fieldByColumn[column] {
	case "hash_ids", "output_token_ids": // Python writes [1, 2], NumPy [1 2], PostgreSQL {1,2}
		ids := strings.FieldsFunc(cell, func(r rune) bool { return strings.ContainsRune("[]{},; \r\n", r) })
		return "[" + strings.Join(ids, ",") + "]"
	case "timestamp", "created_time", "delay", "delay_ms":
		if v, ok := l.Number(cell); ok && !l.Ambiguous(cell, column) {
			return strconv.FormatFloat(v, 'f', -1, 64)
		}
	case "input_length", "input_tokens", "output_length", "output_tokens", "priority",
		"strict_priority", "block_size", "dp_rank", "num_images", "image_tokens":
		if n, ok := l.Whole(cell, column); ok {
			return strconv.FormatInt(n, 10)
		}
	}

	text, _ := json.Marshal(textfile.EscapeNonUTF8(cell)) // a string always marshals
	return string(text)
}
