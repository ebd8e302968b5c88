package sheet

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
)

// A log may hold each request's messages. They are read only for a tokenizer, which then gives the exact prompts.

// messagesSettingKey is the key of [Columns] that names the column of the messages.
const messagesSettingKey = "messages"

// messageKeys are the columns that may hold the messages or a request's body, best first: those of LiteLLM's spend logs,
// of Helicone, of LiteLLM's callbacks and most services, and of Langfuse.
var messageKeys = columnKeys(`proxy_server_request request_body messages input`)

// isTextKey reports whether a column may belong to the text. Tools are often absent from a log's first rows.
func isTextKey(key string) bool {
	return slices.Contains(messageKeys, key) || strings.HasSuffix(key, "tools") || strings.HasSuffix(key, "system")
}

// textColumns holds the columns of a file that may have the text of its requests.
type textColumns struct {
	messages []int // best first
	// tools and system go with a bare list of messages. A request's body has its own.
	tools, system []int
	cacheSalt     []int // in the body or beside it
}

func (t textColumns) all() []int { return slices.Concat(t.messages, t.tools, t.system, t.cacheSalt) }

// findTextColumns finds the columns of the text, and makes splitters keep their JSON whole.
func (c *columnSet) findTextColumns() {
	columnsWithKeys := func(keys ...string) (columns []int) {
		for _, key := range keys {
			if i := slices.Index(c.Keys, key); i >= 0 && c.origins[i] != inPath {
				columns = append(columns, i)
			}
		}
		return columns
	}

	c.text = textColumns{messages: c.applyUserChoice(messagesSettingKey, columnsWithKeys(messageKeys...))}
	if len(c.text.messages) == 0 {
		return
	}

	// The tools of request.messages are in request.tools. LiteLLM's callbacks have them in model_parameters.
	name := c.Names[c.text.messages[0]]
	parents := table.Key(name[:strings.LastIndexByte(name, '.')+1])
	c.text.tools = columnsWithKeys(parents+"tools", parents+"modelparameterstools")
	c.text.system = columnsWithKeys(parents + "system")

	for i, name := range c.Names {
		if readerkit.GuessFieldKind(name) == readerkit.LikeSalt {
			c.text.cacheSalt = append(c.text.cacheSalt, i)
		}
	}

	for _, field := range c.jsonFields {
		field.holdsText = slices.Contains(c.text.messages, field.column)
	}
}

// readTextColumns returns the columns of the text if the options ask for it, and otherwise nil.
func (c *columnSet) readTextColumns() []int {
	if !c.options.ReadsText {
		return nil
	}
	return c.text.all()
}

// firstText returns the messages of the first row in head that has some, or "".
func (c *columnSet) firstText(head []byte) string {
	if len(c.text.messages) == 0 {
		return ""
	}

	numRows := 0
	for cells := range c.headRows(head, &rowSplitter{fillsAllCells: true}) {
		for _, column := range c.text.messages {
			if text := jsonOfCell(cells[column]); hasMessages(laxjson.Parse(text)) {
				return text
			}
		}

		numRows++
		if numRows == maxJSONRows {
			break
		}
	}
	return ""
}

// SniffText reports whether the first rows of a request log have messages.
func SniffText(head []byte) bool {
	columns := findColumns(head, &Options{}, nil)
	return columns != nil && columns.firstText(head) != ""
}

// validateTextOptions rejects the options that contradict the reading of text, or that need it.
func (o *Options) validateTextOptions() error {
	namesMessages := o.Columns.Messages != "" && o.Columns.Messages != NoColumn
	if !o.ReadsText && namesMessages {
		message := usererr.Needs(usererr.This, "--tokenizer").Because("only a tokenizer uses the text of a log").
			Remedy("Add --tokenizer DIR, the folder with the model's tokenizer.json.")
		return setting.Invalid("column."+messagesSettingKey, o.Columns.Messages, message)
	}

	var problems setting.Problems
	conflictsIf := func(isSet bool, field string, value any) {
		if o.ReadsText && isSet {
			message := usererr.Conflict(usererr.This, "--tokenizer").
				Because("the log's text already says which prefixes are shared").
				Remedy("Remove one of them.")
			problems.Add(setting.Invalid(field, value, message))
		}
	}

	conflictsIf(o.Sharing != "", "sharing", o.Sharing)
	conflictsIf(o.SharedPrefix > 0, "shared_prefix", o.SharedPrefix)
	conflictsIf(o.readsBlockIDs(), blockIDsSetting, o.Columns.BlockIDs)
	return problems.Err()
}

const useCountsRemedy = "Leave out --tokenizer to use the log's token counts."

// noTextError refuses a log in which no request has messages.
func (f *logFormat) noTextError() error {
	return usererr.New("--tokenizer needs the messages of the requests, but the log has none").
		At(f.inputs[0].Name()).
		Advise("trace.tokenizer", useCountsRemedy).
		Advise("trace.column", "Or name the column that holds them, with %s.", flagFor(messagesSettingKey, "FIELD"))
}

var useTextAdvice = advice.On("trace.tokenizer", "--tokenizer DIR would give the exact shared prefixes")

// noteUnusedText says that a log has text, if that text is whole and the log's prefixes are otherwise a guess.
func (f *logFormat) noteUnusedText(stats *logStats, report *trace.Report) {
	o := &f.options
	isGuess := stats.cachedTokens == 0 && o.Sharing == "" && o.SharedPrefix == 0 && !o.readsBlockIDs()
	if f.hasUnusedText && isGuess {
		text := "the log has the messages of its requests, so " + useTextAdvice.Text
		report.AddNote(trace.Note{Text: text, Advice: useTextAdvice, Minor: true})
	}
}
