package transform

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Redaction says what [Redact] does to the ids of a trace.
type Redaction struct {
	// Salt is the secret on which all new ids depend. Without one, the ids stay, and so do the expert ids.
	Salt string
}

// Redacted is the result of [Redact].
type Redacted struct {
	tasks.Derived
	DropsExperts    bool
	HasDecodableIDs bool // a tokenizer can turn some of its token ids into text
}

// Redact returns a trace without messages, tool arguments, tool results and the text in sampling settings.
//
// With a salt, nothing is left from which the text could be decoded. Each token id becomes a hash of its prefix (see
// [redactionKey]), and block ids are replaced one to one. Expert ids and the ids in sampling settings are dropped.
func Redact(t trace.Trace, r Redaction) (*Redacted, error) {
	if t.Header().TextOnly {
		return nil, usererr.New("the trace has text but no tokens, so nothing would be left to replay").
			Remedy(tokenizerRemedy)
	}

	hasIDs, err := hasTokenIDs(t)
	if err != nil {
		return nil, err
	}
	redactor, err := newRedactor(r, hasIDs)
	if err != nil {
		return nil, err
	}

	redacted := &Redacted{DropsExperts: redactor.replacesIDs}
	redacted.Head = redactor.redactHeader(t.Header())
	redacted.HasDecodableIDs = hasIDs && !redacted.Head.HasOnlyHashedIDs()
	redacted.Counts = *t.Report()
	redacted.Open = func() (trace.Source, error) {
		source, err := t.Tasks()
		if err != nil {
			return nil, err
		}
		return tasks.Map(trace.Redact(source), func(task *trace.Task) bool {
			redactor.redactTask(task)
			return true
		}), nil
	}
	return redacted, nil
}

var errHasTokenIDs = errors.New("a call has token ids")

// hasTokenIDs reports whether any prompt or output of a trace has token ids. The header's depth does not tell: it
// ignores outputs, and is that of blocks if some prompts have block ids.
func hasTokenIDs(t trace.Trace) (bool, error) {
	err := trace.Each(t, func(task *trace.Task) error {
		if len(vocabulary(task)) > 0 {
			return errHasTokenIDs
		}
		return nil
	})
	if errors.Is(err, errHasTokenIDs) {
		return true, nil
	}
	return false, err
}

// redactor redacts what [trace.Redact] leaves of a trace.
type redactor struct {
	replacesIDs bool
	blockScope  uint64        // from which new block ids are derived
	key         *redactionKey // nil unless there are token ids to replace

	// cacheSaltAlias returns the JSON string that replaces a call's cache salt.
	cacheSaltAlias func(cacheSalt string) string
}

func newRedactor(r Redaction, hasTokenIDs bool) (result *redactor, err error) {
	result = &redactor{
		replacesIDs:    r.Salt != "",
		blockScope:     token.Identity(r.Salt),
		cacheSaltAlias: new(tasks.SaltAliases).JSON,
	}
	if !result.replacesIDs || !hasTokenIDs {
		return result, nil
	}

	result.key, err = newRedactionKey(r.Salt)
	if err != nil {
		return nil, err
	}

	// Numbers would join the first tenants of all files that have this salt.
	result.cacheSaltAlias = func(cacheSalt string) string {
		return `"redacted-` + result.key.digest("cache salt", cacheSalt) + `"`
	}
	return result, nil
}

func (r *redactor) redactHeader(h trace.Header) trace.Header {
	if r.key == nil {
		return h
	}

	// Ids that are hashed a second time equal no others, so their digest depends on the first salt too.
	h.SaltDigest = r.key.digest("salt", h.SaltDigest)

	// The digest of the source covers its text, and would confirm a guess of it.
	if h.Source.Digest != "" {
		h.Source.Digest = "hmac-sha256:" + r.key.digest("source", h.Source.Digest)
	}
	return h
}

func (r *redactor) redactTask(task *trace.Task) {
	for i := range task.Nodes {
		details := task.Nodes[i].Details
		if details == nil {
			continue
		}

		details.Sampling = numericSettings(details.Sampling, !r.replacesIDs, r.cacheSaltAlias)
		if r.replacesIDs {
			details.Experts = nil // they depend on the tokens, and so can give them away
		}
	}

	if r.replacesIDs {
		r.replaceIDs(task)
	}
}

func (r *redactor) replaceIDs(task *trace.Task) {
	var prompts []hashedPrompt
	if r.key != nil {
		prompts = r.key.hashPrompts(task)
	}

	newBlockID := func(_ int, id uint64) uint64 { return tasks.BlockID(r.blockScope, id) }
	rewriteTask(task, sameName, nil, func(node, position int, leaf token.Leaf) token.Leaf {
		leaf.BlockIDs = mapIDs(leaf.BlockIDs, newBlockID)
		if len(leaf.Tokens) > 0 {
			leaf.Tokens = r.key.hashedIDs(prompts[node].hashOfFirst(position), leaf.Tokens)
		}
		return leaf
	})
}

var onlyIDs = lazyregexp.New(`^(\[[\d\s,]*\]|\{(\s*"\d+"\s*:[-\d.\s]+,?)*\})$`)

// numericSettings keeps the numbers and booleans of a sampling object, and with keepIDs also its lists and
// maps of token ids. A cache salt is replaced by its alias.
func numericSettings(sampling json.RawMessage, keepIDs bool, cacheSaltAlias func(string) string) json.RawMessage {
	var fields []string
	for key, v := range gjson.ParseBytes(sampling).ForEach {
		if key.Str == tasks.SaltField && v.Str != "" {
			fields = append(fields, key.Raw+":"+cacheSaltAlias(v.Str))
		} else if key.Type == gjson.String &&
			(v.Type == gjson.Number || v.IsBool() || (keepIDs && onlyIDs.MatchString(v.Raw))) {
			fields = append(fields, key.Raw+":"+v.Raw)
		}
	}

	if fields == nil {
		return nil
	}
	return json.RawMessage("{" + strings.Join(fields, ",") + "}")
}
