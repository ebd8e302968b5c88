package sheet

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/usage"
	"github.com/reprise-sim/reprise/trace"
)

// meaning is what an optional column says about its row.
type meaning int

const (
	session meaning = iota
	model
	cacheRead
	cacheWrite
	reasoning
	total
	requestID
	responseCache // the gateway answered from its own cache
	warmUp
	requestCount // the row sums this many requests
	meanings     // number of meanings
)

// meaningNames lists the known column names of each meaning, best first. They come from model APIs,
// OpenTelemetry's GenAI conventions, LiteLLM's spend tables, OpenAI's usage export and AIPerf.
var meaningNames = [meanings][]string{
	session: keys(`session_id conversation_id chat_id session`),
	model:   keys(`model model_name model_id model_version`),
	cacheRead: keys(`cached_tokens cache_read_input_tokens cache_read_tokens cached_input_tokens cached_prompt_tokens cached_content_token_count
		cache_hit_tokens tokens_cached native_tokens_cached cache_read_input_token_count`),
	cacheWrite:    keys(`cache_creation_input_tokens cache_write_input_tokens cache_creation_tokens cache_write_tokens cache_write_input_token_count`),
	reasoning:     keys(`reasoning_tokens thoughts_token_count thinking_tokens reasoning_output_tokens native_tokens_reasoning`),
	total:         keys(`total_tokens total_token_count`),
	requestID:     keys(`request_id x_request_id response_id id`),
	responseCache: keys(`cache_hit cache_status`),
	warmUp:        keys(`benchmark_phase phase is_warmup warmup`),
	requestCount:  keys(`num_model_requests api_requests request_count total_requests requests`),
}

// What may precede such a name, as in usage.prompt_tokens_details.cached_tokens. Only a part of a
// count may follow the name of that count.
const exporters = `span|attributes|request|response|message|body|genai|llm|litellm|usage|metadata|metrics|num|n`

var (
	meaningNamespace = regexp.MustCompile(`^(` + exporters + `)*$`)
	partNamespace    = regexp.MustCompile(`^(` + exporters + `|(prompt|input|completion|output)(tokens?details)?)*$`)
)

// meaningOf returns the meaning of a column's key, and the rank of its name or else -1.
func meaningOf(key string) (meaning, int) {
	for m, all := range meaningNames {
		prefix := meaningNamespace
		if meaning(m) >= cacheRead && meaning(m) <= reasoning {
			prefix = partNamespace
		}
		for rank, name := range all {
			before, found := strings.CutSuffix(key, name)
			if found && prefix.MatchString(before) {
				return meaning(m), rank
			}
		}
	}
	return 0, -1
}

// count is a column of tokens beside those of input and output.
type count struct {
	column int
	field  usage.Field
}

// findMeanings finds the optional columns that the options let the reader use.
func (c *columns) findMeanings(o *Options) {
	ranks := make([]int, len(c.Keys))
	for i, key := range c.Keys {
		m, rank := meaningOf(key)
		if rank >= 0 && c.uses(m, o) {
			c.means[m], ranks[i] = append(c.means[m], i), rank
		}
	}
	for m := range meanings {
		slices.SortStableFunc(c.means[m], func(a, b int) int { return ranks[a] - ranks[b] })
	}
	for _, m := range []meaning{cacheRead, cacheWrite, reasoning, total} {
		for _, i := range c.means[m] {
			c.counts = append(c.counts, count{i, usageField(m, c.Keys[i])})
		}
	}
	c.inputField = inputField(c.Keys[c.at(input)])
}

func (c *columns) uses(m meaning, o *Options) bool {
	shares := o.Sharing != SharingNone && (!o.Plain || o.Sharing != "")
	switch m {
	case model:
		return true
	case session:
		return shares
	case cacheRead:
		return shares || !o.Plain
	case requestID: // joined runs repeat their ids, and without times a repeated id may be a repeated prompt
		return !o.Plain && c.id < 0 && c.has(arrival)
	}
	return !o.Plain
}

// inputField returns the provider's field that a column of input tokens is named after.
func inputField(key string) usage.Field {
	switch {
	case strings.Contains(key, "genai"): // OpenTelemetry's count includes cached tokens
	case strings.HasSuffix(key, "prompttokens"):
		return usage.Named("prompt_tokens")
	case strings.HasSuffix(key, "inputtokens"), strings.HasSuffix(key, "inputtokencount"):
		return usage.Named("input_tokens")
	}
	return usage.Named("promptTokenCount") // a plain count of the whole prompt
}

// usageField is [inputField] for the other counts. Unless a name is that of a provider that counts
// apart, it follows OpenAI's rules.
func usageField(m meaning, key string) usage.Field {
	apart := strings.Contains(key, "cachereadinput") || strings.Contains(key, "cachecreationinput") || strings.Contains(key, "cachewriteinput")
	switch {
	case m == cacheRead && apart:
		return usage.Named("cache_read_input_tokens")
	case m == cacheRead:
		return usage.Named("prompt_tokens_details.cached_tokens")
	case m == cacheWrite && apart:
		return usage.Named("cache_creation_input_tokens")
	case m == cacheWrite:
		return usage.Named("prompt_tokens_details.cache_write_tokens")
	case m == reasoning && strings.Contains(key, "thoughts"):
		return usage.Named("thoughtsTokenCount")
	case m == reasoning:
		return usage.Named("completion_tokens_details.reasoning_tokens")
	}
	return usage.Named("total_tokens")
}

