package sheet

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
)

// columnMeaning is what an optional column says about its row.
type columnMeaning int

const (
	colSession columnMeaning = iota
	colModel
	colCacheRead
	colCacheWrite
	colReasoning
	colTotal
	colRequestID
	colResponseCache // the gateway answered from its own cache
	colWarmUp
	colRequestCount // the row sums this many requests
	colParentID
	colTraceID
	colPriority
	colImageCount
	colImageTokens
	colAdapter   // found by [readerkit.AdapterRank]
	colEndpoint  // the method, the path or the type of a call
	colSpanKind  // the kind of a span; found only through an exporterSpec
	colModelRuns // the entries of Anthropic's usage.iterations
	colBlockIDs  // read only if the user names it
	colBlockSize
	numMeanings
)

// meaningNames lists the known column names of each meaning, best first. They come from model APIs,
// OpenTelemetry's GenAI conventions, LiteLLM's spend tables, OpenAI's usage export and AIPerf.
var meaningNames = [numMeanings][]string{
	colSession: columnKeys(`session_id conversation_id chat_id session`),
	colModel:   columnKeys(`model model_name model_id model_version model_permaslug provided_model_name`),
	colCacheRead: columnKeys(`cached_tokens cache_read_input_tokens cache_read_tokens cached_input_tokens cached_prompt_tokens cached_content_token_count
		cache_hit_tokens tokens_cached native_tokens_cached cache_read_input_token_count prompt_cache_read_tokens`),
	colCacheWrite: columnKeys(`cache_creation_input_tokens cache_write_input_tokens cache_creation_tokens cache_write_tokens cache_write_input_token_count
		prompt_cache_write_tokens`),
	colReasoning:     columnKeys(`reasoning_tokens thoughts_token_count thinking_tokens reasoning_output_tokens native_tokens_reasoning tokens_reasoning`),
	colTotal:         columnKeys(`total_tokens total_token_count`),
	colRequestID:     columnKeys(`request_id x_request_id response_id id`),
	colResponseCache: columnKeys(`cache_hit cache_status`),
	colWarmUp:        columnKeys(`benchmark_phase phase is_warmup warmup`),
	colRequestCount:  columnKeys(`num_model_requests api_requests request_count total_requests requests`),
	colParentID:      columnKeys(`parent_run_id parent_span_id parent_observation_id parent_id`),
	colTraceID:       columnKeys(`trace_id`),
	colPriority:      columnKeys(`priority`),
	colImageCount:    columnKeys(`images image_count number_of_images`),
	colImageTokens:   columnKeys(`image_tokens multimodal_tokens_image vision_tokens image_token_count`),
	colEndpoint: columnKeys(
		`method http_method path http_path url_path uri url route endpoint call_type operation operation_name`),
	colModelRuns: columnKeys(`usage_iterations usage_object_iterations`),
	colBlockSize: columnKeys(`block_size`),
}

// exporterPrefixes may precede a known column name, as in usage.total_tokens. The name of a count may precede only a
// part of that count, as in usage.prompt_tokens_details.cached_tokens, so such names are added in partNamespace.
const exporterPrefixes = `span|attributes|request|response|message|body|genai|llm|litellm|usage|metadata|metrics|num|n`

var (
	meaningNamespace = lazyregexp.New(`^(` + exporterPrefixes + `)*$`)
	partNamespace    = lazyregexp.New(`^(` + exporterPrefixes +
		`|usageobject|additionalusagevalues|usagedetails|(prompt|input|completion|output)(tokens?details)?)*$`)
)

// meaningOf returns the meaning of a column's key, and the rank of its name or else -1.
func meaningOf(key string) (columnMeaning, int) {
	for m, names := range meaningNames {
		prefix := meaningNamespace
		if columnMeaning(m) >= colCacheRead && columnMeaning(m) <= colReasoning {
			prefix = partNamespace
		} else if columnMeaning(m) == colImageCount || columnMeaning(m) == colImageTokens {
			prefix = imageNamespace
		}

		for rank, name := range names {
			before, found := strings.CutSuffix(key, name)
			if found && prefix.MatchString(before) {
				return columnMeaning(m), rank
			}
		}
	}
	return 0, -1
}

