package draftreuse

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyAClearRiseOfAcceptedDraftsIsLearning(t *testing.T) {
	// A Count has the accepted draft tokens and then all output tokens.
	for name, c := range map[string]struct {
		earlier, now Count
		want         bool
	}{
		"a story that the server has seen":     {Count{0, 120}, Count{115, 120}, true},
		"a short file whose drafts are real":   {Count{86, 120}, Count{92, 120}, false},
		"a long one, with 43 % fewer steps":    {Count{8600, 10_000}, Count{9200, 10_000}, true},
		"a draft model":                        {Count{6000, 10_000}, Count{6300, 10_000}, false},
		"fewer drafts":                         {Count{115, 120}, Count{0, 120}, false},
		"copies of the work":                   {Count{0, 120}, Count{11_500, 12_000}, true},
		"copies with as many drafts":           {Count{60, 120}, Count{6000, 12_000}, false},
		"a part that may have had all of them": {Count{1000, 10_000}, Count{900, 1000}, false},
		"a part with more than the whole had":  {Count{100, 10_000}, Count{900, 1000}, true},
		"nothing earlier":                      {Count{}, Count{900, 1000}, false},
	} {
		r := Run{c.now, []EarlierPass{{"before", c.earlier}}}

		expect.Same(t, name, r.Exceeded() != nil, c.want)
	}
}

func TestCountersThatFellOrAreMissingGiveNoCount(t *testing.T) {
	got := Between(&Count{10, 100}, &Count{40, 150})
	expect.Equal(t, "a run", *got, Count{30, 50})

	for _, readings := range [][2]*Count{
		{nil, {1, 2}},
		{{1, 2}, nil},
		{{10, 100}, {5, 20}},
	} {
		expect.Equal(t, readings, Between(readings[0], readings[1]), nil)
	}
}
