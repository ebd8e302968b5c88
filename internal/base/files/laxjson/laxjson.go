// Package laxjson prepares JSON from other programs for gjson, which reads only standard JSON.
//
// Python's json module writes NaN, Infinity and -Infinity. gjson misreads them, and may miss the field after them. So
// text that no check of validity has passed enters through [Parse], [Get] or [Standard]. The values that are found in
// it need no second conversion.
package laxjson

import (
	"bytes"
	"math"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsondepth"
)

// Each stand-in is standard JSON, is as long as Python's word, and is spelt as no program would spell it.
const (
	nanStandIn      = "{\t}"     // present, but neither a number nor a string; null would be too long
	infinityStandIn = "1e999999" // overflows to infinity
)

type anyText interface{ string | []byte }

type replacement struct{ from, to string }

// Standard replaces NaN with an empty object, and Infinity with a number that reads as infinite. Strings and offsets
// stay the same. Text that has neither word is not copied.
func Standard[T anyText](text T) T {
	return replaceValues(text, replacement{"NaN", nanStandIn}, replacement{"Infinity", infinityStandIn})
}

// Original undoes [Standard], for a value that is stored, passed on or checked for validity.
func Original[T anyText](text T) T {
	return replaceValues(text, replacement{nanStandIn, "NaN"}, replacement{infinityStandIn, "Infinity"})
}

// WithNulls replaces NaN, Infinity and -Infinity with null, for encoding/json, which decodes no infinite number.
func WithNulls(text []byte) []byte {
	return replaceValues(text, replacement{"NaN", "null"}, replacement{"-Infinity", "null"}, replacement{"Infinity", "null"})
}

// Parse is [gjson.Parse] of the [Standard] text.
func Parse[T anyText](text T) gjson.Result { return gjson.Parse(string(Standard(text))) }

// Get is [gjson.Get] of the [Standard] text. It skips whatever precedes the first object or list, such as the "data: "
// of an event. The result's Index is an offset in the whole text.
func Get[T anyText](text T, path string) gjson.Result {
	start := max(0, bytes.IndexAny([]byte(text), "{["))
	value := gjson.GetBytes([]byte(Standard(text[start:])), path)
	if value.Index > 0 {
		value.Index += start
	}
	return value
}

// IsNaN reports whether a value was NaN before [Standard].
func IsNaN(value gjson.Result) bool { return value.Raw == nanStandIn }

// Float is [gjson.Result.Float], but returns NaN for a value that was NaN.
func Float(value gjson.Result) float64 {
	if IsNaN(value) {
		return math.NaN()
	}
	return value.Float()
}

// replaceValues replaces whole words outside strings. It never writes to text.
func replaceValues[T anyText](text T, replacements ...replacement) T {
	for _, r := range replacements {
		if contains(text, r.from) {
			text = replaceValue(text, r)
		}
	}
	return text
}

// contains avoids a conversion of text, which would copy it.
func contains[T anyText](text T, word string) bool {
	if stored, isBytes := any(text).([]byte); isBytes {
		return bytes.Contains(stored, []byte(word))
	}
	return strings.Contains(string(text), word)
}

func replaceValue[T anyText](text T, r replacement) T {
	source := []byte(text)
	isInWord := func(i int) bool {
		return i >= 0 && i < len(source) && (source[i]|0x20-'a' < 26 || source[i]-'0' <= 9 || source[i] == '.')
	}

	var replaced []byte
	numCopied := 0
	for i := 0; i < len(source); i++ {
		end := i + len(r.from)
		switch {
		case source[i] == '"':
			i = jsondepth.ClosingQuote(source, i)
		case source[i] == r.from[0] && bytes.HasPrefix(source[i:], []byte(r.from)) && !isInWord(i-1) && !isInWord(end):
			replaced = append(append(replaced, source[numCopied:i]...), r.to...)
			numCopied, i = end, end-1
		}
	}

	if replaced == nil {
		return text
	}
	return T(append(replaced, source[numCopied:]...))
}
