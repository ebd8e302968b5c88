package keys

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// Locate turns a setting error into a problem located where the value was set. A section that was
// not set as a whole is located at its first key.
func (r *Reading) Locate(e *setting.Error) *Problem {
	origin, isSet := r.Written(e.Field)
	if !isSet {
		origin, _ = r.Origin(e.Field)
	}

	message := e.Message().Named(r.nameOf)
	return &Problem{
		At:      origin.At,
		Key:     e.Field,
		Text:    message.Error(),
		cause:   e.Cause,
		message: message.At(r.nameOf(e.Field).Place),
	}
}

// askedByFlag are the keys that one flag can make necessary, and another flag sets.
var askedByFlag = []string{"trace.input", "trace.output", "trace.image_size", "trace.tokenizer", "arrival.rate"}

// nameOf returns the name under which the user gave a key, or can give it.
func (r *Reading) nameOf(key string) usererr.Name {
	name := usererr.Name{Text: bracketed(key), Setter: "--set " + key + "="}
	origin, isSet := r.Written(key)

	switch {
	case !isSet && slices.Contains(askedByFlag, key):
		name.Text = tunable.FlagNamedAfter(key)
		name.Setter = name.Text + " "
	case tunable.StandsFor(origin.At, key) && strings.HasPrefix(origin.At, "--"):
		name.Text = origin.At
		name.Setter = name.Text + " "
	case origin.Kind != Argument:
		name.Place = origin.At
	}
	return name
}
