package retokenize

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

const (
	ask    = `{"role":"user","content":"hi"}`
	answer = `{"role":"assistant","content":"hello"}`
	reply  = `,"reply":` + answer + "}"
)

// dialects holds one two-call conversation in each API's format.
var dialects = map[string][]string{
	"chat": {`{"api":"chat","system":[{"role":"system","content":"be brief"}],"messages":[` + ask + `]` + reply,
		`{"api":"chat","extends":"0","keep":1,"messages":[` + answer + "," + ask + `]` + reply},
	"messages": {`{"api":"messages","system":[[{"type":"text","text":"be brief"}]],"messages":[` + ask + `]` + reply,
		`{"api":"messages","extends":"0","keep":1,"messages":[{"role":"assistant","content":[{"type":"text","text":"hello"}]},` + ask + `]` + reply},
	"responses": {`{"api":"responses","system":["be brief"],"messages":["hi"]` + reply,
		`{"api":"responses","extends":"0","keep":1,"messages":[[{"type":"reasoning","encrypted_content":"x"},` + answer + "]," + ask + `]` + reply},
	"stored responses": {`{"api":"responses","system":["be brief"],"messages":["hi"]` + reply,
		`{"api":"responses","previous":"0","system":["be brief"],"messages":["hi"]` + reply},
}

func TestEveryAPIGivesTheSameTokens(t *testing.T) {
	const turn = "<|im_start|>user\nhi<|im_end|>\n<|im_start|>assistant\n"
	target := must(Open(smallModel, "", referenceDay))
	for api, calls := range dialects {
		task, account := target.Task(taskOf(calls...))
		if task == nil || account.Later != 1 || account.Rewritten != 0 {
			t.Fatalf("%s: %+v", api, account)
		}
		if got := target.text(force.IDs(task.Nodes[1].Input)); got != "<|im_start|>system\nbe brief<|im_end|>\n"+turn+"hello<|im_end|>\n"+turn {
			t.Errorf("%s: %q", api, got)
		}
	}
}

func TestAnAnswerKnownByLengthStaysInLaterPrompts(t *testing.T) {
	source := taskOf(`[`+ask+`]`, `{"extends":"0","keep":1,"messages":[{"role":"assistant","content":"","output_of":"0"},`+ask+`]}`)
	source.Nodes[0].OutputTokens, source.Nodes[1].OutputTokens = 100, 7
	task, _ := must(Open(smallModel, "", referenceDay)).Task(source)
	first, second := task.Nodes[0], task.Nodes[1]
	if second.Keep != first.InputTokens+100 || second.InputTokens != second.Keep+2+first.InputTokens || second.OutputTokens != 7 {
		t.Errorf("%+v\n%+v", first, second)
	}
}

func TestReferencesToSourceTokensAreRescaledOrDropped(t *testing.T) {
	source := taskOf(dialects["chat"]...)
	source.Nodes[0].OutputTokens, source.Nodes[1].After = 1000, []trace.Edge{{Trigger: trace.Output, AtOutput: 500}}
	d := source.Nodes[0].Details
	d.Experts, d.Sampling = &trace.Experts{}, []byte(`{"logit_bias":{"7":1},"temperature":0.5}`)
	task, _ := must(Open(smallModel, "", referenceDay)).Task(source)
	n := task.Nodes[0]
	if at := task.Nodes[1].After[0].AtOutput; at != (n.OutputTokens+1)/2 || n.Details.Experts != nil || string(n.Details.Sampling) != `{"temperature":0.5}` {
		t.Errorf("edge at %d of %d tokens, %+v", at, n.OutputTokens, n.Details)
	}
}

func TestRefusalsHaveTheirReason(t *testing.T) {
	target := must(Open(smallModel, "", referenceDay))
	target.Context = 100
	for messages, want := range map[string]string{
		``:                                 ReasonNoText,
		`{"extends":"nobody"` + reply:      ReasonNoText,
		`[` + ask + `]`:                    ReasonEmptyOutput,
		`{"messages":[{"role":7}]` + reply: ReasonTemplate,
		`{"prompt":"` + strings.Repeat("a ", 200) + `"` + reply: ReasonContext,
	} {
		if task, account := target.Task(taskOf(messages)); task != nil || account.Refused[0].Reason != want {
			t.Errorf("%s: %+v, want %s", messages, account.Refused, want)
		}
	}
}

func TestStreamedConversionEqualsInMemoryConversion(t *testing.T) {
	path := filepath.Join(t.TempDir(), "trace.jsonl")
	const call = `"kind":"llm","input":{"length":1},"output":{"length":1}`
	must(0, os.WriteFile(path, []byte(`{"schema":"reprise.trace","version":1}
{"id":"redacted",`+call+`}
{"id":"0",`+call+`,"messages":`+dialects["chat"][0]+"}\n"), 0o666))
	target := must(Open(smallModel, "", referenceDay))
	target.Reject = true
	defer func(n int) { maxCachedBytes = n }(maxCachedBytes)
	var written [2]bytes.Buffer
	for i := range written {
		result := must(Trace(must(formats.Open([]string{path}, formats.Options{})), target))
		if n := must(trace.Save(must(trace.NewWriter(&written[i], result.Header())), must(result.Tasks()))); n != 1 || result.LeftOut != 1 {
			t.Errorf("%d tasks written, %d left out", n, result.LeftOut)
		}
		maxCachedBytes = 0
	}
	if written[0].String() != written[1].String() {
		t.Errorf("held:\n%s\nconverted again:\n%s", &written[0], &written[1])
	}
}

func FuzzTask(f *testing.F) {
	for _, calls := range dialects {
		f.Add(calls[0], calls[1])
	}
	target := must(Open(smallModel, "", referenceDay))
	f.Fuzz(func(t *testing.T, first, second string) {
		if task, _ := target.Task(taskOf(first, second)); task != nil && task.Nodes[1].Keep > task.Nodes[0].InputTokens+task.Nodes[0].OutputTokens {
			t.Errorf("keeps more than there is: %+v", task.Nodes)
		}
	})
}

func TestAnOutputThatWasCutGetsNoEndToken(t *testing.T) {
	target := must(Open(smallModel, "", referenceDay))
	for finish, want := range map[string]string{"stop": "hello<|im_end|>", "length": "hello", "max_tokens": "hello"} {
		task := taskOf(dialects["chat"]...)
		task.Nodes[0].Details.Finish = finish
		for pass := range 2 {
			task, _ = target.Task(task)
			if got := target.text(force.IDs(task.Nodes[0].Output)); got != want {
				t.Errorf("%s, pass %d: %q, want %q", finish, pass, got, want)
			}
		}
	}
}
