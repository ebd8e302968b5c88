package retokenize

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/copylaw"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

func TestTotalsCoverTheTasksThatAreKept(t *testing.T) {
	r := &Result{}
	for _, ms := range []float64{math.NaN(), 5, 9} {
		r.addTask(&trace.Task{ReleaseMs: ms}, TaskStats{
			Calls:        1,
			SourceInput:  2,
			SourceOutput: 3,
			TargetInput:  4,
			TargetOutput: 5,
			Later:        6,
			Rewritten:    7,
			hasToolCalls: ms == 5,
		})
	}
	r.addTask(nil, TaskStats{Calls: 99})

	expect.Same(t, "total", r.Total, TaskStats{
		Calls:        3,
		SourceInput:  6,
		SourceOutput: 9,
		TargetInput:  12,
		TargetOutput: 15,
		Later:        18,
		Rewritten:    21,
		hasToolCalls: true,
	})
	expect.Same(t, "report", fmt.Sprint(r.report.Tasks, r.report.Untimed, r.report.FirstMs, r.report.LastMs, r.LeftOut), "3 1 5 9 1")

	defer func(n int) { maxCachedBytes = n }(maxCachedBytes)
	maxCachedBytes = 4
	for _, want := range []int{4, 5, 0} {
		r.addTask(taskOf("[]"), TaskStats{})
		expect.Same(t, "tasks in memory", len(r.cachedTasks), want)
	}
}

func TestARefusedTaskEndsTheConversionUnlessOthersMayRemain(t *testing.T) {
	target := mustGet(Open(smallModel, "", referenceDay))
	good, bad := taskOf(callsByDialect["chat"]...), taskOf("")
	for _, c := range []struct {
		tasks  []*trace.Task
		reject bool
		want   string
	}{
		{[]*trace.Task{good}, false, "true []"},
		{[]*trace.Task{taskOf(callsByDialect["chat"][0])}, false, "false []"},
		{[]*trace.Task{good, bad}, true, "true [1 of 2 tasks left out: they have refused calls]"},
		{[]*trace.Task{good, bad}, false, "line 0: call 0: the call has no messages*1 call in 1 of 2 tasks*with --on-refused reject"},
		{[]*trace.Task{bad}, true, "no task is left"},
	} {
		target.Reject = c.reject
		r, err := Trace(trace.Of(trace.Header{}, c.tasks...), target)

		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(r.Header().Extended, r.Report().Notes)
		}
		expect.Says(t, len(c.tasks), got, c.want)
	}
}

func TestARefusalListsEveryCallBeyondTheContextAnd20Others(t *testing.T) {
	long := []RejectedCall{{Reason: ReasonContext, message: usererr.New("context")}}
	other := []RejectedCall{{Reason: ReasonTemplate, message: usererr.New("template")}}
	r := &Result{Accounts: []TaskStats{{Refused: slices.Concat(long, slices.Repeat(other, 21), long)}}}
	r.report.Files = []trace.File{{Path: "log"}}

	text := r.rejectedCallsError().Error()

	expect.Same(t, "lines", fmt.Sprint(strings.Count(text, "log:0: call : context"), strings.Count(text, ": template")), "2 20")
	expect.Says(t, "all", text, "23 calls in*and 1 more")
}

func TestOnlyARecordingOfSeveralTasksWithoutTokensHasASharingNote(t *testing.T) {
	for _, c := range []struct {
		format string
		depth  trace.Depth
		tasks  int
		want   string
	}{
		{"record", trace.Lengths, 2, "share no prefix; --tokenizer"},
		{"record", trace.Blocks, 2, "is estimated from"},
		{"record", trace.Tokens, 2, ""},
		{"record", trace.Lengths, 1, ""},
		{"csv", trace.Lengths, 2, ""},
	} {
		source := &tasks.Derived{
			Head:   trace.Header{Depth: c.depth, Source: trace.Origin{Format: c.format}},
			Counts: trace.Report{Tasks: c.tasks},
		}
		expect.Says(t, c, SharingNote(source), c.want)
	}
}