// candidates returns the columns of a meaning, best first.
func (c *columnSet) candidates(wanted columnMeaning) []int {
	settingKey := meaningSettingKeys[wanted]
	if wanted == colSpanKind {
		return c.exporterColumns("kind")
	}
	if wanted == colAdapter && !c.isUserNamed(settingKey) {
		return c.rankedColumns(func(i int) int { return readerkit.AdapterRank(c.Names[i]) })
	}

	columns := c.rankedColumns(func(i int) int {
		meaning, rank := meaningOf(c.Keys[i])
		mayBeInPath := wanted == colSession || wanted == colModel || wanted == colWarmUp
		if meaning != wanted || (c.origins[i] == inPath && !mayBeInPath) {
			return -1
		}
		return rank
	})

	// The row's own columns win, because a logged body only repeats them.
	if len(columns) > 0 && c.origins[columns[0]] < inCell {
		columns = slices.DeleteFunc(columns, func(i int) bool { return c.origins[i] >= inCell })
	}

	if fromExporter := c.exporterColumns(settingKey); fromExporter != nil {
		columns = fromExporter
	}
	return c.applyUserChoice(settingKey, columns)
}

// findMeanings finds the optional columns that the options let the reader use.
func (c *columnSet) findMeanings() {
	for m := range numMeanings {
		c.byMeaning[m] = nil
		if c.usesMeaning(m, c.options) {
			c.byMeaning[m] = c.candidates(m)
		}
	}

	c.spanIDColumn = -1
	if c.hasMeaning(colParentID) || c.hasMeaning(colSpanKind) {
		c.spanIDColumn = c.findSpanIDColumn()
	}
	c.findUsageColumns()
	c.findCallTypeColumns()
}

func (c *columnSet) usesMeaning(m columnMeaning, o *Options) bool {
	usesSharing := o.Sharing != SharingNone && (!o.Plain || o.Sharing != "")
	switch m {
	case colModel, colAdapter, colSpanKind:
		return true
	case colSession:
		return usesSharing && !c.hasSingleSession
	case colBlockIDs, colBlockSize:
		return o.readsBlockIDs()
	case colEndpoint:
		return !o.Plain && !o.timesOnly
	case colPriority:
		return !o.Plain && !c.hasNonIntegerPriority
	case colCacheRead:
		return usesSharing || !o.Plain
	case colRequestID: // joined runs repeat their ids, and without times a repeated id may be a repeated prompt
		return !o.Plain && c.resultIDColumn < 0 && c.hasRole(roleArrival)
	}
	return !o.Plain
}

func (c *columnSet) hasMeaning(m columnMeaning) bool { return len(c.byMeaning[m]) > 0 }
func (c *columnSet) meaningColumnName(m columnMeaning) string {
	return human.Printable(c.Names[c.byMeaning[m][0]])
}

// cellFor returns the first cell of a meaning that is not empty.
func (c *columnSet) cellFor(m columnMeaning, cells []string) string {
	for _, i := range c.byMeaning[m] {
		if !isMissing(cells[i]) {
			return cells[i]
		}
	}
	return ""
}

