package sheet

import (
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/chatcalls"
)

// A chat data set and a request log may have the same fields: messages, a date and token counts. Their values differ.
// A data set has each conversation once, up to its last answer. A log has a row for each turn, which repeats the
// earlier turns and usually ends before the answer.

// MessageRows says what JSON rows with messages stand for.
type MessageRows int

// The results of [SniffMessages].
const (
	Conversations         MessageRows = iota // each row is a finished conversation, or has no messages
	LoggedRequests                           // each row is one request, with token counts
	RequestsWithoutCounts                    // each row is one request, but the rows are no request log
)

// SniffMessages judges the JSON rows in head, the start of a file, by their values.
func SniffMessages(head []byte) MessageRows {
	if !isJSON(head) {
		return Conversations
	}

	histories := sampleHistories(head)
	numAwaitingAnswers := histories.count(func(h history) bool { return !h.endsInAnswer })
	mostAwaitAnswers := 2*numAwaitingAnswers > len(histories)
	if !mostAwaitAnswers && !histories.growRowByRow() {
		return Conversations
	}

	columns := findColumns(head, &Options{}, nil)
	hasCounts := columns.hasRole(roleInput) && columns.hasRole(roleOutput)
	isTimedLog := hasCounts && columns.hasRole(roleArrival) && columns.detectClock(head).firstTimeText != ""

	// An agent's finished trajectory may end in a tool's result or a user's last word, so that alone proves no request.
	nearlyAllAwaitAnswers := 10*numAwaitingAnswers >= 9*len(histories)
	areTurns := nearlyAllAwaitAnswers && histories.beginOrRepeat()
	switch {
	case areTurns && hasCounts:
		return LoggedRequests
	case areTurns:
		return RequestsWithoutCounts
	case isTimedLog && !(mostAwaitAnswers && columns.sumsCalls(head, histories)):
		return LoggedRequests
	}
	return Conversations
}

// history describes the messages of one row.
type history struct {
	// answerHashes has a hash for each answer, which covers the row's session and all messages up to that answer.
	answerHashes []token.Key
	endsInAnswer bool
}

func (h history) lastAnswerHash() token.Key { return h.answerHashes[len(h.answerHashes)-1] }

type historySample []history

// sampleHistories returns the history of each row in head that is whole and has messages.
func sampleHistories(head []byte) (histories historySample) {
	for row := range trace.HeadRows(head) {
		if !gjson.ValidBytes(row) {
			continue
		}

		fields := gjson.ParseBytes(row)
		for _, path := range []string{"messages", "conversations", "conversation", "history", "payload.messages"} {
			if messages := fields.Get(path); isMessageList(messages) {
				session := fields.Get("[conversation_id,session_id,chat_id]").Raw
				histories = append(histories, readHistory(session, messages))
				break
			}
		}
		if len(histories) == maxSampleRows {
			break
		}
	}
	return histories
}

// isMessageList reports whether a value is a list that begins with a message of the chat API or of ShareGPT.
func isMessageList(value gjson.Result) bool {
	return value.IsArray() && speakerOf(value.Get("0")) != ""
}

func speakerOf(message gjson.Result) string {
	if role := message.Get("role"); role.Exists() {
		return role.Str
	}
	return message.Get("from").Str
}

func readHistory(session string, messages gjson.Result) (h history) {
	hash := token.Key(token.Identity(session))
	for _, message := range messages.ForEach {
		// A client may send an answer back with other fields than it came with, so only the text counts.
		text := message.Get("[content,value,tool_calls.#.function]").Raw
		hash = token.Chain(hash, token.Identity(text))

		h.endsInAnswer = chatcalls.RoleOf(speakerOf(message)) == chatcalls.Assistant
		if h.endsInAnswer {
			h.answerHashes = append(h.answerHashes, hash)
		}
	}
	return h
}

func (s historySample) count(matches func(history) bool) (n int) {
	for _, h := range s {
		if matches(h) {
			n++
		}
	}
	return n
}

// growRowByRow reports whether most rows with several answers continue another row, as in a log that stores each
// answer with its request. Conversations that only begin with the same greeting count once.
func (s historySample) growRowByRow() bool {
	isEndOfRow := map[token.Key]bool{}
	for _, h := range s {
		if len(h.answerHashes) > 0 {
			isEndOfRow[h.lastAnswerHash()] = true
		}
	}

	isContinued := map[token.Key]bool{}
	numLaterTurns := 0
	for _, h := range s {
		if n := len(h.answerHashes); n > 1 {
			numLaterTurns++
			if previous := h.answerHashes[n-2]; isEndOfRow[previous] {
				isContinued[previous] = true
			}
		}
	}
	return 2*len(isContinued) > numLaterTurns
}

// beginOrRepeat reports whether a quarter of the rows have no answer yet, or have only answers that another row has too.
// A finished conversation has answers of its own.
func (s historySample) beginOrRepeat() bool {
	numRowsByAnswer := map[token.Key]int{}
	for _, h := range s {
		for _, hash := range h.answerHashes {
			numRowsByAnswer[hash]++
		}
	}

	lacksOwnAnswer := func(h history) bool {
		return len(h.answerHashes) == 0 || numRowsByAnswer[h.lastAnswerHash()] > 1
	}
	return 4*s.count(lacksOwnAnswer) >= len(s)
}

// sumsCalls reports whether the rows in head count the prompts of all their calls together. That shows if every row has
// several answers, and the counts are far too high for the text: a token takes about four bytes.
func (c *columnSet) sumsCalls(head []byte, histories historySample) bool {
	const minBytesPerToken = 2
	if slices.ContainsFunc(histories, func(h history) bool { return len(h.answerHashes) < 2 }) {
		return false
	}

	var promptTokens int64
	column := c.roleColumn(roleInput)
	for cells := range c.sampleRows(head) {
		tokens, _ := c.Whole(cells[column], column)
		promptTokens += tokens
	}
	return minBytesPerToken*promptTokens > int64(len(head))
}
