package sheet

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/trace"
)

func TestOnlyLongEarlyPromptsGetAHistory(t *testing.T) {
	first := func(atMs float64, input int32) earlyCall {
		return earlyCall{trace.History{BeforeLog: true}, atMs, input}
	}

	// A later turn adds 30 tokens after 50 ms, and the longest of ten later sessions starts with 100.
	o := earlyCalls{
		first(0, 100),
		first(1, 500),
		first(50, 101),
		{trace.History{Tokens: 70, AgeMs: 50}, 60, 100},
	}
	for i := range int32(10) {
		o = append(o, first(70, 100-i))
	}

	o[:len(o)-1].guessHistories()
	expect.Same(t, "with nine later sessions", o[1].Tokens, 0)

	o.guessHistories()
	expect.Same(t, "histories", []int32{o[0].Tokens, o[1].Tokens, o[2].Tokens, o[4].Tokens}, []int32{0, 470, 71, 0})
}

func TestAHitOnAWholePromptSaysNothingOfTheBlockSize(t *testing.T) {
	h := firstHits{sessionlessByHit: map[int32]int{}}
	for _, c := range [][3]int32{{100, 96, 96}, {100, 99, 96}, {101, 101, 96}, {66, 64, 32}} {
		h.add(&logRow{inputTokens: c[0], cachedTokens: c[1]})
		expect.Same(t, c, h.gcdTokens, c[2])
	}
}

func TestATornLineIsLeftOutOnlyWhereTheReaderMayGuess(t *testing.T) {
	for plain, want := range map[bool]int{false: 7, true: 0} {
		one := &fileLayout{tornLineCandidate: 7, hasRows: true}
		f := logFormat{options: Options{Plain: plain}, files: map[*trace.Input]*fileLayout{nil: one}}

		expect.Same(t, "found", []bool{f.dropTornLines(), f.dropTornLines()}, []bool{!plain, false})
		expect.Same(t, "line", one.tornLine, want)
	}
}