// checkIsRequest leaves out or rejects a row that is not one request to the chosen model.
func (r *rowReader) checkIsRequest(file *fileLayout, row *logRow) error {
	if text := file.cellFor(colRequestCount, r.cells); text != "" {
		n, ok := file.Whole(text, file.byMeaning[colRequestCount][0])
		if ok && n > 1 {
			message := usererr.New("%s is %d, so the row sums up requests whose own times and lengths are lost",
				usererr.This, n).
				Remedy("Export a row for each request.")
			if file.hasLoadColumn() {
				message = message.Advise("trace.column", "If it only counts the requests of a test, add --column requests=none.")
			} else {
				message = message.Advise("trace.rows", "Or add --rows plain to take each row as one request.")
			}
			return row.place.Fault(file.meaningColumnName(colRequestCount), text, "1").Worded(message)
		}
	}

	if file.hasMeaning(colWarmUp) {
		text := file.cellFor(colWarmUp, r.cells)
		isFlag := strings.HasSuffix(file.Keys[file.byMeaning[colWarmUp][0]], "warmup") ||
			file.isUserNamed(meaningSettingKeys[colWarmUp])
		if table.Key(text) == "warmup" || (isTrue(text) && isFlag) {
			return trace.LeaveOut(trace.WarmUp)
		}
	}

	if file.hasMeaning(colResponseCache) && file.isResponseHit(row, r.cells) {
		return trace.LeaveOut(trace.ResponseCache)
	}
	return r.format.filterByModel(row)
}

// readPriority reads a row's priority. A column of words such as "high" is left unread, unless the user named it.
func (r *rowReader) readPriority(file *fileLayout, row *logRow) error {
	text := file.cellFor(colPriority, r.cells)
	if text == "" {
		return nil
	}

	n, ok := file.Whole(text, file.byMeaning[colPriority][0])
	switch {
	case ok && n == int64(int32(n)):
		row.priority = int32(n)
		row.hasPriority = true
	case file.isUserNamed(meaningSettingKeys[colPriority]):
		return row.place.Fault(file.meaningColumnName(colPriority), quoteCell(text),
			"a whole number (the smaller, the more urgent)")
	default:
		r.stats.hasNonIntegerPriority = true
	}
	return nil
}

// The states of the response caches of Kong, Portkey and nginx, such as "Bypass" and "SEMANTIC HIT".
var (
	hitPattern  = lazyregexp.New(`(?i)(^|[^a-z]|cache)hit|^(cached|stale|updating|revalidated)$`)
	missPattern = lazyregexp.New(
		`(?i)miss|bypass|refresh|disabled|expired|partial|^(no|un)|^(false|f|n|off|[\d.]*)$`)
)

// noteUnknownCacheStatus remembers the first response cache status that means neither hit nor miss, for a later note.
func (r *rowReader) noteUnknownCacheStatus(file *fileLayout) {
	text := file.cellFor(colResponseCache, r.cells)
	if text == "" || file.exporter != genericExporter || file.options.Logged || r.stats.unknownCacheStatus != "" {
		return
	}
	if !isTrue(text) && !missPattern.MatchString(table.NormalizeBool(text)) && !hitPattern.MatchString(text) {
		r.stats.unknownCacheStatus = quoteCell(text)
	}
}

// isResponseHit reports whether a gateway answered a row from its own cache.
func (f *fileLayout) isResponseHit(row *logRow, cells []string) bool {
	text := f.cellFor(colResponseCache, cells)
	isHit := isTrue(text) || (!f.options.Logged && hitPattern.MatchString(text) && !missPattern.MatchString(text))
	switch {
	case f.isUserNamed(meaningSettingKeys[colResponseCache]):
		return isHit
	case slices.Contains(f.exporter.columns["cache_hit"], f.Keys[f.byMeaning[colResponseCache][0]]):
		return f.exporter.isHit(text)
	}

	// With a part of the prompt cached, the hit is one of the server's prefix cache.
	return isHit && (row.cachedTokens <= 0 || strings.Contains(f.cellFor(colRequestID, cells), "_cache_hit"))
}

func isTrue(cell string) bool {
	return cell != "" &&
		slices.Contains([]string{"true", "t", "yes", "1", "hit"}, strings.ToLower(table.NormalizeBool(cell)))
}

// addNote adds a note to the report once. Unless noteList is nil,
// it also adds the note to that list, such as report.Minor.
func addNote(report *trace.Report, noteList *[]string, note string) {
	if slices.Contains(report.Notes, note) {
		return
	}
	report.Notes = append(report.Notes, note)
	if noteList != nil {
		*noteList = append(*noteList, note)
	}
}
