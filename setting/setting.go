// Package setting reports invalid settings by key, so that the configuration loader can add the
// file and line.
package setting

import (
	"errors"
	"fmt"
)

// Error describes one invalid setting.
type Error struct {
	Field string // key path within the section, such as "vllm.watermark"
	Value any    // the actual value
	Want  string // describes the valid values; "" if Cause does, as for a fault inside a file
	Cause error  // the underlying error, or nil
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) Error() string {
	if e.Want == "" && e.Cause != nil {
		return fmt.Sprintf("%s: %v", e.Field, e.Cause)
	}
	return fmt.Sprintf("%s: %v: want %s", e.Field, e.Value, e.Want)
}

// Problems collects validation errors.
type Problems struct{ errs []error }

// Check records a problem unless ok.
func (p *Problems) Check(ok bool, field string, value any, want string) {
	if !ok {
		p.errs = append(p.errs, &Error{Field: field, Value: value, Want: want})
	}
}

// Add records the setting errors in err as they are.
func (p *Problems) Add(err error) {
	for _, e := range All(err) {
		p.errs = append(p.errs, e)
	}
}

// Under adds the problems of a subsection and prefixes their keys.
func (p *Problems) Under(prefix string, err error) {
	for _, e := range All(err) {
		e.Field = prefix + "." + e.Field
		p.errs = append(p.errs, e)
	}
}

// Err returns all problems as one error, or nil.
func (p *Problems) Err() error { return errors.Join(p.errs...) }

// All lists the setting errors in err.
func All(err error) []*Error {
	var one *Error
	if many, ok := err.(interface{ Unwrap() []error }); ok {
		var out []*Error
		for _, e := range many.Unwrap() {
			out = append(out, All(e)...)
		}
		return out
	}
	if errors.As(err, &one) {
		c := *one
		return []*Error{&c}
	}
	return nil
}
