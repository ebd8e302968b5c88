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
		{script: `p 48`, written: "48", used: "48", home: "48"},
		{script: `p "48"`, written: "48", used: "48", home: `"48"`},
		{script: `N=48; p "$N"`, written: "48", used: "$N", home: `"$N"`},
		{script: `p ${N:-48}`, written: "48", used: "${N:-48}", home: "${N:-48}"},
		{script: `A="-n 48"; p $A`, written: "48", used: "$A", home: "48"},
		{script: `A=(-n '48'); p "${A[@]}"`, written: "48", used: "48", home: "'48'"},
		{script: `N=4; p ${N}8`, written: "", used: "${N}8", home: "${N}8"},
		{script: `p $((6*8))`, written: "", used: "$((6*8))", home: "$((6*8))"},
		{script: `sh -c 'p "48"'`, written: "48", used: "48", home: `"48"`},
	} {
		words := []Word{Plain("sh"), Plain("-c"), wordWithSpans(c.script)}
		calls, err := Run(words, Environment{})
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
		want := []string{"48", c.written, c.used, c.home}
		if !slices.Equal(got, want) {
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
		{text: ""},
		{text: "${A}", parts: []Part{{"${A}", false}}},
		{
			text:      "x" + a + "y",
			parts:     []Part{{"x", false}, {"A", true}, {"y", false}},
			variables: []string{"A"},
		},
		{
			text:      a + Unknown("no name").Text(),
			parts:     []Part{{"A", true}, {"", true}},
			variables: []string{"A", ""},
			unknown:   true,
		},
	} {
		if got := Parts(c.text); !slices.Equal(got, c.parts) {
			t.Errorf("%q has the parts %v: want %v", c.text, got, c.parts)
		}
		if got := Variables(c.text); !slices.Equal(got, c.variables) {
			t.Errorf("%q has the variables %q: want %q", c.text, got, c.variables)
		}
		if got := IsUnknown(c.text); got != c.unknown {
			t.Errorf("%q is unknown: %v: want %v", c.text, got, c.unknown)
		}
	}

	const want = `{"port": "${A}", "host": "${A}"}`
	if got := Show(QuoteUnknown(`{"port": ` + a + `, "host": "` + a + `"}`)); got != want {
		t.Errorf("%s: want %s", got, want)
	}
}
