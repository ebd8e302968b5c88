package sheet

import (
	"bytes"
	"regexp"
)

// pythonWord matches a name such as None, or the start of a call such as datetime.datetime(2026, 3, 1).
var pythonWord = regexp.MustCompile(`^[A-Za-z_][\w.]*\(?`)

// fromPython turns the repr of a dict into JSON. pandas writes a column of dicts so, and ClickHouse
// a map. Objects of other classes become null. Text that is no such repr stays invalid.
func fromPython(text []byte) (json []byte) {
	for at := 0; at < len(text); {
		c := text[at]
		inNumber := at > 0 && text[at-1]-'0' <= 9
		switch {
		case c == '\'' || c == '"':
			json, at = appendPythonString(json, text, at)
		case c|0x20-'a' < 26 && !inNumber:
			word := pythonWord.Find(text[at:])
			at += len(word)
			switch string(bytes.ToLower(word)) {
			case "true", "false":
				json = append(json, bytes.ToLower(word)...)
			case "none", "null", "nan", "inf", "infinity":
				json = append(json, "null"...)
			default:
				if !bytes.HasSuffix(word, []byte("(")) {
					return append(json, '?')
				}
				json = append(json, "null"...)
				at = endOfCall(text, at)
			}
		default:
			json = append(json, c)
			at++
		}
	}
	return json
}

// appendPythonString appends the string that starts at a quote, and returns where it ends.
func appendPythonString(json, text []byte, at int) ([]byte, int) {
	quote := text[at]
	json = append(json, '"')
	for at++; at < len(text); at++ {
		switch c := text[at]; {
		case c == quote:
			return append(json, '"'), at + 1
		case c == '"':
			json = append(json, `\"`...)
		case c != '\\' || at+1 == len(text):
			json = append(json, max(c, ' '))
		case text[at+1] == 'x':
			json = append(json, `\u00`...)
			at++
		case text[at+1] == '\'' || text[at+1] == 'U': // JSON lacks these escapes
			json = append(json, text[at+1])
			at++
		default:
			json = append(json, c, text[at+1])
			at++
		}
	}
	return json, at
}

// endOfCall returns the position after the bracket that closes the arguments at at.
func endOfCall(text []byte, at int) int {
	for open := 1; open > 0 && at < len(text); {
		switch text[at] {
		case '\'', '"':
			_, at = appendPythonString(nil, text, at)
			continue
		case '(':
			open++
		case ')':
			open--
		}
		at++
	}
	return at
}
