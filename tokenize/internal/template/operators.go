package template

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ardanlabs/jinja"
)

// define adds the functions that rewritten code calls.
func (b *budget) define(values map[string]jinja.Value) {
	type args = []jinja.Value
	for name, f := range map[string]func(a args) jinja.Value{
		"step":     func(a args) jinja.Value { b.allocate(outputShare * int(a[0].AsInt())); return jinja.None() },
		"inspect":  func(a args) jinja.Value { b.inspect(a[0]); return a[0] },
		"indexed":  func(a args) jinja.Value { b.step(len(stringOf(a[0])) / stepBytes); return a[0] },
		"made":     func(a args) jinja.Value { b.allocate(sizeOf(a[0])); return a[0] },
		"keep":     func(a args) jinja.Value { b.kept = a[0]; return a[0] },
		"kept":     func(args) jinja.Value { return b.kept },
		"print":    func(a args) jinja.Value { return b.print(a[0]) },
		"loop":     func(a args) jinja.Value { return b.loop(a[0]) },
		"add":      func(a args) jinja.Value { return b.add(a[0], a[1]) },
		"concat":   func(a args) jinja.Value { return b.join(b.text(a[0]), b.text(a[1])) },
		"multiply": func(a args) jinja.Value { return b.multiply(a[0], a[1]) },
		"contains": func(a args) jinja.Value { return jinja.NewBool(b.contains(a[1], a[0])) },
		"slice":    func(a args) jinja.Value { return b.slice(a[0], a[1:]) },
	} {
		values["reprise_"+name] = jinja.NewCallable(name, func(a args, _ options) (jinja.Value, error) {
			b.step(1)
			return f(a), nil
		})
	}
	values["reprise_call"] = jinja.NewCallable("call", b.call)
	values["reprise_method"] = jinja.NewCallable("method", b.method)
	values["reprise_filter"] = jinja.NewCallable("filter", b.filter)
	values["range"] = jinja.NewCallable("range", pythonRange)
}

// text is [Text] within the limits.
func (b *budget) text(v jinja.Value) string {
	if !v.IsString() {
		b.inspectQuoted(v)
	}
	return Text(v)
}

func (b *budget) print(v jinja.Value) jinja.Value {
	text := b.text(v)
	b.allocate(outputShare * len(text))
	return jinja.NewString(text)
}

// loop charges for the list that the engine makes of a string or a dict.
func (b *budget) loop(v jinja.Value) jinja.Value {
	if v.IsDict() {
		b.allocate(sizeOf(v))
	}
	b.allocate(times(len(stringOf(v)), objectBytes))
	return v
}

func (b *budget) add(x, y jinja.Value) jinja.Value {
	switch {
	case x.IsNone() && y.IsString(): // a message without content
		return y
	case x.IsString() && y.IsNone():
		return x
	case x.IsString() || y.IsString():
		return b.join(b.text(x), b.text(y))
	case x.IsList() && y.IsList():
		b.allocate(checkSize(sizeOf(x) + sizeOf(y)))
		return jinja.NewList(slices.Concat(x.AsList().Items, y.AsList().Items))
	case x.IsFloat() || y.IsFloat():
		return jinja.NewFloat(float(x) + float(y))
	}
	return jinja.NewInt(int64(integer(x) + integer(y)))
}

// join appends in place if x is an earlier result. Otherwise templates that build the prompt with
// "set ns.out = ns.out + …" would need quadratic memory.
func (b *budget) join(x, y string) jinja.Value {
	const short = 4 << 10
	size := checkSize(len(x) + len(y))
	if size < short {
		b.allocate(size)
		return jinja.NewString(x + y)
	}
	sum := b.sums[len(x)]
	if sum == nil || sum.String() != x || sum.Cap() < size {
		b.allocate(size + size/4)
		sum = new(strings.Builder)
		sum.Grow(size + size/4)
		sum.WriteString(x)
	}
	sum.WriteString(y)
	delete(b.sums, len(x))
	b.sums[size] = sum
	return jinja.NewString(sum.String())
}

