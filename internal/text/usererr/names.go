package usererr

import (
	"cmp"
	"strings"
)

// Key stands for a setting among the arguments of a message, by its full path, such as "arrival.users".
type Key string

// This stands for the setting at fault, which [Error.ForSetting] names.
const This Key = ""

// Sibling stands for a setting by a path that starts where that of the setting at fault does. It suits a section
// that validates itself without knowing its own path.
type Sibling string

// reference is a [Key] or a [Sibling].
type reference interface{ path(scope) string }

func (k Key) path(s scope) string { return cmp.Or(string(k), s.field, "the value") }

func (k Sibling) path(s scope) string {
	if section, ok := strings.CutSuffix(s.field, s.fieldInSection); ok {
		return section + string(k)
	}
	return string(k)
}

// Assignment stands for the words that give a setting a value, such as "--engine sglang" or "--set trace.spread=0".
type Assignment struct {
	setting reference
	value   any
}

// To returns the assignment of a value to the setting.
func (k Key) To(value any) Assignment { return Assignment{k, value} }

// To returns the assignment of a value to the setting.
func (k Sibling) To(value any) Assignment { return Assignment{k, value} }

// Name is what a front end calls a setting.
type Name struct {
	Text   string // such as "--rate" or "arrival.rate"
	Place  string // where the user gave it, unless Text says so: FILE:LINE:COLUMN, for example
	Setter string // precedes a value in an assignment, such as "--rate " or "--set arrival.rate="
}

// scope resolves the settings that a message mentions.
type scope struct {
	field          string // the path of the setting at fault
	fieldInSection string // that path when the error was made, before any section was put in front of it
	nameOf         func(key string) Name
}

// name returns what the front end calls a setting. Without a front end, that is its path.
func (s scope) name(setting reference) Name {
	path := setting.path(s)
	if s.nameOf == nil {
		return Name{Text: path, Setter: path + "="}
	}
	return s.nameOf(path)
}

// ForSetting says which setting is at fault. It may be called again when a section has been put before the path.
func (e *Error) ForSetting(path string) *Error {
	changed := *e
	changed.scope.field = path
	changed.scope.fieldInSection = cmp.Or(e.scope.fieldInSection, path)
	return &changed
}

// Named lets a front end name the settings that the message mentions.
func (e *Error) Named(nameOf func(key string) Name) *Error {
	changed := *e
	changed.scope.nameOf = nameOf
	return &changed
}

// within gives a quoted error the parts of the outer scope that it lacks.
func (e *Error) within(outer scope) *Error {
	changed := *e
	if e.scope.field == "" {
		changed.scope.field = outer.field
		changed.scope.fieldInSection = outer.fieldInSection
	}
	if e.scope.nameOf == nil {
		changed.scope.nameOf = outer.nameOf
	}
	return &changed
}
