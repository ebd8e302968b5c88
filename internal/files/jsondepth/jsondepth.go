// Package jsondepth limits the nesting of JSON from the network. gjson and our own readers recurse
// without a limit, and a stack overflow would end the process.
package jsondepth

import "bytes"

// Max is the deepest nesting of arrays and objects that is accepted.
const Max = 128

// OK reports whether text is nested at most [Max] levels deep. It does not validate the JSON.
func OK(text []byte) bool {
	if bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) <= Max {
		return true
	}
	depth, quoted := 0, false
	for i := 0; i < len(text) && depth <= Max; i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth = max(0, depth-1)
		}
	}
	return depth <= Max
}
