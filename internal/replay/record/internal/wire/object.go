package wire

import (
	"bytes"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsondepth"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// jsonObject holds the members of a JSON object, found in one pass. gjson would rescan the text for
// every lookup, and prompts are long.
type jsonObject []jsonMember

type jsonMember struct {
	name  string
	value gjson.Result
}

// read returns the members of v, reusing o's memory. The result is empty if v is not an object.
func (o jsonObject) read(v gjson.Result) jsonObject {
	o = o[:0]
	if v.IsObject() {
		v.ForEach(func(name, value gjson.Result) bool {
			o = append(o, jsonMember{name.Str, value})
			return true
		})
	}
	return o
}

// parse returns the members of text; ok is false unless it looks like a complete object. Full
// validation would cost more than the parsing.
func (o jsonObject) parse(text []byte) (members jsonObject, ok bool) {
	text = bytes.TrimSpace(text)
	if len(text) < 2 || text[0] != '{' || text[len(text)-1] != '}' || !jsondepth.OK(text) {
		return nil, false
	}
	return o.read(laxjson.Parse(text)), true
}

func (o jsonObject) get(name string) gjson.Result {
	for i := range o {
		if o[i].name == name {
			return o[i].value
		}
	}
	return gjson.Result{}
}

// ValidJSON reports whether a text is valid JSON that is not nested too deeply to parse safely.
func ValidJSON(text string) bool { return jsondepth.OK([]byte(text)) && wasValid(text) }

// wasValid reports whether a value was standard JSON as it was sent. Some servers accept NaN.
func wasValid(raw string) bool { return gjson.Valid(laxjson.Original(raw)) }

// firstPresent returns the value at the first of the paths that exists and is not null.
func firstPresent(v gjson.Result, paths ...string) gjson.Result {
	for _, path := range paths {
		if member := v.Get(path); isPresent(member) {
			return member
		}
	}
	return gjson.Result{}
}
