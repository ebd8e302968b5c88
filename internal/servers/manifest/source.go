package manifest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3" // Kubernetes and compose parse with it, and its columns are exact

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

const (
	// MaxSize limits the text of all files together, in bytes.
	MaxSize = 4 << 20
	// maxExpansion limits what their anchors expand to, and what their variables do.
	maxExpansion = 8 << 20

	byteOrderMark = "\ufeff"
)

// File is the text of a manifest or a compose file.
type File struct {
	Name string
	Text []byte // UTF-8 with LF or CRLF, and with the byte order mark if it was stored so
}

// Open reads a file, or standard input for "-".
func Open(path string) (File, error) {
	f := File{Name: "standard input"}
	if path != "-" {
		f.Name = path
	}
	stored, err := input.Stream(path)
	if err != nil {
		return f, err
	}
	defer stored.Close()
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return f, usererr.New("%s is a folder, not a file", f.Name).
			Remedy(`Name a manifest in it, or give the output of "helm template" or "kustomize build".`)
	}
	buffered := bufio.NewReader(stored)
	head, _ := buffered.Peek(len(byteOrderMark)) // a read error comes back with the next Read
	marked := string(head) == byteOrderMark
	r, err := textfile.NewReader(buffered)
	if err == nil {
		f.Text, err = io.ReadAll(io.LimitReader(r, MaxSize+1))
	}
	if err != nil {
		return f, fmt.Errorf("%s: %w", f.Name, err)
	}
	if marked {
		f.Text = append([]byte(byteOrderMark), f.Text...)
	}
	return f, nil
}

// source is the text of all files as one stream of YAML documents. A [script.Span] is a range of it.
type source struct {
	text   string
	files  []extent
	crlf   bool // the first file ends its lines so
	marked bool // it begins with a byte order mark

	// strings holds the scalars that are strings without quotes, and would cease to be if a number replaced them.
	strings map[script.Span]bool
	// visited holds the values that have been looked up by their keys.
	visited map[*yaml.Node]bool
	// The bytes that anchors and variables have yielded so far.
	anchors, variables int
}

// extent is the place of a file in the source.
type extent struct {
	name     string
	from, to int
}

func newSource(files []File) (*source, error) {
	s := &source{strings: map[script.Span]bool{}, visited: map[*yaml.Node]bool{}}
	var all strings.Builder
	size := 0
	for i, f := range files {
		size += len(f.Text)
		if size > MaxSize {
			return nil, usererr.New("the manifests exceed the limit of %d MiB", MaxSize>>20).At(f.Name).Remedy(keepOneFleet)
		}
		text, marked := bytes.CutPrefix(f.Text, []byte(byteOrderMark))
		if i == 0 {
			s.marked = marked
			s.crlf = 2*bytes.Count(f.Text, []byte("\r\n")) > bytes.Count(f.Text, []byte("\n"))
		} else if strings.HasSuffix(all.String(), "\n") {
			all.WriteString("---\n")
		} else {
			all.WriteString("\n---\n")
		}
		from := all.Len()
		all.Write(textfile.YAML(textfile.Clean(text)))
		s.files = append(s.files, extent{f.Name, from, all.Len()})
	}
	s.text = all.String()
	return s, nil
}

// locate returns the file and the line of an offset.
func (s *source) locate(offset int) (file string, line int) {
	f := s.files[0]
	for _, next := range s.files {
		if next.from <= offset {
			f = next
		}
	}
	return f.name, 1 + strings.Count(s.text[f.from:max(f.from, min(offset, f.to))], "\n")
}

// where returns "FILE:LINE".
func (s *source) where(offset int) string {
	file, line := s.locate(offset)
	return file + ":" + strconv.Itoa(line)
}

// errorAt puts the file and line of an offset before an error.
func (s *source) errorAt(offset int, err error) error {
	return usererr.Of(err).At(s.where(offset))
}

// document is a parsed part of the source.
type document struct {
	*source
	from, to int
	// The parser counts lines and characters. lines holds the character that begins each line, and
	// characters the offset of each, unless all have one byte.
	lines, characters []int32
}

var (
	documentStart = regexp.MustCompile(`(?m)^---(\s|$)`)
	lineInError   = regexp.MustCompile(`^yaml: line (\d+):`)
	// serverMention matches text that probably starts a server or a router.
	serverMention = regexp.MustCompile(`vllm[\s"',-]+serve|vllm\.entrypoints|sglang[\s"',-]+serve|sglang\.launch|dynamo\.(vllm|sglang|frontend)|launch_router|` +
		`image:.*(vllm|sglang)|--tensor.parallel.size|--routing-logic`)
	templateAction = regexp.MustCompile(`\{\{|\{%`)
)