func (b *budget) multiply(x, y jinja.Value) jinja.Value {
	if y.IsString() || y.IsList() {
		x, y = y, x
	}
	n := max(0, integer(y))
	b.allocate(times(n, sizeOf(x)))
	switch {
	case x.IsString():
		return jinja.NewString(strings.Repeat(x.AsString(), n))
	case x.IsList():
		return jinja.NewList(slices.Repeat(x.AsList().Items, n))
	case x.IsFloat() || y.IsFloat():
		return jinja.NewFloat(float(x) * float(y))
	}
	return jinja.NewInt(int64(integer(x) * integer(y)))
}

func (b *budget) contains(container, item jinja.Value) bool {
	b.inspect(item)
	if container.IsDict() {
		return item.IsString() && container.AsDict().Has(item.AsString())
	}
	b.inspect(container)
	if container.IsList() {
		return slices.ContainsFunc(container.AsList().Items, item.Equals)
	}
	return container.IsString() && item.IsString() && strings.Contains(container.AsString(), item.AsString())
}

// slice implements v[start:stop:step]. The engine's version allocates according to the bounds,
// however short v is.
func (b *budget) slice(v jinja.Value, bounds []jinja.Value) (part jinja.Value) {
	switch {
	case v.IsList():
		part = jinja.NewList(sliceOf(v.AsList().Items, bounds))
	case v.IsString():
		b.inspect(v)
		part = jinja.NewString(string(sliceOf([]rune(v.AsString()), bounds)))
	}
	b.allocate(sizeOf(part))
	return part
}

func sliceOf[T any](items []T, bounds []jinja.Value) (part []T) {
	n, step := len(items), 1
	if by := integer(bounds[2]); by != 0 {
		step = min(max(by, -n-1), n+1)
	}
	ends := [2]int{0, n}
	if step < 0 {
		ends = [2]int{n - 1, -1}
	}
	low, high := min(ends[0], ends[1]), max(ends[0], ends[1])
	for i, bound := range bounds[:2] {
		if at := integer(bound); at < 0 {
			ends[i] = max(low, at+n)
		} else if !bound.IsNone() {
			ends[i] = min(high, at)
		}
	}
	for i := ends[0]; step > 0 && i < ends[1] || step < 0 && i > ends[1]; i += step {
		part = append(part, items[i])
	}
	return part
}

// pythonRange implements Python's range.
func pythonRange(args []jinja.Value, _ options) (jinja.Value, error) {
	if len(args) == 1 {
		args = []jinja.Value{jinja.NewInt(0), args[0]}
	}
	if len(args) == 2 {
		args = []jinja.Value{args[0], args[1], jinja.NewInt(1)}
	}
	if len(args) != 3 || slices.ContainsFunc(args, func(v jinja.Value) bool { return !v.IsInt() }) || args[2].AsInt() == 0 {
		panic("range takes one to three integers, and a step other than 0")
	}
	var items []jinja.Value
	start := args[0].AsInt()
	stop := args[1].AsInt()
	by := args[2].AsInt()
	for i := start; by > 0 && i < stop || by < 0 && i > stop; i += by {
		items = append(items, jinja.NewInt(i))
		if len(items) > maxRange {
			panic(fmt.Sprintf("a range has more than %d items", maxRange))
		}
	}
	return jinja.NewList(items), nil
}

// integer converts a number or boolean to int. Other values give 0.
func integer(v jinja.Value) int {
	switch {
	case v.IsInt():
		return int(v.AsInt())
	case v.IsFloat(): // the engine's ** gives floats
		return int(min(max(v.AsFloat(), -1<<31), 1<<31-1))
	case v.IsBool() && v.AsBool():
		return 1
	}
	return 0
}

func float(v jinja.Value) float64 {
	if v.IsFloat() {
		return v.AsFloat()
	}
	return float64(integer(v))
}
