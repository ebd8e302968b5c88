package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/tracetest"
)

// dialogue returns the first messages of a conversation, in which the user and the assistant take turns.
func dialogue(conversation, numMessages int) string {
	var messages []string
	for i := range numMessages {
		role := []string{"user", "assistant"}[i%2]
		messages = append(messages, fmt.Sprintf(`{"role":%q,"content":"Message %d of chat %d."}`, role, i, conversation))
	}
	return "[" + strings.Join(messages, ",") + "]"
}

// rowsWithMessages returns twelve rows. In layout, TIME and MESSAGES stand for each row's values.
func rowsWithMessages(layout string, messagesOfRow func(row int) string) (text string) {
	for row := range 12 {
		date := fmt.Sprintf(`"2026-03-01T12:00:%02d.250Z"`, 3*row)
		text += strings.NewReplacer("TIME", date, "MESSAGES", messagesOfRow(row)).Replace(layout) + "\n"
	}
	return text
}

func TestRowsWithMessagesAreJudgedByTheirValues(t *testing.T) {
	const (
		usage     = `"usage":{"prompt_tokens":40,"completion_tokens":10}`
		withUsage = `{"timestamp":TIME,"messages":MESSAGES,` + usage + "}"
		withSums  = `{"timestamp":TIME,"messages":MESSAGES,"usage":{"prompt_tokens":900,"completion_tokens":40}}`
		dated     = `{"timestamp":TIME,"messages":MESSAGES}`
	)

	// A log has three conversations of four turns. A data set has twelve conversations of two answers.
	turns := func(row int) string { return dialogue(row%3, 2*(row/3)+1) }
	answeredTurns := func(row int) string { return dialogue(row%3, 2*(row/3)+2) }
	finished := func(row int) string { return dialogue(row, 4) }
	withLastWord := func(row int) string { return dialogue(row, 5) }
	partlyUnanswered := func(row int) string { return dialogue(row, 1+row%3) }
	sameGreeting := func(row int) string {
		return strings.ReplaceAll(dialogue(row, 2+2*(row%2)), fmt.Sprintf("0 of chat %d", row), "0")
	}

	for _, c := range []struct {
		name, layout string
		messages     func(row int) string
		want         string
	}{
		{name: "a log", layout: withUsage, messages: turns, want: "json-log, 12 calls"},
		{name: "a log with its answers", layout: withUsage, messages: answeredTurns, want: "json-log, 12 calls"},
		{name: "a sample of a log", layout: withUsage, messages: withLastWord, want: "json-log, 12 calls"},
		{name: "a log without times", layout: `{"messages":MESSAGES,` + usage + "}", messages: turns, want: "json-log, 12 calls"},
		{name: "a log of payloads", layout: `{"ts":TIME,"payload":{"messages":MESSAGES},` + usage + "}", messages: turns, want: "json-log, 12 calls"},
		{name: "a log of histories", layout: `{"ts":TIME,"history":MESSAGES,` + usage + "}", messages: turns, want: "json-log, 12 calls"},
		{name: "a log without counts", layout: dated, messages: turns, want: "neither its answer nor its token counts*--format chat"},

		{name: "a data set with usage", layout: withUsage, messages: finished, want: "chat, 24 calls"},
		{name: "a data set with one greeting", layout: withUsage, messages: sameGreeting, want: "chat, 18 calls"},
		{name: "a data set with unanswered rows", layout: dated, messages: partlyUnanswered, want: "chat, 8 calls"},
		{name: "a data set with last words", layout: dated, messages: withLastWord, want: "chat, 24 calls"},
		{name: "a data set with last words and sums", layout: withSums, messages: withLastWord, want: "chat, 24 calls"},
	} {
		path := tracetest.File(t, "rows.jsonl", rowsWithMessages(c.layout, c.messages))

		opened, err := Open([]string{path}, Options{})

		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s, %d calls", opened.Header().Format, opened.Report().Calls)
		}
		expect.Says(t, c.name, got, c.want)
		expect.Equal(t, c.name+" may be a log", MayBeRequestLog([]string{path}, Options{}), strings.HasPrefix(c.want, "json-log"))
	}
}

func TestRowsWithMooncakesNamesGiveTheirTextToATokenizer(t *testing.T) {
	text := `{"timestamp":0,"input_tokens":40,"output_tokens":10,"messages":` + dialogue(0, 1) + "}\n"

	call := tracetest.Tasks(t, openText(t, text, Options{ReadsText: true}))[0].Nodes[0]

	expect.Says(t, "text", string(call.Details.Messages), "Message 0 of chat 0.")
}

func TestTablesOfFixedFormatsKeepIDsDistinctAndRefuseGarbledNames(t *testing.T) {
	const (
		mooncake = "timestamp,input_length,output_length,hash_ids,"
		burstGPT = "Timestamp,Session ID,Elapsed time,Model,Request tokens,Response tokens\n"
	)

	for _, text := range []string{
		mooncake + "session_id\n0,5,5,[1],caf\xe9\n1,5,5,[2],caf\xe8\n",
		burstGPT + "0,caf\xe9,1,m,5,5\n1,caf\xe8,1,m,5,5\n",
	} {
		sessions := fieldOfCalls(t, openText(t, text, Options{}), func(n *trace.Node) string { return n.Session })

		expect.Equal(t, text, sessions, []string{"caf\ufffde9", "caf\ufffde8"})
	}

	for _, text := range []string{
		mooncake + "policy_class\n0,5,5,[1],caf\xe9\n",
		mooncake + "adapter\n0,5,5,[1],caf\xe9\n",
		"timestamp (\xba\xc1\xc3\xeb),input_length,output_length,hash_ids\n0,5,5,[1]\n",
		strings.Replace(burstGPT, "Model", "adapter", 1) + "0,a,1,caf\xe9,5,5\n",
		strings.Replace(burstGPT, "Elapsed time", "Elapsed time (\xc3\xeb)", 1) + "0,a,1,m,5,5\n",
	} {
		expect.Says(t, text, describeLogFolder(t, Options{}, "rows.csv", text), "is not UTF-8*CSV UTF-8")
	}
}
