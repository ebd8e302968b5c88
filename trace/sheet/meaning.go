package sheet

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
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
	parentID
	traceID
	priority
	imageCount
	imageTokens
	endpoint // the method, the path or the type of a call
	kind     // the kind of a span; only an exporter's description names it
	runs     // the entries of Anthropic's usage.iterations
	meanings // number of meanings
)

// meaningNames lists the known column names of each meaning, best first. They come from model APIs,
// OpenTelemetry's GenAI conventions, LiteLLM's spend tables, OpenAI's usage export and AIPerf.
var meaningNames = [meanings][]string{
	session: keys(`session_id conversation_id chat_id session`),
	model:   keys(`model model_name model_id model_version model_permaslug provided_model_name`),
	cacheRead: keys(`cached_tokens cache_read_input_tokens cache_read_tokens cached_input_tokens cached_prompt_tokens cached_content_token_count
		cache_hit_tokens tokens_cached native_tokens_cached cache_read_input_token_count prompt_cache_read_tokens`),
	cacheWrite: keys(`cache_creation_input_tokens cache_write_input_tokens cache_creation_tokens cache_write_tokens cache_write_input_token_count
		prompt_cache_write_tokens`),
	reasoning:     keys(`reasoning_tokens thoughts_token_count thinking_tokens reasoning_output_tokens native_tokens_reasoning tokens_reasoning`),
	total:         keys(`total_tokens total_token_count`),
	requestID:     keys(`request_id x_request_id response_id id`),
	responseCache: keys(`cache_hit cache_status`),
	warmUp:        keys(`benchmark_phase phase is_warmup warmup`),
	requestCount:  keys(`num_model_requests api_requests request_count total_requests requests`),
	parentID:      keys(`parent_run_id parent_span_id parent_observation_id parent_id`),
	traceID:       keys(`trace_id`),
	priority:      keys(`priority`),
	imageCount:    keys(`images image_count number_of_images`),
	imageTokens:   keys(`image_tokens multimodal_tokens_image vision_tokens image_token_count`),
	endpoint:      keys(`method http_method path http_path url_path uri url route endpoint call_type operation operation_name`),
	runs:          keys(`usage_iterations usage_object_iterations`),
}

// What may precede such a name, as in usage.prompt_tokens_details.cached_tokens. Only a part of a
// count may follow the name of that count.
const exporters = `span|attributes|request|response|message|body|genai|llm|litellm|usage|metadata|metrics|num|n`

var (
	meaningNamespace = regexp.MustCompile(`^(` + exporters + `)*$`)
	partNamespace    = regexp.MustCompile(`^(` + exporters + `|usageobject|additionalusagevalues|usagedetails|(prompt|input|completion|output)(tokens?details)?)*$`)
)

