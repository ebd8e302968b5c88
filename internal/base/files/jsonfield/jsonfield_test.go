package jsonfield

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

type onlyOne struct{}

func (*onlyOne) UnmarshalJSON(raw []byte) error {
	if string(raw) == "1" {
		return nil
	}
	return &json.UnmarshalTypeError{Value: string(raw), Type: reflect.TypeFor[onlyOne]()}
}

type decodedByMethod struct {
	IDs  []int
	Next *decodedByMethod
}

func (d *decodedByMethod) UnmarshalJSON(raw []byte) error {
	type plain decodedByMethod
	return json.Unmarshal(raw, (*plain)(d))
}

type commonFields struct {
	Seed int `json:"seed"`
}

type sampleRequest struct {
	commonFields
	N       onlyOne         `json:"n"`
	IDs     []int           `json:"ids"`
	Parts   []sampleRequest `json:"parts"`
	Inner   decodedByMethod `json:"inner"`
	ByLayer map[string]int  `json:"by_layer"`
}

var cases = []struct{ name, text, want string }{
	{name: "the document", text: `[{"seed":"x"}]`, want: ""},
	{name: "an embedded struct", text: ` {"other":"x","seed":"x"} `, want: "seed"},
	{name: "a method", text: `{"seed":1,"n":2}`, want: "n"},
	{name: "the first of two", text: `{"n":2,"seed":"x"}`, want: "n"},
	{name: "an element", text: `{"ids":[1,"x"]}`, want: "ids"},
	{name: "an object for a number", text: `{"seed":{"a":1}}`, want: "seed"},
	{name: "within a method's value", text: `{"inner":{"IDs":[1,"x"]}}`, want: "inner.IDs"},
	{name: "a method within a method", text: `{"inner":{"Next":{"IDs":["x"]}}}`, want: "inner"},
	{name: "a key that is a number", text: `{"by_layer":{"0":"x"}}`, want: "by_layer.0"},
	{name: "within a list", text: `{"parts":[{"n":1},{"parts":[{"n":[]}]}]}`, want: "parts.parts.n"},
}

func TestTheFieldIsTheKeysToTheWrongValue(t *testing.T) {
	for _, c := range cases {
		err := Unmarshal([]byte(c.text), new(sampleRequest))

		wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
		if !ok || wrong.Field != c.want {
			t.Errorf("%s: %#v: want the field %q", c.name, wrong, c.want)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	for _, c := range cases {
		f.Add([]byte(c.text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		var got, want sampleRequest
		gotErr := Unmarshal(text, &got)
		wantErr := json.Unmarshal(text, &want)

		if (gotErr == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}
