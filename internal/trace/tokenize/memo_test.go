package tokenize

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// encodeTurns tokenizes each prompt of a conversation with a memo, and compares it with the plain ids.
func encodeTurns(t *testing.T, memo *Memo, numTurns int) {
	t.Helper()
	model, err := Open("testdata")
	expect.NoError(t, err)

	prompt := ""
	for turn := range numTurns {
		prompt += fmt.Sprintf("<|im_start|>user\nWhere is parcel %d?<|im_end|>", turn)
		want, err := model.Encode(prompt, false)
		expect.NoError(t, err)

		got, err := model.EncodeAgain(prompt, memo)

		expect.NoError(t, err)
		expect.Equal(t, prompt, got, want)
		clear(got) // the caller owns the ids
	}
}

func TestAMessageIsTokenizedOnceForAllPromptsThatRepeatIt(t *testing.T) {
	var memo Memo
	encodeTurns(t, &memo, 5)
	bytesAfterOnePass := memo.numBytes

	encodeTurns(t, &memo, 5)

	expect.Equal(t, "messages", len(memo.idsByText), 5)
	expect.Equal(t, "bytes after a second pass", memo.numBytes, bytesAfterOnePass)
}

func TestAFullMemoStartsAnewAndGivesTheSameIDs(t *testing.T) {
	defer func(bytes int) { maxMemoBytes = bytes }(maxMemoBytes)
	maxMemoBytes = 300
	var memo Memo

	encodeTurns(t, &memo, 20)

	expect.Equal(t, "it stays small", len(memo.idsByText) <= 3, true)
}
