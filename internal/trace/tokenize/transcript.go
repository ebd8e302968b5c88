package tokenize

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ardanlabs/jinja"

	"github.com/reprise-sim/reprise/internal/trace/tokenize/internal/template"
)

// Transcript renders conversations from another model as this model's prompts and outputs.
// Arguments are JSON as in [Model.Chat]. It is safe for concurrent use.
type Transcript struct {
	model       *Model
	now         time.Time
	callsAsText bool
	endsTurns   bool // the template writes an end-of-turn marker
}

// dummyUserMessage precedes a reply that is rendered on its own.
const dummyUserMessage = `{"role":"user","content":"?"}`

// Transcript probes the chat template and returns a Transcript. Templates that print the date use now.
func (m *Model) Transcript(now time.Time) *Transcript {
	t := &Transcript{model: m, now: now}

	// Mistral's templates require nine-character ids.
	text, err := t.Output(
		[]byte(`{"role":"assistant","tool_calls":[{"id":"call00000","function":{"name":"probe"}}]}`),
		nil,
	)
	t.callsAsText = err != nil || !strings.Contains(text, "probe")

	text, err = t.Output([]byte(`{"role":"assistant","content":"probe"}`), nil)
	t.endsTurns = err == nil && !strings.HasSuffix(strings.TrimSpace(text), "probe")
	return t
}

// CallsAsText reports whether the template drops tool calls. They are then written into the message
// text, between <tool_call> and </tool_call>.
func (t *Transcript) CallsAsText() bool { return t.callsAsText }

// ToolsText returns tool definitions as text, in the Hermes format, for a template that drops them.
func ToolsText(tools json.RawMessage) (string, error) {
	tools, err := normalizeTools(tools)
	if err != nil || tools == nil {
		return "", err
	}

	var list []json.RawMessage
	if err := decodeClientJSON(tools, &list); err != nil {
		return "", err
	}

	var text strings.Builder
	for _, tool := range list {
		v, err := parseOrdered(tool)
		if err != nil {
			return "", err
		}
		text.WriteString(template.JSON(v, nil) + "\n")
	}
	return "<tools>\n" + text.String() + "</tools>", nil
}

// Prompt returns the text of a conversation with the generation prompt.
func (t *Transcript) Prompt(messages, tools json.RawMessage) (string, error) {
	return t.render(messages, tools, true)
}

// Output returns the text that the model generates for an assistant message, including the
// end-of-turn marker. It renders the message on its own, because some templates drop reasoning once
// another message follows.
func (t *Transcript) Output(reply, tools json.RawMessage) (string, error) {
	prompt, err := t.Prompt([]byte("["+dummyUserMessage+"]"), tools)
	if err != nil {
		return "", err
	}

	conversation, err := t.render([]byte("["+dummyUserMessage+","+string(reply)+"]"), tools, false)
	text := conversation[promptPrefixLen(prompt, conversation):]
	if t.endsTurns { // space after the marker belongs to the next prompt
		text = strings.TrimRightFunc(text, unicode.IsSpace)
	}
	return text, err
}

// promptPrefixLen returns the length of the prompt's prefix in conversation. It is less than len(prompt) if the
// prompt opens a tag that finished replies lack, such as DeepSeek-R1's <think>.
func promptPrefixLen(prompt, conversation string) (n int) {
	for n < min(len(prompt), len(conversation)) && prompt[n] == conversation[n] {
		n++
	}
	if open := strings.LastIndexByte(prompt[:n], '<'); n < len(prompt) && open >= 0 &&
		!strings.ContainsAny(prompt[open:n], "> \n") {
		return open // never inside a marker
	}
	for n > 0 && n < len(conversation) && !utf8.RuneStart(conversation[n]) {
		n--
	}
	return n
}

// thinkingMessage adds the alias of the reasoning field that gpt-oss reads.
type thinkingMessage struct {
	message
	Thinking *string `json:"thinking,omitempty"`
}

func (t *Transcript) render(messages, tools json.RawMessage, generate bool) (string, error) {
	var withThinking []thinkingMessage
	if err := decodeClientJSON(messages, &withThinking); err != nil {
		return "", fmt.Errorf("messages: %w", err)
	}

	// The reasoning may come under any of its three names.
	list := make([]message, len(withThinking))
	for i, m := range withThinking {
		list[i] = m.message
		list[i].Reasoning = cmp.Or(m.Reasoning, m.Thoughts, m.Thinking)
		if t.callsAsText && len(m.ToolCalls) > 0 {
			if err := list[i].inlineCalls(); err != nil {
				return "", err
			}
		}
	}

	list, err := t.model.features.normalizeMessages(list)
	if err != nil {
		return "", err
	}
	withThinking = withThinking[:0]
	for _, m := range list {
		withThinking = append(withThinking, thinkingMessage{m, m.Reasoning})
	}

	tools, err = normalizeTools(tools)
	if err != nil {
		return "", err
	}
	values := map[string]jinja.Value{"strftime_now": jinja.NewCallable("strftime_now", t.strftimeNow)}
	return t.model.render(values, mustMarshal(withThinking), tools, nil, generate)
}

// strftimeNow implements strftime_now of transformers' chat templates.
func (t *Transcript) strftimeNow(args []jinja.Value, _ map[string]jinja.Value) (jinja.Value, error) {
	if len(args) != 1 {
		return jinja.None(), fmt.Errorf("strftime_now takes one format, but got %d arguments", len(args))
	}
	var pairs []string
	for directive, layout := range dateLayouts {
		pairs = append(pairs, directive, t.now.Format(layout))
	}
	return jinja.NewString(strings.NewReplacer(pairs...).Replace(template.Text(args[0]))), nil
}

// dateLayouts are Go's layouts for the directives of strftime.
var dateLayouts = map[string]string{
	"%Y": "2006", "%y": "06", "%m": "01", "%B": "January", "%b": "Jan",
	"%d": "02", "%-d": "2", "%A": "Monday", "%a": "Mon",
	"%H": "15", "%I": "03", "%M": "04", "%S": "05", "%p": "PM", "%Z": "MST", "%%": "%",
}

// inlineCalls moves the tool calls of a message into its text, in the Hermes format.
func (m *message) inlineCalls() error {
	var text string
	if err := cmp.Or(m.readContent(false), json.Unmarshal(m.Content, &text)); err != nil {
		return err
	}

	for _, c := range m.ToolCalls {
		call, err := parseOrdered(fmt.Appendf(nil, `{"name":%s,"arguments":%s}`,
			mustMarshal(c.Function.Name), argumentsObject(c.Function.Arguments)))
		if err != nil {
			return err
		}
		if text != "" {
			text += "\n"
		}
		text += "<tool_call>\n" + template.JSON(call, nil) + "\n</tool_call>"
	}
	m.Content, m.ToolCalls = mustMarshal(text), nil
	return nil
}
