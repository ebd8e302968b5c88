package laxjson

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyWholeWordsOutsideStringsAreReplaced(t *testing.T) {
	for _, c := range []struct{ text, standard, withNulls string }{
		{text: `NaN`, standard: "{\t}", withNulls: `null`},
		{text: `[NaN,Infinity, -Infinity]`, standard: "[{\t},1e999999, -1e999999]", withNulls: `[null,null, null]`},
		{text: `{"NaN\\":NaN}`, standard: `{"NaN\\":` + "{\t}}", withNulls: `{"NaN\\":null}`},
		{text: `["a\", NaN", Infinity`, standard: `["a\", NaN", 1e999999`, withNulls: `["a\", NaN", null`},
		{text: `[NaNs, isNaN, Infinit]`, standard: `[NaNs, isNaN, Infinit]`, withNulls: `[NaNs, isNaN, Infinit]`},
		{text: `["cut off, NaN`, standard: `["cut off, NaN`, withNulls: `["cut off, NaN`},
	} {
		expect.Equal(t, c.text, Standard(c.text), c.standard)
		expect.Equal(t, c.text+" restored", Original(c.standard), c.text)
		expect.Equal(t, c.text+" with nulls", string(WithNulls([]byte(c.text))), c.withNulls)
	}
}

func TestNonFiniteNumbersKeepTheirValues(t *testing.T) {
	values := Parse(`[NaN, Infinity, -Infinity, 2]`).Array()

	expect.Equal(t, "NaN", math.IsNaN(Float(values[0])), true)
	expect.Equal(t, "the others",
		[]float64{Float(values[1]), Float(values[2]), Float(values[3])}, []float64{math.Inf(1), math.Inf(-1), 2})
}

func TestAFieldOfAnEventHasItsOffsetInTheLine(t *testing.T) {
	const line = `data: {"logprob":NaN,"usage":null}`

	expect.Equal(t, "offset", Get(line, "usage").Index, strings.Index(line, "null"))
}

func TestStandardTextIsNotCopied(t *testing.T) {
	text := strings.Repeat(`{"prompt":"Is 1 less than 2?"}`, 100)
	stored := []byte(text + `{"prompt":"Is NaN less than Infinity?"}`)

	numAllocations := testing.AllocsPerRun(10, func() {
		Standard(text)
		Standard(stored)
	})

	expect.Equal(t, "allocations", numAllocations, 0)
}

func FuzzStandard(f *testing.F) {
	f.Add(`{"a":[1,"NaN"]}`)
	f.Add(`"\\\"Infinity"`)
	f.Add(`[NaN,-Infinity,"`)

	f.Fuzz(func(t *testing.T, text string) {
		stored := []byte(text)
		standard := string(Standard(stored))

		expect.Equal(t, "the caller's bytes", string(stored), text)
		expect.Equal(t, "length", len(standard), len(text))
		expect.Equal(t, "converted twice", Standard(standard), standard)
		if !json.Valid(stored) {
			return
		}

		// Valid JSON stays the same, and hides no word that follows it.
		expect.Equal(t, "valid JSON", standard, text)
		list := "[NaN," + text + ",Infinity,-Infinity]"
		expect.Equal(t, "in a list", Standard(list), "[{\t},"+text+",1e999999,-1e999999]")
		expect.Equal(t, "with nulls", string(WithNulls([]byte(list))), "[null,"+text+",null,null]")
	})
}
