package servercmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// maxText limits a command line in bytes, and with it the depth of the shell parser's recursion.
const maxText = 1 << 16

var (
	// continuation matches a line's final backslash, with the spaces that pasting leaves after it.
	continuation = regexp.MustCompile(`\\[ \t]*\n`)
	// typeset undoes what word processors and other systems do to a command.
	typeset = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ", "\ufeff", "", "“", `"`, "”", `"`, "‘", "'", "’", "'", "–", "--", "—", "--")
	fence   = regexp.MustCompile("(?m)^[ \t]*```\\w*[ \t]*$")

	escaped       = regexp.MustCompile(`\\(.)`)
	escapedQuoted = regexp.MustCompile("\\\\([$`\"\\\\])")
)

// simpleCommands returns the words of each simple command in a shell text, after its assignments.
// A JSON list, as in a Dockerfile or a pod's command, is one command.
func simpleCommands(text string) (commands [][]string, err error) {
	if len(text) > maxText {
		return nil, fmt.Errorf("%d bytes: want at most %d", len(text), maxText)
	}
	text = fence.ReplaceAllString(continuation.ReplaceAllString(typeset.Replace(text), "\\\n"), "")
	var list []string
	if json.Unmarshal([]byte(text), &list) == nil {
		return [][]string{list}, nil
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil {
		return nil, fmt.Errorf("not a shell command: %w", err)
	}
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.DeclClause:
			commands = append(commands, assignments(n.Args))
		case *syntax.CallExpr:
			words := assignments(n.Assigns)
			for _, w := range n.Args {
				words = appendWord(words, w)
			}
			if last := len(commands) - 1; last >= 0 && len(words) > 0 && isFlag(words[0]) { // the backslash is missing
				commands[last] = append(commands[last], words...)
			} else {
				commands = append(commands, words)
			}
		default:
			return true
		}
		return false
	})
	return commands, nil
}

// assignments returns "NAME=" for each assignment.
func assignments(list []*syntax.Assign) (words []string) {
	for _, a := range list {
		if a.Name != nil {
			words = append(words, a.Name.Value+"=")
		}
	}
	return words
}

// appendWord appends a word without its quotes. Where continued lines were joined into one, a
// backslash escapes the space before the next word; that space is dropped.
func appendWord(words []string, w *syntax.Word) []string {
	text := unquote(w.Parts, escaped)
	if first, ok := w.Parts[0].(*syntax.Lit); ok && strings.HasPrefix(first.Value, `\ `) {
		text = strings.TrimSpace(text)
		if text == "" {
			return words
		}
	}
	return append(words, text)
}

// expansion stands for a variable or a substitution, whose value is not known.
const expansion = "$…"

func unquote(parts []syntax.WordPart, escape *regexp.Regexp) string {
	var b strings.Builder
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			b.WriteString(escape.ReplaceAllString(p.Value, "$1"))
		case *syntax.SglQuoted:
			b.WriteString(p.Value)
		case *syntax.DblQuoted:
			b.WriteString(unquote(p.Parts, escapedQuoted))
		default:
			b.WriteString(expansion)
		}
	}
	return b.String()
}

// start returns the server that a command starts and the index of its first argument, or nil.
// Whatever comes before, such as python, nohup or docker run, is skipped.
func start(words []string) (*server, int) {
	for i, word := range words {
		for _, s := range servers {
			switch {
			case path.Base(word) == s.name && i+1 < len(words) && words[i+1] == "serve":
				return s, i + 2
			case slices.Contains(s.modules, strings.TrimPrefix(word, "-m")):
				return s, i + 1
			}
		}
	}
	if i := slices.IndexFunc(words, vllmImage.MatchString); i >= 0 {
		return vllm, i + 1
	}
	return nil, 0
}

// vllmImage matches the container image whose entry point is vllm serve.
var vllmImage = regexp.MustCompile(`(^|/)vllm/vllm-openai([:@]|$)`)

// launch finds the one server that a text starts. It returns its arguments, and the words before them.
func launch(text string) (s *server, before, args []string, err error) {
	commands, err := simpleCommands(text)
	if err != nil {
		return nil, nil, nil, err
	}
	for _, words := range commands {
		switch next, first := start(words); {
		case next != nil && s != nil:
			return nil, nil, nil, errors.New("it starts two servers: want one; give prefill and decode pools or buckets in a configuration")
		case next != nil:
			s, before, args = next, append(before, words[:first]...), words[first:]
		case s == nil:
			before = append(before, words...)
		}
	}
	if s == nil {
		return nil, nil, nil, errors.New("it starts no known server: want vllm serve, python -m vllm.entrypoints.openai.api_server, " +
			"sglang serve or python -m sglang.launch_server, in quotes with its arguments")
	}
	return s, before, args, nil
}
