package script

import (
	"slices"
	"testing"
)

// wordWithSpans returns a word that is the whole of the caller's input.
func wordWithSpans(text string) Word {
	spans := make([]Span, len(text))
	for i := range spans {
		spans[i] = Span{int32(i), int32(i + 1)}
	}
	return Written(text, spans)
}

func TestAWordKnowsWhereItCanBeReplaced(t *testing.T) {
	for _, c := range []struct{ script, written, used, home string }{
		{`p 48`, "48", "48", "48"},
		{`p "48"`, "48", "48", `"48"`},
		{`N=48; p "$N"`, "48", "$N", `"$N"`},
		{`p ${N:-48}`, "48", "${N:-48}", "${N:-48}"},
		{`A="-n 48"; p $A`, "48", "$A", "48"},
		{`A=(-n '48'); p "${A[@]}"`, "48", "48", "'48'"},
		{`N=4; p ${N}8`, "", "${N}8", "${N}8"},
		{`p $((6*8))`, "", "$((6*8))", "$((6*8))"},
		{`sh -c 'p "48"'`, "48", "48", `"48"`},
	} {
		calls, err := Run([]Word{Plain("sh"), Plain("-c"), wordWithSpans(c.script)}, Environment{})
		if err != nil {
			t.Fatal(err)
		}

		w := calls[0].Words[len(calls[0].Words)-1]
		at := func(s Span) string { return c.script[s.From:s.To] }
		got := []string{
			w.Text(),
			at(w.Written()),
			at(w.Used()),
			at(w.Home),
		}
		if want := []string{"48", c.written, c.used, c.home}; !slices.Equal(got, want) {
			t.Errorf("%s: text, written, used and home are %q: want %q", c.script, got, want)
		}
	}
}

func TestSplitFollowsQuotesAndExpandsNothing(t *testing.T) {
	for _, c := range []struct {
		text, want string
		closed     bool
	}{
		{`p  $A;b`, "p|$A;b", true},
		{`p --x='{"a": 1}' "b \"c\"" d\"`, `p|--x={"a": 1}|b "c"|d"`, true},
		{"p \\\n a", "p|a", true},
		{`p "a`, "p|a", false},
	} {
		words, closed := Split(Plain(c.text))

		if got := formatWords(words); got != c.want || closed != c.closed {
			t.Errorf("%s: %s, %v: want %s, %v", c.text, got, closed, c.want, c.closed)
		}
	}
}

func TestUnknownPartsAreToldFromTextThatLooksLikeThem(t *testing.T) {
	a := Unknown("A").Text()
	for _, c := range []struct {
		text      string
		parts     []Part
		variables []string
		unknown   bool
	}{
		{"", nil, nil, false},
		{"${A}", []Part{{"${A}", false}}, nil, false},
		{"x" + a + "y", []Part{{"x", false}, {"A", true}, {"y", false}}, []string{"A"}, false},
		{a + Unknown("no name").Text(), []Part{{"A", true}, {"", true}}, []string{"A", ""}, true},
	} {
		if !slices.Equal(Parts(c.text), c.parts) || !slices.Equal(Variables(c.text), c.variables) || IsUnknown(c.text) != c.unknown {
			t.Errorf("%q: %v, %q, %v: want %+v", c.text, Parts(c.text), Variables(c.text), IsUnknown(c.text), c)
		}
	}

	const want = `{"port": "${A}", "host": "${A}"}`
	if got := Show(QuoteUnknown(`{"port": ` + a + `, "host": "` + a + `"}`)); got != want {
		t.Errorf("%s: want %s", got, want)
	}
}
