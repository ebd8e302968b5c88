package wire

import (
	"slices"

	"github.com/tidwall/gjson"
)

// completion holds the members that llama.cpp's /completion has in place of a choice.
type completion struct {
	tokens    gjson.Result
	predicted int64 // output tokens so far
	stopType  string
}

// maxOmitted bounds the ids that a stream may omit in a row.
const maxOmitted = 1 << 12

// addCompletion turns llama.cpp's members into an OpenAI choice, so that the rest of the package reads both alike.
// earlier counts the ids of earlier chunks. A stream omits each id that ends inside a character, and −1 takes its
// place.
func (m *message) addCompletion(earlier int) error {
	own := &m.completion
	if own.predicted <= 0 || len(m.Choices) > 0 {
		return nil
	}
	c := m.next()
	c.FinishReason = finishReasons[own.stopType]
	err := c.ids(own.tokens)
	omitted := own.predicted - int64(earlier+len(c.TokenIDs))
	if omitted > 0 && omitted <= maxOmitted && len(c.TokenIDs) > 0 {
		c.TokenIDs = append(slices.Repeat([]int32{-1}, int(omitted)), c.TokenIDs...)
	}
	return err
}

// finishReasons translates stop_type.
var finishReasons = map[string]string{"limit": "length", "eos": "stop", "word": "stop"}
