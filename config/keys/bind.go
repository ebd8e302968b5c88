package keys

import (
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/reprise-sim/reprise/internal/text/numberhint"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// bind assigns a YAML node to v. A mismatch is recorded as a problem and leaves v unchanged. A nil
// node is null.
func (r *Reading) bind(s source, n ast.Node, v reflect.Value, path string) {
	origin := s.origin(n)
	n, err := s.resolve(n)
	if err != nil {
		r.refuse(origin, path, err)
		return
	}
	null := n == nil || n.Type() == ast.NullType
	isSection := v.Kind() == reflect.Struct && wordOf(v.Type()) == ""
	if null && isSection && s.kind != File && r.Mentions(path) {
		r.refuse(origin, path, usererr.New("%s is a section, which cannot be cleared as a whole", usererr.This).
			Remedy("Set or remove its keys one by one."))
		return
	}
	r.note(path, origin, isMapping(n) || !hasParts(v.Type()))
	switch {
	case wordOf(v.Type()) != "":
		r.listOrWord(s, n, v.Addr().Interface().(setting.ListOrWord), path)
	case v.Kind() == reflect.Struct:
		if !null { // an empty section changes nothing
			r.section(s, n, v, path)
		}
	case v.Kind() == reflect.Interface:
		if !null {
			r.refuse(origin, path, undeclared(path))
		}
	case v.Kind() == reflect.Pointer && null:
		v.SetZero()
	case v.Kind() == reflect.Pointer:
		r.optional(s, n, v, path)
	case v.Kind() == reflect.Slice && null:
		v.SetZero()
	case v.Kind() == reflect.Slice:
		r.list(s, n, v, path)
	case v.Kind() == reflect.Float64 && setting.UnitOf(path) != nil:
		unit := setting.UnitOf(path)
		if !setScalar(n, v) && !setWithUnit(n, v, unit) {
			r.refuse(origin, path, mismatch(n, unit.Want))
		}
	case v.Kind() == reflect.String && strings.HasSuffix(path, ".gpu") && !null && n.Type() == ast.IntegerType: // such as 4090
		v.SetString(n.GetToken().Value)
	default:
		if !setScalar(n, v) {
			r.refuse(origin, path, scalarMismatch(n, v.Type(), path))
		}
	}
}

// mismatch is the problem of a value of the wrong type.
func mismatch(n ast.Node, valid string) *usererr.Error {
	return usererr.Invalid(usererr.This, usererr.Words("%s", found(n)), valid)
}

// scalarMismatch is [mismatch] for a single value. It explains those that look as if they had the right type.
func scalarMismatch(n ast.Node, t reflect.Type, path string) *usererr.Error {
	message := mismatch(n, wanted(t))
	if _, isScalar := n.(ast.ScalarNode); !isScalar || n.Type() == ast.NullType {
		return message
	}

	text := n.GetToken().Value
	isQuoted := n.GetToken().Type == token.SingleQuoteType || n.GetToken().Type == token.DoubleQuoteType
	_, notNumber := strconv.ParseFloat(text, 64)
	_, notInteger := strconv.ParseInt(text, 10, 32)
	switch {
	case t == switchType || t.Kind() == reflect.Bool:
		if isQuoted && (text == "true" || text == "false") {
			return message.Remedy("Remove the quotes.")
		}
	case t.Kind() == reflect.String:
		return message.Remedy("Put it in quotes, if it is meant as text.")
	case isQuoted && notNumber == nil:
		return message.Remedy("Remove the quotes.")
	case errors.Is(notInteger, strconv.ErrRange) && wholeNumber.MatchString(text):
		return usererr.New("%s is %s, which is beyond the range of its numbers", usererr.This, excerpt(text))
	default:
		return numberhint.Add(message, path, text)
	}
	return message
}

// undeclared is the problem of a value in a section whose keys a flag of the same name would declare.
func undeclared(section string) *usererr.Error {
	return usererr.Needs(usererr.This, "a program that declares it").
		Remedy("Add --%s COMMAND, or remove the setting. In Go, register a %[1]s with Parameters.", section)
}

// listOrWord sets a [setting.ListOrWord].
func (r *Reading) listOrWord(s source, n ast.Node, v setting.ListOrWord, path string) {
	list, word, isWord := v.Alternatives()
	text, isText := textOf(n)
	*list, *isWord = nil, text == word
	switch {
	case !isText:
		r.bind(s, n, reflect.ValueOf(list).Elem(), path)
	case text != word:
		r.refuse(s.origin(n), path, mismatch(n, "a list of numbers or "+word))
	}
}

// optional sets a nullable value.
func (r *Reading) optional(s source, n ast.Node, v reflect.Value, path string) {
	target := v
	if v.IsNil() || !isSection(v.Type()) {
		target = reflect.New(v.Type().Elem())
	}
	before := len(r.problems)
	r.bind(s, n, target.Elem(), path)
	if len(r.problems) == before || isSection(v.Type()) {
		v.Set(target)
	}
}

// section applies a mapping to a struct.
func (r *Reading) section(s source, n ast.Node, v reflect.Value, path string) {
	if !isMapping(n) {
		r.refuse(s.origin(n), path, sectionMismatch(n, v, path))
		return
	}
	if s.seen == nil {
		s.seen = map[string]keyAt{}
	}
	for _, e := range entries(n) {
		key, at := keyText(e), s.at(e.Key)
		full := r.resolveTyped(join(path, key), s.at(e.Value))
		if first, twice := s.seen[full]; twice {
			r.refuse(s.origin(e.Key), join(path, key), givenTwice(join(path, key), first))
			continue
		}
		s.seen[full] = keyAt{join(path, key), at}
		field, ok := find(v, strings.TrimPrefix(full, join(path, "")))
		if !ok && full != join(path, key) { // an alias of a key in another section
			field, ok = r.target(s, full)
		}
		if !ok {
			r.unknown(s.origin(e.Key), v, path, key)
			continue
		}
		r.bind(s, e.Value, field, full)
	}
}

// givenTwice refuses a key that a mapping has had before, perhaps under another name.
func givenTwice(typedKey string, first keyAt) *usererr.Error {
	if typedKey == first.key {
		return usererr.New("%s is given twice", usererr.This).Remedy("Remove it here or at %s.", first.at)
	}

	otherName := bracketed(first.key)
	if !strings.HasPrefix(first.at, "--") {
		otherName += " (" + first.at + ")"
	}
	return usererr.New("%s is given twice, because %s is another name for it", usererr.This, otherName).Remedy("Remove one of them.")
}

// sectionMismatch is [mismatch] for a section, or for the whole document if path is "".
func sectionMismatch(n ast.Node, section reflect.Value, path string) *usererr.Error {
	if path == "" {
		content := found(n)
		if _, isText := n.(*ast.StringNode); isText { // it may be a script with secrets
			content = "plain text"
		}
		return usererr.New("a configuration must hold keys and values in YAML, but this file holds %s", content)
	}

	message := mismatch(n, "a section with keys and values")
	if text, isText := n.(*ast.StringNode); isText {
		if end := strings.IndexAny(text.Value, ":="); end > 0 && slices.Contains(names(section), text.Value[:end]) {
			return message.Remedy(`Put a colon and a space after each key, as in "%s: VALUE".`, text.Value[:end])
		}
	}

	mainKeys := []string{"backend", "mode", "policy", "gpu", "path"} // a lone value is most likely meant for one of these
	for _, name := range append(mainKeys, names(section)...) {
		if value, _ := find(section, name); value.IsValid() && !isSection(value.Type()) {
			return message.Remedy("Set a key inside it, such as %s.", bracketed(join(path, name)))
		}
	}
	return message
}

// list replaces a list. A lone value is a list of one.
func (r *Reading) list(s source, n ast.Node, v reflect.Value, path string) {
	items := []ast.Node{n}
	if q, ok := n.(*ast.SequenceNode); ok {
		items = q.Values
	}
	list := reflect.MakeSlice(v.Type(), len(items), len(items))
	before := len(r.problems)
	for i, item := range items {
		r.bind(s, item, list.Index(i), join(path, strconv.Itoa(i)))
	}
	if len(r.problems) == before {
		v.Set(list)
	}
}

// wanted describes a type for an error message.
func wanted(t reflect.Type) string {
	if t == switchType {
		return "true, false or auto"
	}
	switch section(t).Kind() {
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "true or false"
	case reflect.Float64:
		return "a number"
	case reflect.Slice:
		return "a list"
	case reflect.Struct:
		return "keys and values"
	case reflect.Uint64:
		return "a whole number of at least 0"
	}
	return "a whole number"
}

// found returns a node's text, shortened for a message.
func found(n ast.Node) string {
	switch t := n.(type) {
	case nil:
		return "empty"
	case *ast.SequenceNode:
		return "a list"
	case *ast.StringNode:
		return strconv.Quote(excerpt(t.Value))
	}
	if isMapping(n) {
		return "a section with keys"
	}
	if n.Type() == ast.NullType {
		return "empty"
	}
	return excerpt(n.String())
}

func excerpt(text string) string {
	const most = 40
	text, _, _ = strings.Cut(text, "\n")
	if len(text) > most {
		return text[:most] + "…"
	}
	return text
}

// resolve follows anchors and aliases to their value.
func (s *source) resolve(n ast.Node) (ast.Node, *usererr.Error) {
	for range 8 { // limits chains of aliases
		switch t := n.(type) {
		case *ast.AnchorNode:
			n = t.Value
		case *ast.AliasNode:
			name := t.Value.String()
			named, ok := s.anchors[name]
			if !ok {
				return nil, usererr.New("the alias *%s has no anchor in this file", name).
					Remedy("Mark a value with &%s, or put this one in quotes.", name)
			}
			n = named
		case *ast.TagNode:
			return nil, usererr.New("the YAML tag %s is not supported", excerpt(t.Start.Value)).Remedy("Remove the tag.")
		default:
			return n, nil
		}
	}
	return nil, usererr.New("an alias leads to itself").Remedy("Replace it with a value.")
}

// anchors returns a document's anchored nodes by name.
func anchors(root ast.Node) map[string]ast.Node {
	named := map[string]ast.Node{}
	ast.Walk(anchorVisitor(named), root)
	return named
}

type anchorVisitor map[string]ast.Node

func (a anchorVisitor) Visit(n ast.Node) ast.Visitor {
	if anchor, ok := n.(*ast.AnchorNode); ok {
		a[anchor.Name.String()] = anchor.Value
	}
	return a
}

// isMapping reports whether a node has keys.
func isMapping(n ast.Node) bool {
	switch n.(type) {
	case *ast.MappingNode, *ast.MappingValueNode:
		return true
	}
	return false
}

// entries returns the key-value pairs of a mapping.
func entries(n ast.Node) []*ast.MappingValueNode {
	switch m := n.(type) {
	case *ast.MappingNode:
		return m.Values
	case *ast.MappingValueNode:
		return []*ast.MappingValueNode{m}
	}
	return nil
}

// hasParts reports whether values of a type have keys or items.
func hasParts(t reflect.Type) bool { return isSection(t) || section(t).Kind() == reflect.Slice }

func keyText(e *ast.MappingValueNode) string {
	if s, ok := e.Key.(*ast.StringNode); ok {
		return s.Value
	}
	return e.Key.String()
}