// meaningOf returns the meaning of a column's key, and the rank of its name or else -1.
func meaningOf(key string) (meaning, int) {
	for m, all := range meaningNames {
		prefix := meaningNamespace
		if meaning(m) >= cacheRead && meaning(m) <= reasoning {
			prefix = partNamespace
		} else if meaning(m) == imageCount || meaning(m) == imageTokens {
			prefix = imageNamespace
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

// candidates returns the columns of a meaning, best first.
func (c *columns) candidates(m meaning) []int {
	word := meaningWords[m]
	if m == kind {
		return c.exported("kind")
	}
	found := c.ranked(func(i int) int {
		its, rank := meaningOf(c.Keys[i])
		folderMaySay := m == session || m == model || m == warmUp
		if its != m || c.origins[i] == inPath && !folderMaySay {
			return -1
		}
		return rank
	})
	if len(found) > 0 && c.origins[found[0]] < inCell { // what a row says itself, a logged body only repeats
		found = slices.DeleteFunc(found, func(i int) bool { return c.origins[i] >= inCell })
	}
	if own := c.exported(word); own != nil {
		found = own
	}
	return c.choose(word, found)
}

// findMeanings finds the optional columns that the options let the reader use.
func (c *columns) findMeanings() {
	for m := range meanings {
		c.means[m] = nil
		if c.uses(m, c.options) {
			c.means[m] = c.candidates(m)
		}
	}
	c.ownID = -1
	if c.says(parentID) || c.says(kind) {
		c.ownID = c.findOwnID()
	}
	c.findCounts()
}

func (c *columns) uses(m meaning, o *Options) bool {
	shares := o.Sharing != SharingNone && (!o.Plain || o.Sharing != "")
	switch m {
	case model, kind:
		return true
	case session:
		return shares && !c.oneSession
	case endpoint:
		return o.guesses()
	case priority:
		return !o.Plain && !c.wordyPriority
	case cacheRead:
		return shares || !o.Plain
	case requestID: // joined runs repeat their ids, and without times a repeated id may be a repeated prompt
		return !o.Plain && c.id < 0 && c.has(arrival)
	}
	return !o.Plain
}

func (c *columns) says(m meaning) bool     { return len(c.means[m]) > 0 }
func (c *columns) nameOf(m meaning) string { return human.Printable(c.Names[c.means[m][0]]) }

// textOf returns the first cell of a meaning that is not empty.
func (c *columns) textOf(m meaning, cells []string) string {
	for _, i := range c.means[m] {
		if !isMissing(cells[i]) {
			return cells[i]
		}
	}
	return ""
}

// isRequest leaves out or refuses a row that is not one request to the chosen model.
func (r *reader) isRequest(f *fileLayout, w *row) error {
	if text := f.textOf(requestCount, r.cells); text != "" {
		n, ok := f.Whole(text, f.means[requestCount][0])
		if ok && n > 1 {
			message := usererr.New("%s is %d, so the row sums up requests whose own times and lengths are lost", usererr.This, n).
				Remedy("Export a row for each request.").
				Advise("trace.rows", "Or add --rows plain to take each row as one request.")
			return w.at.Fault(f.nameOf(requestCount), text, "1").Worded(message)
		}
	}
	if f.says(warmUp) {
		text := f.textOf(warmUp, r.cells)
		isFlag := strings.HasSuffix(f.Keys[f.means[warmUp][0]], "warmup") || f.isNamed(meaningWords[warmUp])
		if table.Key(text) == "warmup" || isTrue(text) && isFlag {
			return trace.LeaveOut(trace.WarmUp)
		}
	}
	if f.says(responseCache) && f.isResponseHit(w, r.cells) {
		return trace.LeaveOut(trace.ResponseCache)
	}
	return r.format.isChosen(w)
}

// readPriority reads a row's priority. A column of words such as "high" is left unread, unless the user named it.
func (r *reader) readPriority(f *fileLayout, w *row) error {
	text := f.textOf(priority, r.cells)
	if text == "" {
		return nil
	}
	n, ok := f.Whole(text, f.means[priority][0])
	switch {
	case ok && n == int64(int32(n)):
		w.priority = int32(n)
		w.hasPriority = true
	case f.isNamed(meaningWords[priority]):
		return w.at.Fault(f.nameOf(priority), quote(text), "a whole number (the smaller, the more urgent)")
	default:
		r.census.wordyPriority = true
	}
	return nil
}

// The states of the response caches of Kong, Portkey and nginx, such as "Bypass" and "SEMANTIC HIT".
var (
	hitWord  = regexp.MustCompile(`(?i)(^|[^a-z]|cache)hit|^(cached|stale|updating|revalidated)$`)
	missWord = regexp.MustCompile(`(?i)miss|bypass|refresh|disabled|expired|partial|^(no|un)|^(false|f|n|off|[\d.]*)$`)
)

// watchCacheStatus notes a state of the response cache that the reader does not know.
func (r *reader) watchCacheStatus(f *fileLayout) {
	text := f.textOf(responseCache, r.cells)
	if text == "" || f.exporter != general || f.options.Logged || r.census.oddCacheStatus != "" {
		return
	}
	if !isTrue(text) && !missWord.MatchString(table.Truth(text)) && !hitWord.MatchString(text) {
		r.census.oddCacheStatus = quote(text)
	}
}

// isResponseHit reports whether a gateway answered a row from its own cache.
func (f *fileLayout) isResponseHit(w *row, cells []string) bool {
	text := f.textOf(responseCache, cells)
	isHit := isTrue(text) || !f.options.Logged && hitWord.MatchString(text) && !missWord.MatchString(text)
	switch {
	case f.isNamed(meaningWords[responseCache]):
		return isHit
	case slices.Contains(f.exporter.columns["cache_hit"], f.Keys[f.means[responseCache][0]]):
		return f.exporter.isHit(text)
	}
	// With a part of the prompt cached, the hit is one of the server's prefix cache.
	return isHit && (w.cached <= 0 || strings.Contains(f.textOf(requestID, cells), "_cache_hit"))
}

func isTrue(cell string) bool {
	return cell != "" && slices.Contains([]string{"true", "t", "yes", "1", "hit"}, strings.ToLower(table.Truth(cell)))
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
