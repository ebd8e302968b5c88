package template

import (
	"fmt"
	"html"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ardanlabs/jinja"
)

// options are the keyword arguments of a call.
type options = map[string]jinja.Value

// call calls args[0], a macro or a global function.
func (b *budget) call(args []jinja.Value, o options) (jinja.Value, error) {
	if !args[0].IsCallable() {
		panic("an unknown function or method is called")
	}
	f, args := args[0].AsCallable(), args[1:]
	switch {
	case isMethod(f):
		panic(f.Name + " is called without its object")
	case f.Name == "raise_exception", f.Name == "joiner", f.Name == "strftime_now": // they print their argument
		b.allocate(b.inspect(jinja.NewList(args)).bytes)
	}
	b.depth--
	if b.depth < 0 {
		panic(fmt.Sprintf("the recursion is deeper than %d macro calls", maxDepth))
	}
	v, err := f.Fn(args, o)
	b.depth++
	b.allocate(scopeBytes + sizeOf(v))
	return v, err
}

func isMethod(f *jinja.Callable) bool {
	kind, _, ok := strings.Cut(f.Name, ".")
	return ok && (kind == "str" || kind == "list" || kind == "dict")
}

// method calls args[0], a member of the object args[1].
func (b *budget) method(args []jinja.Value, o options) (jinja.Value, error) {
	if !args[0].IsCallable() || !isMethod(args[0].AsCallable()) || strings.HasPrefix(args[0].AsCallable().Name, "str.") != args[1].IsString() {
		return b.call(slices.Delete(args, 1, 2), o)
	}
	f := args[0].AsCallable()
	_, name, _ := strings.Cut(f.Name, ".")
	return b.builtin(name, args[1:], o, func() (jinja.Value, error) {
		switch {
		case name == "format":
			return b.format(args[1].AsString(), args[2:], o), nil
		case name == "split" && len(args) > 3 && integer(args[3]) >= 0: // the engine ignores maxsplit
			return jinja.FromGoValue(strings.SplitN(args[1].AsString(), b.text(args[2]), integer(args[3])+1)), nil
		}
		return f.Fn(args[2:], o)
	})
}

// filter applies the engine's filter args[1], whose name is args[0].
func (b *budget) filter(args []jinja.Value, o options) (jinja.Value, error) {
	name := args[0].AsString()
	f := args[1]
	args = args[2:]
	if !f.IsCallable() {
		panic(fmt.Sprintf("unknown filter %q", name))
	}
	return b.builtin(name, args, o, func() (jinja.Value, error) {
		switch name { // the engine does not write values as Python does
		case "string":
			return jinja.NewString(b.text(args[0])), nil
		case "tojson":
			return jinja.NewString(JSON(args[0], o)), nil
		case "escape", "e":
			return jinja.NewString(html.EscapeString(Text(args[0]))), nil
		}
		return f.AsCallable().Fn(args, o)
	})
}

// builtin runs a filter or a method on args[0], if its result will fit.
func (b *budget) builtin(name string, args []jinja.Value, o options, run func() (jinja.Value, error)) (jinja.Value, error) {
	b.inspect(jinja.NewList(args[1:]))
	if len(o) > 0 {
		for _, key := range slices.Sorted(maps.Keys(o)) {
			b.inspect(o[key])
		}
	}
	switch name {
	case "default", "d", "first", "last", "get": // these return an existing value
		return run()
	case "length", "startswith", "endswith":
		b.step(len(stringOf(args[0])) / stepBytes)
		return run()
	case "append", "update":
		b.allocate(objectBytes + sizeOf(argument(args, 1)))
		return run()
	case "insert", "pop", "list", "reverse", "map", "selectattr", "rejectattr": // they do not look into items
		b.step(sizeOf(args[0]) / itemBytes)
		b.allocate(objectBytes + times(len(stringOf(args[0])), objectBytes))
	case "tojson", "escape", "e":
		b.allocate(b.growth(name, b.inspectQuoted(args[0]), args, o))
	default:
		b.allocate(b.growth(name, b.inspect(args[0]), args, o))
	}
	v, err := run()
	b.allocate(checkSize(sizeOf(v)))
	return v, err
}

// growth estimates the bytes that a builtin adds to its operand of extent e. It is 0 where the
// result is at most a few times the operand.
func (b *budget) growth(name string, e extent, args []jinja.Value, o options) int {
	text := func(i int) string { return b.text(argument(args, i)) }
	switch name {
	case "replace":
		if len(args) > 2 { // the engine formats non-strings differently
			args[0], args[1] = jinja.NewString(text(0)), jinja.NewString(text(1))
		}
		return times(strings.Count(text(0), text(1)), len(text(2)))
	case "join":
		return times(e.items, len(text(1))+len(b.text(o["d"])))
	case "indent":
		if argument(args, 1).IsString() || o["width"].IsString() {
			panic("indent takes a number of spaces, not a string")
		}
		args[0] = jinja.NewString(text(0))
		return times(1+strings.Count(text(0), "\n"), objectBytes+times(max(integer(argument(args, 1)), integer(o["width"])), 1))
	case "tojson":
		return times(e.items, times(e.depth, integer(o["indent"]))+len(b.text(o["separators"])))
	case "split", "wordcount":
		if argument(args, 1).IsString() {
			return times(strings.Count(text(0), text(1)), objectBytes)
		}
		return times(e.bytes, itemBytes)
	case "fromjson", "from_json":
		objects := strings.Count(text(0), "{")
		items := strings.Count(text(0), ",") + strings.Count(text(0), "[")
		return e.bytes + times(objects, scopeBytes) + times(items, objectBytes)
	case "items", "dictsort", "batch":
		return sizeOf(args[0])
	}
	return 0
}

// argument returns args[i], or undefined if it is missing.
func argument(args []jinja.Value, i int) jinja.Value {
	if i >= len(args) {
		return jinja.Undefined()
	}
	return args[i]
}

var fields = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\{\{|\}\}|\{\w*\}`) })

// format implements Python's str.format without format specifications. The engine's version also
// expands fields inside arguments, so its result can double with each argument.
func (b *budget) format(pattern string, args []jinja.Value, o options) jinja.Value {
	next, size := 0, 0
	return jinja.NewString(fields().ReplaceAllStringFunc(pattern, func(field string) string {
		if field == "{{" || field == "}}" {
			return field[:1]
		}
		name := field[1 : len(field)-1]
		v := o[name]
		if name == "" {
			v, next = argument(args, next), next+1
		} else if i, err := strconv.Atoi(name); err == nil {
			v = argument(args, i)
		}
		text := b.text(v)
		size = checkSize(size + len(text))
		return text
	}))
}
