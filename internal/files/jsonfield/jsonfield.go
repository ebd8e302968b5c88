// Package jsonfield words the errors of decoding JSON.
//
// It names the field of a value that has the wrong type in one form under every version of Go.
// In [json.UnmarshalTypeError], Go 1.26 includes the names of embedded structs. Go 1.27 includes the
// indexes of arrays, and names no field if the error comes from an UnmarshalJSON method.
package jsonfield

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"github.com/tidwall/gjson"
)

// Unmarshal is [json.Unmarshal], with the field of a type error as [Named] gives it.
func Unmarshal(text []byte, into any) error { return Named(json.Unmarshal(text, into), text, into) }

// Named returns the error of decoding text into a value. The field of a type error is then the keys that
// lead to the wrong value, joined by dots.
func Named(err error, text []byte, into any) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		root := place{document: reflect.TypeOf(into).Elem(), wrong: wrong}
		wrong.Field = strings.Join(root.keys(gjson.ParseBytes(text)), ".")
	}
	return err
}

// place is a position in a document that holds nothing else.
type place struct {
	document      reflect.Type
	wrong         *json.UnmarshalTypeError
	before, after string
}

// errorOf returns the type error that a value causes here, or nil.
func (p place) errorOf(value string) *json.UnmarshalTypeError {
	err := json.Unmarshal([]byte(p.before+value+p.after), reflect.New(p.document).Interface())
	found, _ := errors.AsType[*json.UnmarshalTypeError](err)
	return found
}

// keys returns the way from v to the first value within it that causes the same error by itself.
func (p place) keys(v gjson.Result) []string {
	if v.Type != gjson.JSON {
		return nil
	}
	brackets := "[]"
	if v.IsObject() {
		brackets = "{}"
	}
	if p.errorOf(brackets) != nil {
		return nil
	}
	for key, member := range v.ForEach {
		var own []string
		inner := p
		inner.before += brackets[:1]
		inner.after = brackets[1:] + p.after
		if v.IsObject() {
			own = []string{key.Str}
			inner.before += key.Raw + ":"
		} else if member.Type != gjson.JSON { // it has no keys, and may be one of a million token ids
			continue
		}
		if found := inner.errorOf(member.Raw); found != nil && found.Type == p.wrong.Type {
			return append(own, inner.keys(member)...)
		}
	}
	return nil
}
