package metrics

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

type jsonField struct {
	key   string
	value any
}

// omitIfZero marks an optional field: it is omitted if zero and may be missing on input.
type omitIfZero struct{ value any }

// optionalOnRead marks a field that is always written but that older versions lack.
type optionalOnRead struct{ value any }

// nullableFloat is a float64 that is null in JSON where it is undefined.
type nullableFloat float64

// MarshalJSON implements [json.Marshaler].
func (n nullableFloat) MarshalJSON() ([]byte, error) {
	if f := float64(n); math.IsNaN(f) || math.IsInf(f, 0) {
		return []byte("null"), nil
	}
	return json.Marshal(float64(n))
}

// UnmarshalJSON implements [json.Unmarshaler].
func (n *nullableFloat) UnmarshalJSON(b []byte) error {
	if string(b) == "null" {
		*n = nullableFloat(math.NaN())
		return nil
	}
	return json.Unmarshal(b, (*float64)(n))
}

// nullableInt is an integer whose negative values mean unknown and are null in JSON.
type nullableInt int64

// MarshalJSON implements [json.Marshaler].
func (n nullableInt) MarshalJSON() ([]byte, error) {
	if n < 0 {
		return []byte("null"), nil
	}
	return json.Marshal(int64(n))
}

// UnmarshalJSON implements [json.Unmarshaler].
func (n *nullableInt) UnmarshalJSON(b []byte) error {
	if string(b) == "null" {
		*n = -1
		return nil
	}
	return json.Unmarshal(b, (*int64)(n))
}

// marshalFields encodes fields as a JSON object, in order.
func marshalFields(fields []jsonField) ([]byte, error) {
	var b bytes.Buffer
	for _, f := range fields {
		if o, optional := f.value.(omitIfZero); optional && reflect.ValueOf(o.value).Elem().IsZero() {
			continue
		}
		text, err := json.Marshal(f.pointer())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.key, err)
		}

		if b.Len() > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%q:%s", f.key, text)
	}
	return append(append([]byte{'{'}, b.Bytes()...), '}'), nil
}

// unmarshalFields decodes a JSON object into fields. All but omitIfZero and optionalOnRead fields are required, and
// unknown keys are ignored.
func unmarshalFields(object []byte, fields []jsonField) error {
	var texts map[string]json.RawMessage
	if err := json.Unmarshal(object, &texts); err != nil {
		return err
	}

	for _, f := range fields {
		text, ok := texts[f.key]
		if !ok {
			switch f.value.(type) {
			case omitIfZero, optionalOnRead:
				continue
			}
			return usererr.New("the field %s is missing", f.key)
		}

		if err := jsonfield.InMember(f.key, json.Unmarshal(text, f.pointer())); err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
	}
	return nil
}

// pointer returns the pointer to encode from or decode into.
// It makes a float64 or int64 nullable, except inside omitIfZero.
func (f jsonField) pointer() any {
	switch p := f.value.(type) {
	case omitIfZero:
		return p.value
	case optionalOnRead:
		return jsonField{value: p.value}.pointer()
	case *float64:
		return (*nullableFloat)(p)
	case *int64:
		return (*nullableInt)(p)
	}
	return f.value
}