var outputField = usage.Named("completion_tokens")

func (c *columns) says(m meaning) bool     { return len(c.means[m]) > 0 }
func (c *columns) nameOf(m meaning) string { return textfile.Printable(c.Names[c.means[m][0]]) }

// text returns the first cell of a meaning that is not empty.
func (c *columns) text(m meaning, cells []string) string {
	for _, i := range c.means[m] {
		if !slices.Contains(missing, cells[i]) {
			return cells[i]
		}
	}
	return ""
}

// applyUsage reads a row's cached and reasoning tokens, and adds them where the provider counts them
// apart.
func (r *reader) applyUsage(f *file, w *row) error {
	var report usage.Report
	report.Set(f.inputField, w.input)
	report.Set(outputField, w.output)
	for _, c := range f.counts {
		text := r.cells[c.column]
		if text == "-1" || slices.Contains(missing, text) {
			continue
		}
		n, err := r.tokens(f, c.column, w.at)
		if err != nil {
			return err
		}
		report.Set(c.field, n)
	}
	t := report.Tokens()
	if w.cached = t.Cached; !r.format.options.Plain {
		w.moreInput, w.moreOutput, w.corrected = t.Prompt > w.input, t.Output > w.output, t.Corrected
		w.fromTotal = w.moreOutput && !f.says(reasoning)
		w.input, w.output = t.Prompt, t.Output
	}
	return nil
}

// isRequest leaves out or refuses a row that is not one request to the chosen model.
func (r *reader) isRequest(f *file, w *row) error {
	if text := f.text(requestCount, r.cells); text != "" {
		n, ok := f.Whole(text, f.means[requestCount][0])
		if ok && n > 1 {
			return w.at.Fault(f.nameOf(requestCount), text, "1: a row that sums requests has lost their times and lengths (--rows plain takes it as one request)")
		}
	}
	if f.says(warmUp) {
		text := f.text(warmUp, r.cells)
		if table.Key(text) == "warmup" || isTrue(text) && strings.HasSuffix(f.Keys[f.means[warmUp][0]], "warmup") {
			return trace.LeaveOut(trace.WarmUp)
		}
	}
	// With a part of the prompt cached, the hit is one of the server's prefix cache.
	if isTrue(f.text(responseCache, r.cells)) && (w.cached <= 0 || strings.Contains(f.text(requestID, r.cells), "_cache_hit")) {
		return trace.LeaveOut(trace.ResponseCache)
	}
	return r.format.isChosen(w.model)
}

func isTrue(cell string) bool {
	return cell != "" && slices.Contains([]string{"true", "t", "yes", "1", "hit"}, strings.ToLower(table.Truth(cell)))
}

// Columns that would change a result if the reader understood them.
var (
	likeCached  = regexp.MustCompile(`^hashids.|(cached|cachehit|cacheread|prefix)(input|prompt)?(tok|toks|tokens?|len|length|blocks)(count)?$|^cached$`)
	likeSession = regexp.MustCompile(`(session|conversation|conv|dialog|dialogue)(id|key|uuid|name)$`)
)

// noteIgnored lists the columns that were not read.
func (c *columns) noteIgnored(report *trace.Report, o *Options) {
	read := slices.Concat(slices.Concat(c.means[:]...), []int{c.day, c.id, c.class}, c.measuring.read())
	for r := range roles {
		read = append(read, c.fits[r]...) // another note names the choice
	}
	var ignored, hints []string
	for i, key := range c.Keys {
		if slices.Contains(read, i) || key == "" {
			continue
		}
		ignored = append(ignored, c.Names[i])
		if likeCached.MatchString(key) && !c.says(cacheRead) || likeSession.MatchString(key) && !c.says(session) {
			hints = append(hints, c.Names[i])
		}
	}
	if ignored != nil {
		addNote(report, &report.Minor, "ignored columns: "+brief(ignored, ", "))
	}
	if hints != nil && o.Sharing == "" && !o.Plain {
		addNote(report, nil, fmt.Sprintf("%s may say what prompts share, but only columns named like cached_tokens and session_id are used", brief(hints, ", ")))
	}
}

// addNote adds a note to the report once, and also to one of its lists of lesser notes unless that is nil.
func addNote(report *trace.Report, lesser *[]string, note string) {
	if slices.Contains(report.Notes, note) {
		return
	}
	report.Notes = append(report.Notes, note)
	if lesser != nil {
		*lesser = append(*lesser, note)
	}
}

// tokens reads a cell of tokens.
func (r *reader) tokens(f *file, column int, at trace.Place) (int32, error) {
	text := r.cells[column]
	n, ok := f.Whole(text, column)
	if ok && n >= 0 && n <= math.MaxInt32 {
		return int32(n), nil
	}
	want := "a whole number of tokens, from 0 to 2147483647"
	if mark := strings.LastIndexAny(text, ".,"); mark > 0 && mark == len(text)-4 {
		want += ", without a thousands separator"
	}
	return 0, at.Fault(textfile.Printable(f.Names[column]), quote(text), want)
}