// roots parses each document of a file alone. It skips a broken one unless that mentions a server.
func (s *source) roots(f extent) (roots []node, err error) {
	starts := []int{f.from}
	for _, m := range documentStart.FindAllStringIndex(s.text[f.from:f.to], -1) {
		starts = append(starts, f.from+m[0])
	}
	var skipped error
	for i, from := range starts {
		d := &document{source: s, from: from, to: f.to}
		if i+1 < len(starts) {
			d.to = starts[i+1]
		}
		if !strings.Contains(s.text[d.from:d.to], ":") { // it holds no mapping
			continue
		}
		root, broken := d.parse()
		if s.anchors > maxExpansion {
			return nil, s.errorAt(d.from, errLargeAnchors)
		}
		switch {
		case broken != nil && serverMention.MatchString(s.text[d.from:d.to]):
			return nil, broken
		case broken != nil && skipped == nil:
			skipped = broken
		case broken == nil && root.isMapping():
			roots = append(roots, root)
		}
	}
	if roots == nil {
		return nil, skipped
	}
	return roots, nil
}

func (d *document) parse() (node, error) {
	text := d.text[d.from:d.to]
	action := templateAction.FindStringIndex(text)
	d.index(text)
	var top yaml.Node
	if err := yaml.Unmarshal([]byte(text), &top); err != nil { // its message may quote the file
		if action != nil {
			return node{}, d.errorAt(d.from+action[0], errTemplate)
		}
		line := 1
		if m := lineInError.FindStringSubmatch(err.Error()); m != nil {
			line, _ = strconv.Atoi(m[1])
		}
		return node{}, d.errorAt(d.offset(line, 1), errYAMLSyntax)
	}
	if len(top.Content) == 0 {
		return node{}, nil
	}
	m := measure{sizes: map[*yaml.Node]int{}}
	d.anchors += m.size(top.Content[0])
	if m.nestedKey != nil && action != nil { // {{X}} reads as a mapping whose key is a mapping
		return node{}, d.errorAt(d.offset(m.nestedKey.Line, 1), errTemplate)
	}
	return d.node(top.Content[0]), nil
}

// index finds the lines of the document as YAML 1.1 counts them.
func (d *document) index(text string) {
	d.lines = []int32{0}
	wide := utf8.RuneCountInString(text) != len(text)
	var count int32
	for offset, r := range text {
		count++
		if wide {
			d.characters = append(d.characters, int32(offset))
		}
		if strings.ContainsRune("\n\r\u0085\u2028\u2029", r) {
			d.lines = append(d.lines, count)
		}
	}
}

// offset returns the place in the source of a line and a column of the document.
func (d *document) offset(line, column int) int {
	i := int(d.lines[min(max(line, 1), len(d.lines))-1]) + column - 1
	switch {
	case d.characters == nil:
		return min(d.from+i, d.to)
	case i < len(d.characters):
		return d.from + int(d.characters[i])
	}
	return d.to
}

// measure sizes a tree with its aliases expanded.
type measure struct {
	sizes     map[*yaml.Node]int // expanded sizes of the anchors
	nestedKey *yaml.Node
}

func (m *measure) size(n *yaml.Node) int {
	if n.Kind == yaml.AliasNode {
		if size, done := m.sizes[n.Alias]; done {
			return size
		}
		return maxExpansion + 1 // it is inside its own anchor
	}
	size := len(n.Value) + 2
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.MappingNode && m.nestedKey == nil {
			m.nestedKey = child
		}
		size = min(size+m.size(child), maxExpansion+1)
	}
	if n.Anchor != "" {
		m.sizes[n] = size
	}
	return size
}

// lineOf returns the bounds of the line that holds an offset, without its line feed.
func (s *source) lineOf(offset int) (from, to int) {
	from = strings.LastIndexByte(s.text[:offset], '\n') + 1
	if n := strings.IndexByte(s.text[offset:], '\n'); n >= 0 {
		return from, offset + n
	}
	return from, len(s.text)
}

// lines names the lines of some offsets, such as "lines 23, 25". With several files it names those too.
func (s *source) lines(offsets ...int) string {
	var names []string
	for _, offset := range slices.Sorted(slices.Values(offsets)) {
		if _, line := s.locate(offset); len(s.files) == 1 {
			names = append(names, strconv.Itoa(line))
		} else {
			names = append(names, s.where(offset))
		}
	}
	names = slices.Compact(names)
	switch {
	case len(s.files) > 1:
		return strings.Join(names, ", ")
	case len(names) == 1:
		return "line " + names[0]
	}
	return "lines " + strings.Join(names, ", ")
}
