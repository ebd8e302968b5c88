// Package jsonfield explains the errors of decoding JSON.
//
// For a value of the wrong type, it names the keys that lead to it. [json.UnmarshalTypeError] also includes the indexes
// of arrays, and names no field if the error comes from an UnmarshalJSON method.
package jsonfield

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// Unmarshal is [json.Unmarshal], with the field of a type error as [WithFieldPath] gives it.
func Unmarshal(text []byte, into any) error {
	return WithFieldPath(json.Unmarshal(text, into), text, into)
}

// WithFieldPath takes and returns the error of json.Unmarshal(text, into). In a type error, it sets Field to the keys
// that lead to the wrong value, joined by dots.
func WithFieldPath(err error, text []byte, into any) error {
	typeErr, isTypeErr := errors.AsType[*json.UnmarshalTypeError](err)
	if !isTypeErr {
		return err
	}

	// Only the errors of version 2 say where the value of an UnmarshalJSON method lies.
	scratch := reflect.New(reflect.TypeOf(into).Elem()).Interface()
	locatedErr := jsonv2.Unmarshal(text, scratch, json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))
	located, isLocated := errors.AsType[*jsonv2.SemanticError](locatedErr)
	if !isLocated {
		return err
	}

	path := slices.Collect(located.JSONPointer.Tokens())
	if inner, ok := errors.AsType[*json.UnmarshalTypeError](located.Err); ok && inner.Field != "" {
		path = append(path, strings.Split(inner.Field, ".")...)
	}
	typeErr.Field = strings.Join(withoutIndexes(path, gjson.ParseBytes(text)), ".")
	return err
}

// InMember takes and returns the error of decoding one member of an object. In a type error, it puts the member's key
// before the Field.
func InMember(key string, err error) error {
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		typeErr.Field = strings.TrimSuffix(key+"."+typeErr.Field, ".")
	}
	return err
}

// withoutIndexes returns those steps of a path into a value that are keys of objects. It stops at a step that the value
// lacks, because the path skips steps if one UnmarshalJSON method calls another.
func withoutIndexes(path []string, value gjson.Result) (keys []string) {
	for _, step := range path {
		member := value.Get(gjson.Escape(step))
		if !member.Exists() {
			break
		}

		if !value.IsArray() {
			keys = append(keys, step)
		}
		value = member
	}
	return keys
}
