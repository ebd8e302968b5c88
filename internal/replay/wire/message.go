package wire

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsondepth"
	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/streams"
)

// message is a whole JSON response or one stream chunk, in any of the APIs.
type message struct {
	Choices  []choice
	Usage    *Usage
	Reported gjson.Result // the raw usage object
	Metrics  *ServerTimes
	Error    *serverError
	Object   string // "error" if Message, Code and Type describe an error
	Message  string
	Code     flexibleCode
	Type     string
	Detail   stringOrRawJSON // error text of some gateways
	Own      dialect.Reply   // server-specific fields outside OpenAI's API (native_fields.go)

	completion llamaCompletion
}

type choice struct {
	Index         int64
	TokenIDs      []int32
	Delta         streams.Delta
	Text          string // of a completion
	FinishReason  string
	RoutedExperts string
}

// parse decodes text into m, reusing m's buffers. Thousands of chunks arrive per second, nearly all with just one
// choice, so parse reads the members in a single pass; encoding/json takes three times as long.
func (m *message) parse(text []byte) error {
	if err := m.parseObject(text); err != nil {
		return fmt.Errorf("%w in %s", jsonError(err), excerpt(text))
	}
	return nil
}

// parseObject resets m and reads the members of one JSON object. gjson only says whether a text is valid, so the error
// message for invalid JSON comes from encoding/json.
func (m *message) parseObject(text []byte) (err error) {
	*m = message{Choices: m.Choices[:0]}
	if !jsondepth.OK(text) {
		return fmt.Errorf("the JSON is nested deeper than %d levels", jsondepth.Max)
	}
	if !gjson.ValidBytes(text) {
		if err := json.Unmarshal(text, new(any)); err != nil {
			return err
		}
	}

	root := gjson.ParseBytes(text)
	if !root.IsObject() {
		return wrongTypeError("", root, "an object")
	}
	root.ForEach(func(name, value gjson.Result) bool {
		err = m.parseMember(name.Str, value)
		return err == nil
	})
	return err
}

func (m *message) parseMember(name string, v gjson.Result) error {
	if v.Type == gjson.Null {
		return nil
	}

	switch name {
	case "choices":
		return m.parseChoices(v)
	case "object":
		m.Object = v.Str
	case "message":
		m.Message = v.Str
	case "type":
		m.Type = v.Str
	case "usage":
		m.Reported = v
		return jsonfield.InMember(name, jsonfield.Unmarshal([]byte(v.Raw), &m.Usage))
	case "metrics":
		return jsonfield.InMember(name, jsonfield.Unmarshal([]byte(v.Raw), &m.Metrics))
	case "error":
		return jsonfield.InMember(name, jsonfield.Unmarshal([]byte(v.Raw), &m.Error))
	case "code":
		return m.Code.UnmarshalJSON([]byte(v.Raw))
	case "detail":
		return m.Detail.UnmarshalJSON([]byte(v.Raw))
	case "tokens":
		m.completion.tokens = v
	case "tokens_predicted":
		m.completion.outputTokens = v.Int()
	case "stop_type":
		m.completion.stopType = v.Str
	default:
		m.Own.Read(name, v)
	}
	return nil
}

func (m *message) parseChoices(list gjson.Result) (err error) {
	if !list.IsArray() {
		return wrongTypeError("choices", list, "a list")
	}
	list.ForEach(func(_, v gjson.Result) bool {
		if !v.IsObject() {
			err = wrongTypeError("each of choices", v, "an object")
			return false
		}
		c := m.appendChoice()
		v.ForEach(func(name, value gjson.Result) bool {
			err = c.parseMember(name.Str, value)
			return err == nil
		})
		return err == nil
	})
	return err
}

// appendChoice appends an empty choice, reusing an earlier message's buffer.
func (m *message) appendChoice() *choice {
	n := len(m.Choices)
	if n == cap(m.Choices) {
		m.Choices = append(m.Choices, choice{})
	} else {
		m.Choices = m.Choices[:n+1]
	}
	c := &m.Choices[n]
	*c = choice{TokenIDs: c.TokenIDs[:0]}
	return c
}

func (c *choice) parseMember(name string, v gjson.Result) (err error) {
	switch name {
	case "index":
		c.Index = v.Int()
	case "token_ids":
		return c.parseIDs(v)
	case "text":
		c.Delta.HasAnswer = c.Delta.HasAnswer || v.Str != ""
		c.Delta.Bytes += len(v.Str)
		c.Text = v.Str
	case "delta", "message": // chat API
		if !c.Delta.HasText() { // some servers repeat the output in a second member
			c.Delta = streams.ChatDelta(v)
		}
	case "finish_reason":
		c.FinishReason = v.Str
	case "routed_experts":
		c.RoutedExperts = v.Str
	}
	return nil
}

// completionText returns the text of the message's choices.
func (m *message) completionText() (text string) {
	for i := range m.Choices {
		text += m.Choices[i].Text
	}
	return text
}

func (c *choice) parseIDs(list gjson.Result) (err error) {
	if list.Type == gjson.Null {
		return nil
	}
	if !list.IsArray() {
		return wrongTypeError("choices.token_ids", list, "a list")
	}
	list.ForEach(func(_, v gjson.Result) bool {
		if v.Type != gjson.Number || v.Num != math.Trunc(v.Num) || math.Abs(v.Num) > math.MaxInt32 {
			err = wrongTypeError("each of choices.token_ids", v, "a whole number below 2^31")
			return false
		}
		c.TokenIDs = append(c.TokenIDs, int32(v.Num))
		return true
	})
	return err
}
