package sheet

import (
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/internal/tracetest"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

const (
	question = `[{"role":"user","content":"Where is it?"}]`
	toolList = `[{"type":"function","function":{"name":"find"}}]`
)

var withText = Options{ReadsText: true}

// jsonLogRow returns a request at a second, with further members.
func jsonLogRow(second int, members string) string {
	return `{"ts":` + strconv.Itoa(second) + `,"prompt_tokens":50,"completion_tokens":7,` + members + "}\n"
}

func csvCell(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

func TestEveryFormOfARequestGivesTheSameText(t *testing.T) {
	const (
		body   = `{"model":"m","tools":` + toolList + `,"messages":` + question + "}"
		header = "ts,prompt_tokens,completion_tokens,"
		want   = `{"api":"chat","tools":` + toolList + `,"messages":` + question + "}"
	)
	withAnswer := strings.TrimSuffix(question, "]") + `,{"role":"assistant","content":"Here."}]`

	for _, c := range []struct{ column, text string }{
		{text: jsonLogRow(0, `"messages":`+question+`,"tools":`+toolList)},
		{text: jsonLogRow(0, `"messages":`+withAnswer+`,"tools":`+toolList)},
		{text: jsonLogRow(0, `"messages":`+question+`,"model_parameters":{"tools":`+toolList+"}")},
		{text: jsonLogRow(0, `"messages":{},"proxy_server_request":`+body)},
		{text: jsonLogRow(0, `"requestBody":`+strconv.Quote(body))},
		{text: jsonLogRow(0, `"input":`+strconv.Quote(question)+`,"tools":`+strconv.Quote(toolList))},
		{text: header + "request_body\n0,50,7," + csvCell(body) + "\n"},
		{text: header + "input\n0,50,7," + csvCell(strconv.Quote(body)) + "\n"},
		{text: header + "request_body\n0,50,7," + csvCell(strings.ReplaceAll(body, `"`, "'")) + "\n"},
		{column: "sent", text: jsonLogRow(0, `"sent":`+body)},
		{column: "call.messages", text: jsonLogRow(0, `"call":`+body)},
		{column: "call.body", text: header + "call\n0,50,7," + csvCell(`{"body":`+body+"}") + "\n"},
	} {
		log := mustRead(t, Options{ReadsText: true, Columns: Columns{Messages: c.column}}, c.text)

		call := tracetest.Tasks(t, log)[0].Nodes[0]
		expect.Equal(t, c.text, string(call.Details.Messages), want)
		expect.Equal(t, "output tokens", call.OutputTokens, 7)
	}
}

func TestToolsThatFirstAppearLateAreRead(t *testing.T) {
	const numEarlyRows = 2100 // more than show the columns
	text := strings.Repeat(jsonLogRow(0, `"messages":`+question), numEarlyRows) +
		jsonLogRow(1, `"messages":`+question+`,"tools":`+toolList)

	allTasks := tracetest.Tasks(t, mustRead(t, withText, text))

	expect.Says(t, "the last call", string(allTasks[numEarlyRows].Nodes[0].Details.Messages), toolList)
}

func TestAnthropicsBodiesKeepTheirSystemPromptAndTheirAPI(t *testing.T) {
	const toolResult = `[{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":"ok"}]}]`
	for members, want := range map[string]string{
		`"request_body":{"system":"Be brief.","messages":` + question + "}":    `"api":"chat"*[{"role":"system","content":"Be brief."},`,
		`"system":[{"type":"text","text":"Be brief."}],"messages":` + question: `"api":"messages"*"system","content":[{"type":"text"`,
		`"messages":` + toolResult: `"api":"messages"`,
		`"tools":[{"name":"find","input_schema":{}}],"messages":` + question: `"api":"messages"`,
	} {
		call := readFirstCall(t, withText, jsonLogRow(0, members))

		expect.Says(t, members, string(call.Details.Messages), want)
	}
}

func TestDamagedTextIsRefused(t *testing.T) {
	const remedy = "*Leave out --tokenizer"
	whole := jsonLogRow(0, `"messages":`+question)
	saying := func(text string) string { return `"messages":[{"role":"user","content":"` + text + `"}]` }

	for members, want := range map[string]string{
		saying("a... (litellm_truncated skipped 9 chars) ...z"): "t.csv:2: LiteLLM has cut the text in messages*MAX_STRING_LENGTH_PROMPT_IN_DB",
		saying("redacted-by-litellm"):                           "t.csv:2: LiteLLM has redacted",
		`"messages":"redacted-by-litellm"`:                      "t.csv:2: LiteLLM has redacted",
		`"messages":[]`:                                         "t.csv:2: the row has no messages",
		`"request_body":{"input":"Where is it?"}`:               "t.csv:2: request_body holds a request to the Responses API",
		`"messages":[{"role":"judge","content":"Hm."}]`:         "t.csv:2: messages cannot be read as a request, because messages[0].role must be",
	} {
		checkLogs(t, []logCase{{o: withText, text: whole + jsonLogRow(1, members), says: want + remedy}})
	}

	checkLogs(t, []logCase{{o: withText, text: jsonLogRow(0, `"input":"hi"`), says: "the log has none*messages=FIELD" + remedy}})
}

func TestRowsThatAreLeftOutNeedNoText(t *testing.T) {
	text := jsonLogRow(0, `"id":"a","messages":`+question) +
		jsonLogRow(0, `"id":"a"`) +
		`{"ts":1,"id":"b","prompt_tokens":0,"completion_tokens":0,"status":500}`

	checkLogs(t, []logCase{{o: withText, text: text, says: "[50/7]*{duplicate 1}*shared prefixes from the logged text"}})
}

func TestTextExcludesOtherSourcesOfSharing(t *testing.T) {
	text := jsonLogRow(0, `"messages":`+question)
	const conflict = "--tokenizer*already says which prefixes are shared"

	checkLogs(t, []logCase{
		{o: Options{ReadsText: true, Sharing: SharingNone}, text: text, says: conflict},
		{o: Options{ReadsText: true, SharedPrefix: 9}, text: text, says: conflict},
		{o: Options{ReadsText: true, Columns: Columns{BlockIDs: "ids"}}, text: text, says: conflict},
		{o: Options{Columns: Columns{Messages: "messages"}}, text: text, says: "needs --tokenizer"},
	})
}

func TestWithoutATokenizerTextIsNamedButNotKept(t *testing.T) {
	const note = "- the log has the messages of its requests, so --tokenizer"
	text := jsonLogRow(0, `"latency_ms":90,"messages":`+question)

	expect.Equal(t, "kept text", string(readFirstCall(t, Options{}, text).Details.Messages), "")
	checkLogs(t, []logCase{
		{text: text, says: note},
		{text: jsonLogRow(0, `"cached_tokens":16,"messages":`+question), says: "[50/7]", not: note},
		{text: jsonLogRow(0, `"messages":[{"role":"user","content":"redacted-by-litellm"}]`), says: "[50/7]", not: note},
		{o: Options{Columns: Columns{Messages: NoColumn}}, text: text, says: "[50/7]", not: note},
	})
}

func TestTheTextComesWithItsCacheSalt(t *testing.T) {
	const (
		body   = `{"cache_salt":"user-1","messages":` + question + "}"
		header = "ts,prompt_tokens,completion_tokens,"
	)
	for text, want := range map[string]string{
		jsonLogRow(0, `"request_body":`+body):                                                 "user-1",
		jsonLogRow(0, `"cache_salt":"user-1","messages":`+question):                           "user-1",
		jsonLogRow(0, `"cache_salt":null,"messages":`+question):                               "",
		header + "messages,Cache Salt\n0,50,7," + csvCell(question) + ",user-1\n":             "user-1",
		header + "request_body\n0,50,7," + csvCell(strings.ReplaceAll(body, `"`, "'")) + "\n": "user-1",
	} {
		log := mustRead(t, withText, text)

		call := tracetest.Tasks(t, log)[0].Nodes[0]
		expect.Equal(t, text, tasks.CacheSalt(&call), want)
		expect.Equal(t, text+": a caution", strings.Contains(strings.Join(log.Report().Notes, " "), "salt"), false)
	}
}

func TestALogWithTextStatesItsOwnHitRateEvenIfThatIsZero(t *testing.T) {
	for members, want := range map[string]string{
		`"cached_tokens":20,`: "shared prefixes from the logged text (logged hit rate: 40 %)", // of 50 prompt tokens
		`"cached_tokens":0,`:  "shared prefixes from the logged text (logged hit rate: 0 %)",
		"":                    "shared prefixes from the logged text",
	} {
		report := mustRead(t, withText, jsonLogRow(0, members+`"messages":`+question)).Report()

		expect.Equal(t, members, report.Summary, want)
		expect.Equal(t, members+" has a rate", report.LoggedHitRatio != nil, members != "")
	}
}
