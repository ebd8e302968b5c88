package manifest

import (
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// node is a YAML value with its alias resolved. The zero node is a missing value, and has no children.
type node struct {
	yaml  *yaml.Node
	alias *yaml.Node // the YAML alias that led here, or nil
	doc   *document
}

func (d *document) node(n *yaml.Node) node {
	if n.Kind == yaml.AliasNode {
		return node{n.Alias, n, d}
	}
	return node{yaml: n, doc: d}
}

func (n node) exists() bool    { return n.yaml != nil && n.yaml.Tag != "!!null" }
func (n node) isMapping() bool { return n.yaml != nil && n.yaml.Kind == yaml.MappingNode }
func (n node) isScalar() bool  { return n.exists() && n.yaml.Kind == yaml.ScalarNode }

// text returns the value of a scalar, or "".
func (n node) text() string {
	if !n.isScalar() {
		return ""
	}
	return n.yaml.Value
}

// offset returns where the value is written.
func (n node) offset() int { return n.doc.offset(n.yaml.Line, n.yaml.Column) }

// items returns the items of a list.
func (n node) items() (items []node) {
	if n.yaml != nil && n.yaml.Kind == yaml.SequenceNode {
		for _, item := range n.yaml.Content {
			items = append(items, n.doc.node(item))
		}
	}
	return items
}

// written yields the entries of a mapping by falling precedence: its own from the last, then those of "<<".
func (n node) written(yield func(string, node) bool) bool {
	if !n.isMapping() {
		return true
	}
	var merged []node
	for i := len(n.yaml.Content) - 2; i >= 0; i -= 2 {
		key, value := n.doc.node(n.yaml.Content[i]), n.doc.node(n.yaml.Content[i+1])
		if key.yaml.Tag == "!!merge" {
			merged = append(append(merged, value), value.items()...)
		} else if !yield(key.text(), value) {
			return false
		}
	}
	return !slices.ContainsFunc(merged, func(m node) bool { return !m.written(yield) })
}

// entries yields each key of a mapping once, in the order of the file.
func (n node) entries() iter.Seq2[string, node] {
	return func(yield func(string, node) bool) {
		var keys []string
		values := map[string]node{}
		n.written(func(key string, value node) bool {
			if _, seen := values[key]; !seen {
				keys = append(keys, key)
				values[key] = value
			}
			return true
		})
		for _, key := range slices.Backward(keys) {
			if !yield(key, values[key]) {
				return
			}
		}
	}
}

// entry is a key of a mapping with its value.
type entry struct {
	key   string
	value node
}

// get follows keys through mappings, and marks the value as visited.
func (n node) get(path ...string) node {
	for _, want := range path {
		var found node
		n.written(func(key string, value node) bool {
			if key == want {
				found = value
			}
			return key != want
		})
		n = found
	}
	if n.isScalar() && n.doc.visited != nil {
		n.doc.visited[n.yaml] = true
	}
	return n
}

// matches reports whether a scalar in the value matches a pattern.
func (n node) matches(pattern *regexp.Regexp) bool {
	if n.yaml == nil {
		return false
	}
	return pattern.MatchString(n.text()) ||
		slices.ContainsFunc(n.yaml.Content, func(child *yaml.Node) bool { return n.doc.node(child).matches(pattern) })
}

var (
	// properties matches the anchor and the tag before a value.
	properties = regexp.MustCompile(`^(?:[&!]\S*\s+)*`)
	// escape matches an escape between double quotes.
	escape = regexp.MustCompile(`^\\(?:x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|.)`)
)

func span(from, to int) script.Span { return script.Span{From: int32(from), To: int32(to)} }

// word returns the value of a scalar with the place of each byte. Its home is the scalar or its alias.
func (n node) word() script.Word {
	if !n.isScalar() {
		return script.Word{}
	}
	d := n.doc
	if !d.spend(len(n.yaml.Value)) {
		return script.Unknown("")
	}
	from := n.offset()
	first := from + len(properties.FindString(d.text[from:d.to]))
	spans, to := align(d.text[:d.to], first, n.yaml.Value, n.yaml.Style)
	w := script.Written(n.yaml.Value, spans)
	w.Home = span(from, to)
	if n.yaml.Style == 0 && n.yaml.Tag == "!!str" {
		d.strings[span(first, to)] = true
	}
	if n.alias != nil {
		from = d.offset(n.alias.Line, n.alias.Column)
		home := span(from, from+1+len(n.alias.Value))
		w = w.Through(script.Written("*", []script.Span{home}))
		w.Home = home
		d.strings[home] = n.yaml.Tag == "!!str"
	}
	return w
}

// spend counts bytes that variables expand to, and reports whether they are within the limit.
func (s *source) spend(bytes int) bool {
	s.variables += bytes + 1
	return s.variables <= maxExpansion
}

func isSpace(b byte) bool { return b == ' ' || b == '\t' || b == '\n' || b == '\r' }

// align finds the bytes of a scalar's value in its text, which begins at an offset, and returns the
// scalar's end. Every style keeps the order of the characters, and changes only escapes and white space.
func align(text string, at int, value string, style yaml.Style) (spans []script.Span, end int) {
	double, single := style&yaml.DoubleQuotedStyle != 0, style&yaml.SingleQuotedStyle != 0
	switch {
	case double, single:
		at++
	case style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		header, _, _ := strings.Cut(text[at:], "\n")
		at += len(header) + 1
	}
	end = at
	for len(spans) < len(value) && at < len(text) {
		next := value[len(spans)]
		width := 1
		size := 1
		switch {
		case double && strings.HasPrefix(text[at:], "\\\n"):
			at += 2
			at += len(text[at:]) - len(strings.TrimLeft(text[at:], " \t"))
			continue
		case isSpace(next) && !isSpace(text[at]) && !(double && escapesSpace(text[at:])):
			width = 0
		case isSpace(text[at]) && text[at] != next && !(isSpace(next) && text[at] == '\n'):
			at++
			continue
		case double && text[at] == '\\':
			width = max(1, len(escape.FindString(text[at:])))
			_, size = utf8.DecodeRuneInString(value[len(spans):])
		case single && text[at] == '\'':
			width = 2
		}
		for range size {
			spans = append(spans, span(at, min(at+width, len(text))))
		}
		at += width
		if !isSpace(next) {
			end = at
		}
	}
	if double || single {
		end = at + 1
	}
	return spans, min(end, len(text))
}

func escapesSpace(text string) bool {
	return len(text) > 1 && text[0] == '\\' && strings.IndexByte("ntr \t", text[1]) >= 0
}
