// Package parameter holds the keys that routers and scalers declare for themselves, and that a configuration sets in
// its "policy" section.
//
// A policy written in Go declares its keys as a struct of defaults, and an external program declares them in its
// greeting message. The section is a struct too, built at run time,
// so that its keys are read and checked like all others.
package parameter

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Parameter is a key with its value.
type Parameter struct {
	Name  string
	Value any
}

var supportedKinds = []reflect.Kind{reflect.Float64, reflect.Int, reflect.Bool, reflect.String}

// Of lists the fields of v, which is a struct, a pointer to a struct, or nil. It panics unless each field is exported,
// has a yaml tag, and is a float64, an int, a bool or a string.
func Of(v any) (list []Parameter) {
	if v == nil {
		return nil
	}
	s := reflect.Indirect(reflect.ValueOf(v))
	if s.Kind() != reflect.Struct {
		panic(fmt.Sprintf("Parameters must be a struct, but is %T", v))
	}

	for i := range s.NumField() {
		f := s.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if name == "" || !f.IsExported() || !slices.Contains(supportedKinds, f.Type.Kind()) {
			panic(fmt.Sprintf("Parameters: %T.%s must be an exported float64, int, bool or string with a yaml tag",
				v, f.Name))
		}
		list = append(list, Parameter{name, s.Field(i).Interface()})
	}
	return list
}

// Find returns the value of the first parameter with the given name, or nil.
func Find(list []Parameter, name string) any {
	for _, p := range list {
		if p.Name == name {
			return p.Value
		}
	}
	return nil
}

// Section returns a pointer to a new struct with a field for each parameter, or nil for an empty list. If a name is
// repeated, the first parameter wins.
func Section(list []Parameter) any {
	if len(list) == 0 {
		return nil
	}

	var fields []reflect.StructField
	for i, p := range list {
		if Find(list[:i], p.Name) == nil {
			tag := fmt.Sprintf("yaml:%q json:%[1]q", p.Name)
			fields = append(fields, reflect.StructField{
				Name: fmt.Sprint("Key", i),
				Type: reflect.TypeOf(p.Value),
				Tag:  reflect.StructTag(tag),
			})
		}
	}

	section := reflect.New(reflect.StructOf(fields))
	assignFields(section.Elem(), list)
	return section.Interface()
}

// Fill returns a copy of the struct declared, in which each field is replaced by the field of overrides with the same
// yaml name and type, if there is one. Both arguments must be valid for [Of].
func Fill(declared, overrides any) any {
	if declared == nil {
		return nil
	}

	defaults := reflect.ValueOf(declared)
	filled := reflect.New(reflect.Indirect(defaults).Type())
	filled.Elem().Set(reflect.Indirect(defaults))
	assignFields(filled.Elem(), Of(overrides))

	if defaults.Kind() == reflect.Pointer {
		return filled.Interface()
	}
	return filled.Elem().Interface()
}

func assignFields(s reflect.Value, values []Parameter) {
	for i, p := range Of(s.Interface()) {
		if value := Find(values, p.Name); reflect.TypeOf(value) == s.Field(i).Type() {
			s.Field(i).Set(reflect.ValueOf(value))
		}
	}
}