func TestACallMayFillTheContextAndIsAccountedForOnBothSides(t *testing.T) {
	target := mustGet(Open(smallModel, "", referenceDay))
	source := taskOf(callsByDialect["chat"][0])
	source.Nodes[0].InputTokens, source.Nodes[0].OutputTokens = 1000, 100
	source.Nodes[0].Details.Sampling = []byte(`{"max_tokens":1,"max_output_tokens":999}`)

	task, a := target.Task(source)

	n := task.Nodes[0]
	input, output := int64(n.InputTokens), int64(n.OutputTokens)
	expect.Same(t, "account", a, TaskStats{
		Task:         "task",
		Calls:        1,
		SourceInput:  1000,
		SourceOutput: 100,
		TargetInput:  input,
		TargetOutput: output,
		changes:      changeSummary{lostInput: 1000 - input, lostOutput: 100 - output},
	})
	expect.Same(t, "no call is extended", n.Extends, -1)
	expect.Same(t, "limits leave room for the answer", string(n.Details.Sampling), fmt.Sprintf(`{"max_tokens":%d,"max_output_tokens":999}`, output))

	for spare, fits := range map[int]bool{0: true, -1: false} {
		target.Context = int(input+output) + spare
		task, _ := target.Task(source)
		expect.Same(t, spare, task != nil, fits)
	}
}

func TestALaterCallThatDropsTheAnswerRewritesItsTokens(t *testing.T) {
	source := taskOf(callsByDialect["chat"][0], strings.Replace(callsByDialect["chat"][0], "hello", "other", 1))
	source.Nodes[1].Extends = 0

	task, a := mustGet(Open(smallModel, "", referenceDay)).Task(source)

	first := task.Nodes[0]
	expect.Same(t, "kept, and rewritten", fmt.Sprint(task.Nodes[1].Keep, a.Rewritten, a.changes.rewrittenTokens), fmt.Sprint(first.InputTokens, 1, first.OutputTokens))

	context := token.IDs([]uint32{1, 2}).Extend(2, token.IDs([]uint32{3, 4}))
	expect.Same(t, "common prefixes", []int{commonPrefixLen(context, []uint32{1, 9, 3}), commonPrefixLen(context, []uint32{1, 2, 3, 9})}, []int{1, 3})
}

func TestAnOutputTriggerKeepsItsShareRoundedUp(t *testing.T) {
	for at, want := range map[int32]int32{0: 1, 10: 1, 11: 2, 100: 10, 200: 10} { // from 100 tokens to 10
		c := &taskConverter{task: &trace.Task{Nodes: []trace.Node{{OutputTokens: 10}}}}
		n := &trace.Node{After: []trace.Edge{{Trigger: trace.Output, AtOutput: at}, {}}}

		c.rescaleEdges(n, &trace.Task{Nodes: []trace.Node{{OutputTokens: 100}}})
		expect.Same(t, at, fmt.Sprint(n.After[0].AtOutput, n.After[1].AtOutput), fmt.Sprint(want, 0))
	}
}

// talkOf returns the last of some calls as ROLE:TEXT, and its tools.
func talkOf(calls ...string) (string, error) {
	earlier := map[string]*conversation{}
	var last *conversation
	for _, n := range taskOf(calls...).Nodes {
		var err error
		last, err = readConversation(&n, earlier, false)
		if err != nil {
			return "", err
		}
		earlier[n.ID] = last
	}

	var words []string
	for _, m := range last.chat {
		words = append(words, roleOf(m)+":"+textOf(m))
	}
	return fmt.Sprint(words, last.chatTools != nil), nil
}

func TestAConversationInheritsWhatItsAPIKeeps(t *testing.T) {
	const thread = `{"api":"messages","system":["old"],"tools":[{"name":"f"}],"messages":[` + userMessage + `]` + replySuffix
	const turns = "user:hi assistant:hello user:hi]"
	for second, want := range map[string]string{
		`{"api":"messages","previous":"0","messages":[` + userMessage + `]}`:                  "[system:old " + turns + " true",
		`{"api":"messages","previous":"0","system":["new"],"messages":[` + userMessage + `]}`: "[system:new " + turns + " true",
		`{"api":"responses","previous":"0","messages":["hi"]}`:                                "[" + turns + " false",
		`{"api":"messages","extends":"0","keep":0,"messages":[` + userMessage + `]}`:          "[system:old user:hi] true",
		`{"api":"chat","messages":[` + userMessage + `]}`:                                     "[user:hi] false",
		`{"api":"messages","extends":"0","keep":2}`:                                           "must be from 0 to 1",
		`{"api":"messages","extends":"0","keep":-1}`:                                          "must be from 0 to 1",
		`{"previous":"nobody","messages":[` + userMessage + `]}`:                              "messages.previous",
	} {
		expect.Says(t, second, fmt.Sprint(talkOf(thread, second)), want)
	}

	_, err := talkOf("["+userMessage+"]", `{"previous":"0","messages":[`+userMessage+`]}`)
	expect.Says(t, "a previous call without an answer", err, "messages.previous")

	expect.Same(t, "null has no members to set", string(withField([]byte("null"), "a", 1)), "null")
}

