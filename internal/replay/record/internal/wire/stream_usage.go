package wire

import (
	"bytes"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// The request member with which a client asks for the token counts of a stream, and the object that holds it.
const (
	StreamOptions = "stream_options"
	IncludeUsage  = "include_usage"
)

const jsonSpaces = " \t\r\n"

// WithUsageOption returns a request that asks for the usage of its stream, with all other bytes unchanged. It returns
// nil if the request does not stream, asks already, or has options that it does not understand.
func WithUsageOption(request []byte) []byte {
	const asking = `"` + IncludeUsage + `":true`
	isObject := bytes.HasPrefix(bytes.TrimLeft(request, jsonSpaces), []byte("{"))
	if !isObject || laxjson.Get(request, "stream").Type != gjson.True {
		return nil
	}

	options := laxjson.Get(request, StreamOptions)
	switch {
	case !options.Exists():
		return withFirstMember(request, bytes.IndexByte(request, '{'), `"`+StreamOptions+`":{`+asking+`}`)
	case options.Type == gjson.Null:
		return withValue(request, options, `{`+asking+`}`)
	case !options.IsObject() || options.Get("continuous_usage_stats").Bool(): // vLLM would add usage to every chunk
		return nil
	}

	switch include := laxjson.Get(request, StreamOptions+"."+IncludeUsage); {
	case !include.Exists():
		return withFirstMember(request, options.Index, asking)
	case include.Type == gjson.False || include.Type == gjson.Null:
		return withValue(request, include, "true")
	}
	return nil
}

// withFirstMember inserts a member into the object that starts at braceIndex.
func withFirstMember(text []byte, braceIndex int, member string) []byte {
	rest := text[braceIndex+1:]
	if !bytes.HasPrefix(bytes.TrimLeft(rest, jsonSpaces), []byte("}")) {
		member += ","
	}
	return slices.Concat(text[:braceIndex+1], []byte(member), rest)
}

// withValue replaces a value that was found in text.
func withValue(text []byte, old gjson.Result, value string) []byte {
	return slices.Concat(text[:old.Index], []byte(value), text[old.Index+len(old.Raw):])
}
