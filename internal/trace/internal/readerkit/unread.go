package readerkit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// FieldKind is what a field seems to hold, by its name.
type FieldKind uint8

const (
	LikeNothing FieldKind = iota
	LikeTokens
	LikeCached
	LikeReasoning
	LikeModel
	LikeSession
	LikeParts
	LikeBlockIDs

	// The kinds from here on mean that a row is not one plain text request.
	LikeRepeats
	LikeSampling
	LikeChoices
	LikeMedia
	LikeAdapter
	LikeSalt
)

func (k FieldKind) String() string {
	return [...]string{"", "a count of tokens", "a count of cached tokens",
		"a count of reasoning tokens", "a model", "a session", "the ids of a part of the prompt",
		"the block ids of the prompt",
		"a number of requests", "a sampling rate", "a number of outputs",
		"images or other media", "an adapter", "a cache salt"}[k]
}

// SplitWords splits a name such as usage.cachedTokens into its words, in lower case.
func SplitWords(name string) []string {
	var spaced strings.Builder
	var prev rune
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(prev) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(r))
		prev = r
	}
	return strings.FieldsFunc(spaced.String(), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// These match the words of a name, joined by spaces.
var (
	likeTokens = lazyregexp.New(
		`(tokens?|toks?)(count)?\b|\b(prompt|input|output|completion|context) ?(len|length)$|\busage( details)? \w+$`)
	likeCached    = lazyregexp.New(`(cached|cache ?hit|cache ?read|prefix) ?(input |prompt )?(toks?|tokens?|len|length|blocks)( ?count)?$|^cached$`)
	likeReasoning = lazyregexp.New(`reasoning|thinking|thought`)
	likeModel     = lazyregexp.New(`(model|\bllm|\bdeployment) ?(name|id|slug|permaslug|alias|version|used|key)?$`)
	likeSession   = lazyregexp.New(`(session|conversation|\bconv|dialog|dialogue|thread|\bchat) ?(id|key|uuid|hash)$|(session|conversation)( ?name)?$|^(thread|dialog|dialogue)$`)
	// Mooncake's own name, hash_ids, is left to the formats that define it.
	likeBlockIDs = lazyregexp.New(`(\b(block|total|prefix|prompt|input|kv|chunk) ?(hashes|hash ?ids)|\bblock ?ids|^hashes)$`)
	// A token field that is a limit, a rate, a price, a time or an id does not count the tokens of a call.
	notTokenCount = lazyregexp.New(
		`\b(max|maximum|min|limit|budget|remaining|quota|requested|per|rate|ratio|avg|mean|median|throughput|` +
			`cost|costs|price|usd|ms|us|ns|s|sec|secs|seconds|time|timestamp|at|latency|duration|first|inter|id|ids|type|index|requests|percent)\b|^max`)
	// These counts are parts of another count, which already includes them.
	countBreakdown = lazyregexp.New(
		`(tokens? details?|cache creation) .*\b(text|audio|image|video|prediction|ephemeral)\b`)
)

// GuessFieldKind returns what a field seems to hold. A nested field has its whole path as its name.
func GuessFieldKind(name string) FieldKind {
	words := strings.Join(SplitWords(name), " ")
	switch work := guessWorkKind(name); {
	case work != LikeNothing:
		return work
	case strings.HasPrefix(words, "hash ids "): // as in RAGPulse
		return LikeParts
	case likeBlockIDs.MatchString(words) && !strings.Contains(words, "output"):
		return LikeBlockIDs
	case likeSession.MatchString(words):
		return LikeSession
	case likeModel.MatchString(words):
		return LikeModel
	case likeCached.MatchString(words):
		return LikeCached
	case !likeTokens.MatchString(words) || notTokenCount.MatchString(words) || countBreakdown.MatchString(words):
		return LikeNothing
	case strings.Contains(words, "cache"):
		return LikeCached
	case likeReasoning.MatchString(words):
		return LikeReasoning
	}
	return LikeTokens
}

// Fits reports whether a value, without JSON's quotes, fits the kind that its field's name suggests.
func (k FieldKind) Fits(value string) bool {
	const maxNameLen = 200
	if k.ChangesWork() {
		return k.valueChangesWork(value)
	}

	switch k {
	case LikeNothing:
		return false
	case LikeModel, LikeSession:
		return value != "" &&
			len(value) <= maxNameLen &&
			value[0] != '{' &&
			value[0] != '[' &&
			!slices.Contains(nonNameValues, value)
	case LikeParts:
		return value != "" && value != "[]"
	case LikeBlockIDs:
		return strings.ContainsAny(value, "[,;| ") && value != "[]"
	}

	n, err := strconv.ParseUint(strings.TrimSuffix(value, ".0"), 10, 31)
	return err == nil && (n > 0 || k == LikeCached)
}

var nonNameValues = strings.Fields(`null NULL None NaN nan NA N/A n/a \N - true false True False`)

// maxModels limits the distinct names of models that are counted.
const maxModels = 100

// ModelCounts counts rows by the name of their model.
type ModelCounts map[string]int

// Add counts a row.
func (m ModelCounts) Add(name string) {
	if name != "" && (len(m) < maxModels || m[name] > 0) {
		m[name]++
	}
}

// String lists the models, the most frequent first.
func (m ModelCounts) String() string {
	names := slices.SortedFunc(maps.Keys(m), func(a, b string) int {
		return cmp.Or(m[b]-m[a], strings.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%s)", name, human.Count(float64(m[name])))
	}
	return JoinTruncated(names, ", ")
}

// Only returns the name of the only model, or "".
func (m ModelCounts) Only() string {
	if len(m) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(m))[0]
}

// Note returns the warning about several models. pickModel tells the user how to read the rows of one.
func (m ModelCounts) Note(pickModel string) trace.Note {
	return trace.Note{Text: SeveralModels + m.String() + "; " + pickModel, Code: tasks.SeveralModels}
}

// SeveralModels starts the note on a trace that mixes models.
const SeveralModels = "the rows of several models are taken as one workload: "

// JoinTruncated joins names for a message, and cuts the result if it is long.
func JoinTruncated(names []string, separator string) string {
	const maxRunes = 300
	text := strings.ToValidUTF8(strings.Join(names, separator), "\uFFFD")
	return human.Printable(human.Truncate(text, maxRunes))
}

// UnreadFields collects the fields that a format with fixed names skips, although they look as if they
// would change a result. The zero value is ready.
type UnreadFields struct {
	// Known matches the fields that the format defines and that a replay does not need. It may be nil.
	Known *lazyregexp.Regexp
	// Sampled is true if only some rows are seen, so that row counts must not be reported.
	Sampled bool
	// HasReadAdapters is true if the calls have their adapters, so that fields like an adapter need no warning.
	HasReadAdapters bool

	fields map[string]*unreadField
}

type unreadField struct {
	kind            FieldKind
	hasFittingValue bool
	rowsByModel     map[string]*int // keyed by the raw value; used if the field looks like a model
	numObjects      int             // values that were objects; -1 if the field is ignored
}

// Limits of the search for unread fields.
const (
	maxUnreadFields = 1000
	maxUnreadDepth  = 4
)

// InSample reports whether row n, counted from 0, is searched for unread fields.
// Searching every row would cost too much.
func InSample(n int) bool { return n < 256 || n%61 == 0 }

// See notes a skipped field. value is JSON, or the text of a table's cell.
func (u *UnreadFields) See(name string, value []byte) {
	field := u.fields[name]
	if field == nil {
		if len(u.fields) == maxUnreadFields {
			return
		}
		field = u.add(strings.Clone(name)) // so that the caller's name need not be on the heap
	}

	switch {
	case field.numObjects < 0 || len(value) == 0:
	case value[0] == '{':
		// The fields of an object are noted under their dotted paths.
		field.numObjects++
		if InSample(field.numObjects-1) && strings.Count(name, ".") < maxUnreadDepth {
			u.Sampled = u.Sampled || field.numObjects > 256
			for key, inner := range laxjson.Parse(value).ForEach {
				u.See(name+"."+key.Str, []byte(laxjson.Original(inner.Raw)))
			}
		}
	case field.kind == LikeNothing || field.hasFittingValue:
	case field.kind == LikeModel:
		field.countModel(value)
	default:
		field.hasFittingValue = field.kind.Fits(strings.Trim(string(value), `"`))
	}
}

// countModel counts a row. A value that was seen before costs one lookup and no memory.
func (f *unreadField) countModel(value []byte) {
	if n := f.rowsByModel[string(value)]; n != nil {
		*n++
	} else if len(f.rowsByModel) < maxModels && f.kind.Fits(strings.Trim(string(value), `"`)) {
		f.rowsByModel[string(value)] = new(1)
	}
}

func (f *unreadField) models() ModelCounts {
	m := ModelCounts{}
	for value, n := range f.rowsByModel {
		m[strings.Trim(value, `"`)] += *n
	}
	return m
}

// plainTotal matches the sum of prompt and output.
var plainTotal = lazyregexp.New(`(?i)total[_ ]?tok(s|ens)$`)

func (u *UnreadFields) add(name string) *unreadField {
	f := &unreadField{kind: GuessFieldKind(name), rowsByModel: map[string]*int{}}
	if (u.Known != nil && u.Known.MatchString(strings.ToLower(name))) || plainTotal.MatchString(name) {
		f = &unreadField{numObjects: -1}
	}

	if u.fields == nil {
		u.fields = map[string]*unreadField{}
	}
	u.fields[name] = f
	return f
}

// Notes returns the warnings about the skipped fields. A model field that has the same value throughout raises none.
// format is the format's name, and pickModel tells the user how to read the rows of one model.
func (u *UnreadFields) Notes(format, pickModel string) (notes []trace.Note) {
	var unreadWarnings, workWarnings []string
	hasSamplingRate := false
	for _, name := range slices.Sorted(maps.Keys(u.fields)) {
		f := u.fields[name]

		// Only the first field with several models gets a note. Its row counts are left out if the rows were sampled.
		switch models := f.models(); {
		case f.kind == LikeAdapter && u.HasReadAdapters:
		case f.hasFittingValue && f.kind.ChangesWork():
			workWarnings = append(workWarnings, fmt.Sprintf("%s looks like %v", name, f.kind))
			hasSamplingRate = hasSamplingRate || f.kind == LikeSampling
		case f.hasFittingValue && f.kind == LikeBlockIDs && format == "mooncake":
			unreadWarnings = append(unreadWarnings, fmt.Sprintf("%s looks like %v (rename it to hash_ids)", name, f.kind))
		case f.hasFittingValue:
			unreadWarnings = append(unreadWarnings, fmt.Sprintf("%s looks like %v", name, f.kind))
		case len(models) > 1 && notes == nil && u.Sampled:
			notes = []trace.Note{{
				Text: SeveralModels + JoinTruncated(slices.Sorted(maps.Keys(models)), ", ") + "; " + pickModel,
			}}
		case len(models) > 1 && notes == nil:
			notes = []trace.Note{models.Note(pickModel)}
		}
	}

	if unreadWarnings != nil {
		text := fmt.Sprintf("the format %s does not read some fields: %s", format, JoinTruncated(unreadWarnings, ", "))
		notes = append(notes, trace.Note{Text: text})
	}
	if workWarnings != nil {
		notes = append(notes, WorkNote(workWarnings, hasSamplingRate))
	}
	return notes
}

// ModelField returns the top-level field that names the most models, with those models.
func (u *UnreadFields) ModelField() (field string, models ModelCounts) {
	for _, name := range u.Names() {
		if named := u.fields[name].models(); len(named) > len(models) {
			field, models = name, named
		}
	}
	return field, models
}

// Names lists the skipped top-level fields.
func (u *UnreadFields) Names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u.fields)), func(name string) bool {
		parent, _, nested := strings.Cut(name, ".")
		isRead := u.HasReadAdapters && u.fields[name].kind == LikeAdapter
		return isRead || (nested && u.fields[parent] != nil)
	})
}

// NoteNotRead adds the columns of a log that were not read to its report, once all are known.
func NoteNotRead(r *trace.Report, names []string) {
	for _, name := range names {
		r.NotRead = append(r.NotRead, human.Printable(name))
	}
	if r.NotRead != nil {
		note := "not read: " + JoinTruncated(names, ", ")
		r.AddNote(trace.Note{Text: note, Minor: true})
	}
}

// How to read the rows of one model, in a request log and in other formats.
const (
	PickModel    = "--only-model picks one"
	SplitByModel = "give each model a trace of its own"
)
