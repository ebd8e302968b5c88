package keys

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Problem is one error in a configuration.
type Problem struct {
	At   string // file:line:column or an argument; "" for a default
	Key  string // full path of the key, if any
	Text string // what was found and what was expected
	More string // optional lines of help, such as the valid keys

	cause error
	// message is the whole message, including its place. Without one, At, Key and Text are joined.
	message *usererr.Error
}

// Unwrap returns the cause of the setting's error, or nil.
func (p *Problem) Unwrap() error { return p.cause }

// Message returns the problem as a statement and its remedies, or nil if it has only a text.
func (p *Problem) Message() *usererr.Error { return p.message }

func (p *Problem) Error() string {
	if p.message != nil {
		return p.message.Error()
	}

	at, key := p.At, bracketed(p.Key)
	if tunable.StandsFor(at, p.Key) {
		key = ""
	}
	return human.Join(": ", at, key, p.Text) + wrap(p.More)
}

// bracketed converts a.0.b to a[0].b.
func bracketed(path string) string {
	parts := strings.Split(path, ".")
	shown := parts[0]
	for _, part := range parts[1:] {
		if part != "" && strings.Trim(part, "0123456789") == "" {
			shown += "[" + part + "]"
		} else {
			shown += "." + part
		}
	}
	return shown
}

// Layout of wrapped help text.
const (
	lineWidth = 100
	indent    = "\n      "
)

// wrap breaks text into indented lines.
func wrap(text string) string {
	var b strings.Builder
	width := lineWidth
	for _, word := range strings.Fields(text) {
		if width+1+len(word) > lineWidth {
			b.WriteString(indent)
			width = len(indent) - 1
		} else {
			b.WriteByte(' ')
			width++
		}
		b.WriteString(word)
		width += len(word)
	}
	return b.String()
}

// maxProblems limits the problems shown in one message.
const maxProblems = 20

// Problems lists the errors in a configuration.
type Problems []*Problem

// Unwrap returns the problems, so that [errors.As] finds their causes.
func (ps Problems) Unwrap() (all []error) {
	for _, p := range ps {
		all = append(all, p)
	}
	return all
}

func (ps Problems) Error() string {
	if len(ps) == 1 {
		return ps[0].Error()
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d problems in the configuration:", len(ps))
	for i, p := range ps {
		if i == maxProblems {
			fmt.Fprintf(&b, "\n  and %d more", len(ps)-i)
			break
		}
		b.WriteString("\n  " + p.Error())
	}
	return b.String()
}
