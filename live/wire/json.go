package wire

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
)

// Decode unmarshals a server's response. Its errors name JSON types rather than Go types.
func Decode(text []byte, into any) error { return jsonError(jsonfield.Unmarshal(text, into)) }

// jsonError rewords an unmarshal type error in JSON terms.
func jsonError(err error) error {
	var wrong *json.UnmarshalTypeError
	if !errors.As(err, &wrong) {
		return err
	}
	return mismatch(wrong.Field, wrong.Value, jsonfield.ValidValues(wrong.Type))
}

// within prefixes the field path of a type error with member.
func within(member string, err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = strings.TrimSuffix(member+"."+wrong.Field, ".")
	}
	return err
}

// unexpected returns the error for a value of the wrong type.
func unexpected(field string, v gjson.Result, want string) error {
	found := strings.ToLower(v.Type.String())
	switch {
	case v.IsArray():
		found = "array"
	case v.IsObject():
		found = "object"
	case v.Type == gjson.Number:
		found = "number " + v.Raw
	}
	return mismatch(field, found, want)
}

func mismatch(field, found, want string) error {
	return fmt.Errorf("%s must be %s, but is a JSON %s", cmp.Or(field, "the response"), want, found)
}

// excerpt quotes the start of text for an error message.
func excerpt(text []byte) string {
	const most = 200
	if len(text) > most {
		return fmt.Sprintf("%q…", text[:most])
	}
	return fmt.Sprintf("%q", text)
}
