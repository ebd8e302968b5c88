package script

import (
	"regexp"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// fields collects the words that one word of a script expands to.
type fields struct {
	done    []Word
	pieces  []Word // the parts of the current word so far
	home    Span   // where the current word is defined, if it began in a variable
	divided bool
}

func (f *fields) end() {
	if f.pieces != nil {
		f.done = append(f.done, Join(f.pieces...).at(f.home))
	}
	f.pieces = nil
}

var spaceOrField = regexp.MustCompile(`\s+|\S+`)

// split adds the value of a variable without quotes, which white space divides.
func (f *fields) split(value Word) {
	for _, m := range spaceOrField.FindAllStringIndex(value.text, -1) {
		if strings.TrimSpace(value.text[m[0]:m[1]]) == "" {
			f.end()
			f.divided = true
			continue
		}
		f.pieces = append(f.pieces, value.Slice(m[0], m[1]))
		f.home = value.place(m[0], m[1])
	}
}

// source returns the text of a node of the script.
func (r *reader) source(n syntax.Node) Word {
	return r.text.Slice(int(n.Pos().Offset()), int(n.End().Offset()))
}

// words expands the words of a command.
func (r *reader) words(list []*syntax.Word) (words []Word) {
	for _, w := range list {
		words = append(words, r.expand(w)...)
	}
	return words
}

func (r *reader) expand(w *syntax.Word) []Word {
	if items, ok := r.list(w); ok {
		return items
	}
	var f fields
	for i, part := range w.Parts {
		value := r.part(part, false)
		if _, variable := part.(*syntax.ParamExp); variable {
			f.split(value)
			continue
		}
		// Where continued lines were joined into one, a backslash escapes the space before the next word.
		if i == 0 && strings.HasPrefix(r.source(part).text, `\ `) {
			value = value.Slice(len(value.text)-len(strings.TrimLeft(value.text, " ")), len(value.text))
			if value.text == "" {
				continue
			}
		}
		f.pieces = append(f.pieces, value)
	}
	f.end()
	if len(f.done) == 1 && !f.divided {
		f.done[0].Home = r.text.place(int(w.Pos().Offset()), int(w.End().Offset()))
	}
	return f.done
}

// list expands a word that is all of "$@" or "${NAME[@]}". The items keep their homes.
func (r *reader) list(w *syntax.Word) (items []Word, ok bool) {
	parts := w.Parts
	quotes, quoted := parts[0].(*syntax.DblQuoted)
	if quoted && len(parts) == 1 {
		parts = quotes.Parts
	}
	if len(parts) != 1 {
		return nil, false
	}
	p, _ := parts[0].(*syntax.ParamExp)
	if p == nil || p.Exp != nil || transforms(p) || p.Param.Value != "@" && !allItems(p) {
		return nil, false
	}
	all, set := r.lookUp(p.Param.Value)
	if !set {
		return []Word{Unknown(p.Param.Value)}, true
	}
	for _, item := range all {
		r.spend(len(item.text) + 1)
		if quoted || !strings.ContainsAny(item.text, " \t\n") && item.text != "" {
			items = append(items, item)
			continue
		}
		var f fields
		f.split(item)
		f.end()
		items = append(items, f.done...)
	}
	return items, true
}

func allItems(p *syntax.ParamExp) bool {
	index, _ := p.Index.(*syntax.Word)
	return index != nil && (index.Lit() == "@" || index.Lit() == "*")
}

// transforms reports whether an expansion computes something from its variable.
func transforms(p *syntax.ParamExp) bool {
	hasSubscript := p.Index != nil && !allItems(p)
	return p.Param == nil || p.Excl || p.Length || p.Width || p.Slice != nil || p.Repl != nil || p.Names != 0 || hasSubscript
}

// value expands a word without dividing it, as in an assignment. The word may be nil.
func (r *reader) value(w *syntax.Word, quoted bool) Word {
	if w == nil {
		return Word{}
	}
	return r.parts(w.Parts, quoted)
}

func (r *reader) parts(parts []syntax.WordPart, quoted bool) Word {
	var pieces []Word
	for _, part := range parts {
		pieces = append(pieces, r.part(part, quoted))
	}
	return Join(pieces...)
}

func (r *reader) part(part syntax.WordPart, quoted bool) (value Word) {
	if r.err != nil {
		return Word{}
	}
	text := r.source(part)
	switch p := part.(type) {
	case *syntax.Lit:
		special := ""
		if quoted {
			special = quotedSpecials
		}
		value = text.unescape(special)
	case *syntax.SglQuoted:
		value = text.Slice(strings.IndexByte(text.text, '\'')+1, len(text.text)-1)
	case *syntax.DblQuoted:
		value = r.parts(p.Parts, true)
	case *syntax.ParamExp:
		value = r.parameter(p, quoted).Through(text)
	case *syntax.ArithmExp:
		value = r.arithmetic(p.X).Through(text)
		r.forgetAssigned(p)
	default: // $(NAME) is how Kubernetes refers to a variable
		name := strings.TrimSuffix(strings.TrimPrefix(text.text, "$("), ")")
		if name != strings.ToUpper(name) {
			name = ""
		}
		value = Unknown(name).Through(text)
	}
	r.spend(len(value.text) + 1)
	return value
}

// parameter expands $NAME and its forms with a default or an alternative.
func (r *reader) parameter(p *syntax.ParamExp, quoted bool) Word {
	if p.Param == nil {
		return Unknown("")
	}
	name := p.Param.Value
	items, set := r.lookUp(name)
	if transforms(p) {
		return Unknown(name)
	}
	value := joinSpaced(items)
	undecided := IsUnknown(value.text) || !set && (r.open || p.Exp == nil)
	if undecided && !set {
		return Unknown(name)
	}
	if p.Exp == nil || undecided {
		return value
	}
	if strings.HasPrefix(p.Exp.Op.String(), ":") {
		set = value.text != ""
	}
	switch op := strings.TrimPrefix(p.Exp.Op.String(), ":"); {
	case op == "+" && set, op == "-" && !set:
		return r.value(p.Exp.Word, quoted)
	case op == "=" && !set:
		value = r.value(p.Exp.Word, quoted)
		r.variables[name] = []Word{value}
		return value
	case op == "+", op == "-", op == "=", op == "?" && set:
		return value
	}
	return Unknown(name)
}

// lookUp returns the items of a variable or of the script's arguments. A scalar is one item.
func (r *reader) lookUp(name string) (items []Word, set bool) {
	n, err := strconv.Atoi(name)
	switch {
	case name == "@", name == "*":
		return r.arguments, true
	case err != nil:
		items, set = r.variables[name]
		return items, set
	case r.pasted && r.depth == 1:
		return []Word{Unknown(name)}, true
	case n < 1 || n > len(r.arguments):
		return nil, false
	}
	return r.arguments[n-1 : n], true
}

// assign carries out an assignment.
func (r *reader) assign(a *syntax.Assign) {
	if a.Name == nil || a.Naked {
		return
	}
	name := a.Name.Value
	var items []Word
	if a.Append {
		items = append(items, r.variables[name]...)
		r.spend(len(joinSpaced(items).text))
	}
	switch {
	case a.Index != nil:
		items = []Word{Unknown(name)}
	case a.Array != nil:
		for _, element := range a.Array.Elems {
			if element.Value != nil {
				items = append(items, r.expand(element.Value)...)
			}
		}
	default:
		items = []Word{Join(append(items, r.value(a.Value, false))...)}
	}
	r.variables[name] = items
}