func TestToolsAsTextGoBeforeTheFirstInstructions(t *testing.T) {
	tools := json.RawMessage(`[{"function":{"name":"f"}}]`)
	for chat, want := range map[string]int{"system:a user:b": 2, "user:b": 2, "": 1} {
		c := &taskConverter{Target: &Target{templateGaps: templateGaps{dropsTools: true}}}

		got, functions, err := c.arrangePrompt(&conversation{chat: chatOf(chat), chatTools: tools})

		expect.NoError(t, err)
		expect.Same(t, chat, fmt.Sprint(len(got), functions == nil, roleOf(got[0]), strings.Contains(textOf(got[0]), "<tools>")), fmt.Sprint(want, true, "system", true))
	}

	c := &taskConverter{Target: &Target{templateGaps: templateGaps{laterSystem: rejectedByTemplate}}}
	_, _, err := c.arrangePrompt(&conversation{
		API:      "messages",
		chat:     chatOf("user:a"),
		Messages: chatOf("user:a"),
	})
	expect.Same(t, "no later instructions, so none moved", fmt.Sprint(c.stats.changes.systemMoved, err), "false <nil>")
}

func TestReasoningAsTextIsKeptOnlySinceTheLastUserMessage(t *testing.T) {
	for text, want := range map[string]string{"assistant:a user:b assistant:c tool:d": "[false false true false]", "assistant:a": "[true]"} {
		chat := chatOf(text)
		for i := range chat {
			chat[i] = withField(chat[i], "reasoning", "why")
		}
		arranged, _, err := (&taskConverter{Target: &Target{templateGaps: templateGaps{dropsReasoning: true}}}).arrangePrompt(&conversation{chat: chat})
		expect.NoError(t, err)

		var tagged []bool
		for _, m := range arranged {
			tagged = append(tagged, strings.HasPrefix(textOf(m), "<think>\nwhy"))
		}
		expect.Same(t, text, tagged, want)
	}
}

func TestFillerHasExactlyItsTokensAndFitsTheContext(t *testing.T) {
	c := &taskConverter{Target: withTemplate(t, "false", "false"), task: &trace.Task{}}
	for tokens := range 12 {
		expect.Same(t, "tokens", len(mustGet(c.model.EncodeContinuation(c.fillerText(1, tokens)))), tokens)
	}

	filled := func(hidden int32, context int) int64 {
		c.stats, c.Context = TaskStats{}, context
		mustGet(c.renderOutput("a", &conversation{Reply: []byte(assistantMessage), Hidden: hidden}))
		return c.stats.changes.fillerTokens
	}
	expect.Same(t, "a context of 100", filled(500, 100), filled(100, 0))
	expect.Same(t, "less than its tags", filled(1, 0), 0)

	expect.Same(t, "a template without gaps writes no tags", mustGet((&taskConverter{Target: &Target{transcript: c.transcript}}).renderReply(withField([]byte(assistantMessage), "reasoning", "why"), nil)),
		mustGet(c.renderReply([]byte(assistantMessage), nil)))
}

func TestATemplateIsProbedForWhatItDoesWithLaterInstructions(t *testing.T) {
	expect.Same(t, "dropped",
		withTemplate(t, "m.role == 'developer'", "false").templateGaps,
		templateGaps{dropsTools: true, dropsReasoning: true, laterDeveloper: droppedByTemplate})
	expect.Same(t, "refused", withTemplate(t, "false", "m.role == 'system' and not loop.first").templateGaps.laterSystem, rejectedByTemplate)
}

func TestAModelsContextAndDayAreTheFirstValidOnes(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]int{`{"a":1e30,"b":1}`: 1, `{"a":0,"b":2147483647}`: math.MaxInt32, `{}`: 0} {
		mustGet(0, os.WriteFile(filepath.Join(dir, "config.json"), []byte(text), 0o666))
		expect.Same(t, text, readContextLength(dir, "config.json", "a", "b"), want)
	}

	expect.Same(t, "the first date", TemplateDate("soon", "2025-03-04").Day(), 4)
}

func TestCopiesOfARetokenizedTraceKeepItsHits(t *testing.T) {
	first, second := taskOf(callsByDialect["chat"]...), taskOf(callsByDialect["messages"]...)
	first.ID = "first"
	second.ID = "second"

	converted := mustGet(Trace(trace.Of(trace.Header{}, first, second), mustGet(Open(smallModel, "", referenceDay))))
	expect.Equal(t, "it has hits", copylaw.Check(t, converted) > 0, true)
}
