package answers

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/live/internal/promptjson"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

const ampleBytes = 1 << 20

func ids(list ...uint32) *token.Seq { return token.IDs(list) }

func begin(s *Store, prompt, output *token.Seq) *Answer {
	_, answer := s.Release("", &trace.Node{Input: prompt, Output: output})
	return answer
}

func complete(s *Store, prompt, output *token.Seq, written ...int32) {
	answer := begin(s, prompt, output)
	answer.Receive(written, "")
	s.End(answer, len(written))
}

// sent returns the JSON of a prompt, in which the trace's own tokens are 0 or a dot.
func sent(s *Store, salt string, prompt *token.Seq) string {
	var zeros, dots promptjson.Tokens
	for range prompt.Len() {
		zeros.AddID(0)
		dots.AddText(".")
	}

	quotes, _ := s.Release(salt, &trace.Node{Input: prompt})
	if s.asText {
		return string(promptjson.Prompt{Tokens: dots, Replacements: s.Take(quotes)}.AppendString(nil))
	}
	return string(promptjson.Prompt{Tokens: zeros, Replacements: s.Take(quotes)}.AppendList(nil))
}

func TestAnswersAreFoundByContent(t *testing.T) {
	store := NewStore(false, ampleBytes)
	complete(store, ids(1, 2), ids(3, 4), 13, 14)
	complete(store, ids(1, 2), ids(3, 5), 23, 25)
	complete(store, ids(1, 2, 3, 4, 6), ids(7), 17)
	complete(store, token.Blocks([]uint64{8, 8}, 2, 3, 0), trace.BlockOutput(8, 4, 0), 81, 82, 83, 84)
	complete(store, token.Stream(5, 1), token.Stream(6, 2), 61, 62)

	for _, c := range []struct {
		name, salt string
		prompt     *token.Seq
		want       string
	}{
		{name: "two turns", prompt: ids(1, 2, 3, 4, 6, 7, 9), want: "[0,0,13,14,0,17,0]"},
		{name: "the second sample", prompt: ids(1, 2, 3, 5), want: "[0,0,23,25]"},
		{name: "a part of both samples", prompt: ids(1, 2, 3, 9), want: "[0,0,13,0]"},
		{name: "a dropped output", prompt: ids(1, 2, 9, 4), want: "[0,0,0,0]"},
		{name: "another beginning", prompt: ids(9, 2, 3, 4), want: "[0,0,0,0]"},
		{name: "another salt", salt: "tenant", prompt: ids(1, 2, 3, 4), want: "[0,0,0,0]"},
		{name: "a log's blocks", prompt: token.Blocks([]uint64{8, 8, 8, 9}, 2, 7, 0), want: "[0,0,0,81,82,83,0]"},
		{name: "a log's block again", prompt: token.Blocks([]uint64{8, 9, 8, 8, 8}, 1, 5, 0), want: "[0,0,0,0,0]"},
		{name: "another scope", prompt: token.Blocks([]uint64{8, 8}, 2, 4, 1), want: "[0,0,0,0]"},
		{name: "only lengths", prompt: token.Stream(5, 1).Extend(1, token.Stream(6, 2)), want: "[0,61,62]"},
	} {
		expect.Equal(t, c.name, sent(store, c.salt, c.prompt), c.want)
	}
}

func TestTheFirstOfEqualCallsGivesTheAnswer(t *testing.T) {
	store := NewStore(false, ampleBytes)

	first := begin(store, ids(1), ids(2))
	second := begin(store, ids(1), ids(2))

	expect.Equal(t, "stored answers", []bool{first != nil, second != nil}, []bool{true, false})
}

func TestLaterTurnsRepeatWhatAnEarlyTurnSent(t *testing.T) {
	store := NewStore(false, ampleBytes)
	answer := begin(store, ids(1), ids(2, 3, 4))

	answer.Receive([]int32{12}, "")
	expect.Equal(t, "a fork that needs one token", sent(store, "", ids(1, 2, 9)), "[0,12,0]")

	answer.Receive([]int32{13}, "")
	expect.Equal(t, "the early turn", sent(store, "", ids(1, 2, 3, 4)), "[0,12,13,0]")

	answer.Receive([]int32{14}, "")
	store.End(answer, 3)
	expect.Equal(t, "the later turn", sent(store, "", ids(1, 2, 3, 4, 5)), "[0,12,13,0,0]")
	expect.Equal(t, "answers without ids", store.NumWithoutIDs, 0)
}

func TestTheTraceDecidesTheLengthOfAQuote(t *testing.T) {
	for _, c := range []struct {
		name           string
		written        []int32
		want           string
		wantWithoutIDs int
	}{
		{name: "short", written: []int32{12}, want: "[0,12,0,0,0]"},
		{name: "long", written: []int32{12, 13, 14, 15}, want: "[0,12,13,14,0]"},
		{name: "an omitted id", written: []int32{12, -1, 14}, want: "[0,12,0,0,0]", wantWithoutIDs: 1},
	} {
		store := NewStore(false, ampleBytes)

		complete(store, ids(1), ids(2, 3, 4), c.written...)

		expect.Equal(t, c.name, sent(store, "", ids(1, 2, 3, 4, 5)), c.want)
		expect.Equal(t, c.name+": answers without ids", store.NumWithoutIDs, c.wantWithoutIDs)
	}
}

func TestTextIsCutAtItsChunksOrInProportion(t *testing.T) {
	for want, chunks := range map[string][]string{
		`".äbcde."`: {"ä", "bcde", "f"},
		`".äbcd."`:  {"äbcdef"},
	} {
		store := NewStore(true, ampleBytes)
		answer := begin(store, ids(1), ids(2, 3, 4))

		for _, text := range chunks {
			answer.Receive(nil, text)
		}
		store.End(answer, 3)

		expect.Equal(t, "two of three tokens", sent(store, "", ids(1, 2, 3, 9)), want)
	}
}

func TestTheLeastRecentlyUsedAnswerIsDroppedAndMissedOnce(t *testing.T) {
	const roomForTwo = 1500
	store := NewStore(false, roomForTwo)
	complete(store, ids(1), ids(9), 11)
	complete(store, ids(2), ids(9), 12)
	sent(store, "", ids(1, 9))

	complete(store, ids(3), ids(9), 13)

	expect.Equal(t, "the used answer", sent(store, "", ids(1, 9)), "[0,11]")
	expect.Equal(t, "missed answers so far", store.NumDropped, 0)
	for range 2 {
		expect.Equal(t, "the unused answer", sent(store, "", ids(2, 9)), "[0,0]")
		expect.Equal(t, "missed answers", store.NumDropped, 1)
	}
}

func TestASharedPrefixMissesNoDroppedAnswer(t *testing.T) {
	store := NewStore(false, 0)
	complete(store, token.Blocks([]uint64{1, 2}, 2, 4, 0), trace.BlockOutput(2, 2, 0), 11, 12)

	sent(store, "", token.Blocks([]uint64{1, 3, 3}, 2, 6, 0))
	sent(store, "", token.Blocks([]uint64{1, 2, 4}, 2, 6, 0))

	expect.Equal(t, "missed answers", store.NumDropped, 0)
}
