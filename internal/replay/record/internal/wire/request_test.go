package wire

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// conversationOf parses a request with these messages, in any API that has messages.
func conversationOf(api API, messages ...string) *Request {
	body := fmt.Appendf(nil, `{"messages":[%s],"input":[%[1]s]}`, strings.Join(messages, ","))
	return ParseRequest(api, body, 7)
}

func TestAToolLoopReadsAlikeInEveryAPI(t *testing.T) {
	for api, body := range map[API]string{
		Chat: `{"messages":[{"role":"developer","content":"Be brief."},{"role":"user","content":"When?"},
			{"role":"assistant","content":"Wait.","tool_calls":[{"id":"c1","function":{"name":"look","arguments":"{\"q\": 1}"}}]},
			{"role":"tool","tool_call_id":"c1","content":"Noon."}]}`,
		Messages: `{"system":"Be brief.","messages":[{"role":"user","content":"When?"},
			{"role":"assistant","content":[{"type":"text","text":"Wait."},{"type":"tool_use","id":"c1","name":"look","input":{"q":1}}]},
			{"role":"user","content":[{"type":"tool_result","tool_use_id":"c1","content":"Noon."}]}]}`,
		Responses: `{"instructions":"Be brief.","input":[{"role":"user","content":"When?"},
			{"type":"web_search_call","id":"w1"},{"type":"web_search_output","id":"w1"},{"role":"assistant","content":"Wait."},
			{"type":"function_call","call_id":"c1","name":"look","arguments":"{\"q\":1}"},
			{"type":"function_call_output","call_id":"c1","output":"Noon."}]}`,
	} {
		r := ParseRequest(api, []byte(body), 7)

		expect.Equal(t, api, r.System[0].Heard(), []InputText{{Text: "Be brief."}})
		expect.Equal(t, api, r.Roles(), "uat")
		expect.Equal(t, api, r.Messages[1].Said(), "Wait.\n"+`{"q":1}`)
		expect.Equal(t, api, r.Answers(), []string{"c1"})
		expect.Equal(t, api, r.Messages[2].Heard(), []InputText{{Text: "Noon.", Result: "c1"}})
	}
}

func TestAMessagesDigestCoversOnlyWhatTheModelSees(t *testing.T) {
	plain := conversationOf(Chat, `{"role":"user","content":"ab"}`)
	for message, isEqual := range map[string]bool{
		`{ "content": "a\u0062", "role": "user" }`:                            true,
		`{"role":"user","content":"ab","id":"m1","name":null}`:                true,
		`{"role":"user","content":"ab","cache_control":{"type":"ephemeral"}}`: true,
		`{"role":"user","content":[{"type":"text","text":"ab"}]}`:             true,
		`{"role":"user","content":["a","b"]}`:                                 false,
		`{"role":"user","content":"ab","name":"Ann"}`:                         false,
		`{"role":"tool","content":"ab"}`:                                      false,
	} {
		expect.Equal(t, message, slices.Equal(conversationOf(Chat, message).Chain, plain.Chain), isEqual)
	}
}

func TestAResponseKeepsItsDigestOnlyInItsFirstForm(t *testing.T) {
	forms := Forms{}
	digestWith := func(arguments string) uint64 {
		r := conversationOf(Messages, `{"role":"assistant","content":[{"type":"tool_use","id":"c1","input":`+arguments+`}]}`)
		r.Link(forms, nil)
		return r.Chain[0]
	}

	first := digestWith(`{"text":"a long file"}`)

	expect.Equal(t, "shortened", digestWith(`{"text":"…"}`) == first, false)
	expect.Equal(t, "as at first", digestWith(`{"text":"a long file"}`), first)
}

func TestOnlyTheLastAnswerShowsWhetherReasoningIsSentBack(t *testing.T) {
	const bare = `{"role":"assistant","content":"a"}`
	for api, reasoned := range map[API]string{
		Chat:     `{"role":"assistant","content":"a","reasoning_content":"hm"}`,
		Messages: `{"role":"assistant","content":[{"type":"redacted_thinking","data":"x"}]}`,
	} {
		expect.Equal(t, api, conversationOf(api, reasoned, bare).Stripped(), true)
		expect.Equal(t, api, conversationOf(api, bare, reasoned).Stripped(), false)
	}
}

func TestSamplingKeepsOnlyKnownParametersWithAValue(t *testing.T) {
	for body, want := range map[string]string{
		`{"user":"ann","top_p":0.5,"seed":null,"regex":"a+"}`: `{"top_p":0.5,"regex":"a+"}`,
		`{"sampling_params":{"top_k":3}}`:                     `{"top_k":3}`,
		`{"model":"m"}`:                                       "",
	} {
		expect.Equal(t, body, string(ParseRequest(Generate, []byte(body), 7).Sampling), want)
	}
}

func TestRedactionHidesTextAndTellsOnlyWhichSaltsAreEqual(t *testing.T) {
	var aliases tasks.SaltAliases
	for _, c := range []struct{ sampling, want string }{
		{`{"top_p":0.5,"stream":true,"stop":["secret"]}`, `{"top_p":0.5,"stream":true,"stop":"redacted"}`},
		{`{"cache_salt":"ann"}`, `{"cache_salt":"redacted-1"}`},
		{`{"cache_salt":"bob"}`, `{"cache_salt":"redacted-2"}`},
		{`{"cache_salt":"ann"}`, `{"cache_salt":"redacted-1"}`},
	} {
		redacted := RedactSampling([]byte(c.sampling), &aliases)
		expect.Equal(t, c.sampling, string(redacted), c.want)
	}
}

func TestAnImageWeighsAsMuchAsTextOfItsTokens(t *testing.T) {
	image := `{"type":"image_url","image_url":{"url":"` + strings.Repeat("A", 5000) + `"}}`
	r := conversationOf(Chat, `{"role":"user","content":[`+image+", "+image+`]}`) // 30 bytes without the images

	// The text has 3 bytes for each of its 10 tokens, and each image has 100 tokens.
	expect.Equal(t, "with a count", r.ImageBytes(&Reply{PromptTokens: 210, ImageTokens: 200}), 300)
	expect.Equal(t, "without", r.ImageBytes(&Reply{PromptTokens: 210}), (4*210-30)/2)

	_, totalBytes, _ := r.Sizes(300)
	expect.Equal(t, "the conversation", totalBytes, 30+2*300)
}

func TestARepeatedToolCallWithANonFiniteNumberMatchesItsResponse(t *testing.T) {
	for _, number := range []string{"NaN", "Infinity"} {
		answer := `{"type":"message","role":"assistant","content":[{"type":"tool_use","id":"c1","name":"fill","input":{"value":` + number + `}}]}`

		next := conversationOf(Messages, answer)

		expect.Equal(t, number, next.Said(1), []uint64{next.Answer(replyOfBody(Messages, answer))})
	}
}
