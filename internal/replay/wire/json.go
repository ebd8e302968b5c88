package wire

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/text/human"
)

// Decode unmarshals a server's response. Its errors name JSON types rather than Go types.
func Decode(text []byte, into any) error { return jsonError(jsonfield.Unmarshal(text, into)) }

// jsonError rewords an unmarshal type error in JSON terms.
func jsonError(err error) error {
	typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	return typeMismatchError(typeErr.Field, typeErr.Value, jsonfield.ValidValues(typeErr.Type))
}

func wrongTypeError(field string, v gjson.Result, want string) error {
	got := strings.ToLower(v.Type.String())
	switch {
	case v.IsArray():
		got = "array"
	case v.IsObject():
		got = "object"
	case v.Type == gjson.Number:
		got = "number " + v.Raw
	}
	return typeMismatchError(field, got, want)
}

func typeMismatchError(field, got, want string) error {
	return fmt.Errorf("%s must be %s, but is a JSON %s", cmp.Or(field, "the response"), want, got)
}

// excerpt quotes the start of text for an error message.
func excerpt(text []byte) string {
	const maxRunes = 200
	return fmt.Sprintf("%q", human.Truncate(string(text), maxRunes))
}
