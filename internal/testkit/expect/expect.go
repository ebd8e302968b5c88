// Package expect compares the values of table tests. The parameter "what" identifies the case in a failure message.
package expect

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// NoError ends the test at an error.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Near checks that two numbers are equal apart from rounding.
func Near(t testing.TB, what any, got, want float64) {
	t.Helper()
	if got != want && !(math.Abs(got/want-1) <= 1e-9) {
		t.Errorf("%+v: %v, want %v", what, got, want)
	}
}

// Equal checks that two values are deeply equal. A failure shows them with the names of their fields.
func Equal[T any](t testing.TB, what any, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v:\n got %#v\nwant %#v", what, got, want)
	}
}

// Same checks that two values print alike, so 1 is the same as "1". New tests use [Equal].
func Same(t testing.TB, what, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v: %v, want %v", what, got, want)
	}
}

// Says checks that a text or an error contains each of the "*"-separated parts of want, in any order. If want is "",
// got must be empty or nil.
func Says(t testing.TB, what, got any, want string) {
	t.Helper()
	text := ""
	if got != nil {
		text = fmt.Sprint(got)
	}

	lacks := func(part string) bool { return !strings.Contains(text, part) }
	if slices.ContainsFunc(strings.Split(want, "*"), lacks) || (want == "" && text != "") {
		t.Errorf("%+v: %q, want %q", what, text, want)
	}
}
