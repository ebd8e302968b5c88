package measurement

import (
	"cmp"
	"math"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

// aiperfData is the data set of a run of AIPerf (aiperf/config/dataset in 0.13). Version 0.5 has it under input, with
// other names. Both leave out what the user did not set.
type aiperfData struct {
	gjson.Result
	old, synthetic bool
}

// aiperfTraces matches the formats and public data sets that can hold conversations or the hashes of shared blocks.
var aiperfTraces = regexp.MustCompile(`trace|weka|multi_turn|dag_jsonl|exgentic|mt_bench|random_pool`)

// readAIPerfPrompts reads what a summary and its input_config say of the prompts.
func (r *benchmarkResult) readAIPerfPrompts(v, config gjson.Result) {
	d := aiperfData{Result: config.Get("datasets.0")}
	d.synthetic = d.Get("type").Str == "synthetic"
	if input := config.Get("input"); input.Exists() {
		d = aiperfData{Result: input, old: true, synthetic: config.Get("loadgen").Exists() && len(optionsOn(input, "file", "public_dataset")) == 0}
	}
	r.images = d.images()
	r.images.inDataSet = r.images.inDataSet || number(v, "num_images.avg") > 0
	r.images.onlyText = d.synthetic && !r.images.inDataSet
	r.images.uncounted = !config.Get("endpoint.use_server_token_count").Bool()
	r.reuse = d.reuse(r.input.mean)
	r.reuse.cached = cmp.Or(number(v, "overall_usage_prompt_cache_read_pct.avg")/100,
		number(v, "usage_prompt_cache_read_tokens.avg")/cmp.Or(number(v, "usage_prompt_tokens.avg", "input_sequence_length.avg"), math.Inf(1)))
	if v.Get("usage_prompt_cache_read_tokens").Exists() { // even if it is 0
		r.reuse.repeats = repeats{}
	}
	// The measured requests go on where the warm-up stopped, and wrap around to its prompts.
	warmUp := count(config, `phases.#(kind=="warmup").requests`, `phases.#(name=="warmup").requests`, "loadgen.warmup_request_count")
	entries := r.reuse.repeats.entries
	warm := min(warmUp, entries, warmUp+r.completed-entries)
	if 10*warm > r.completed && !strings.HasPrefix(d.cacheBust(), "warmup_isolation") {
		r.reuse.unknown = append(r.reuse.unknown, "a warm-up on the same prompts")
	}
	r.randomTokens = d.Get("prompts.corpus").Str == "random"
	r.unmodelled = optionsOn(d.Result, "audio.batch_size", "video.batch_size", "audio_batch_size", "video_batch_size")
	if d.old {
		r.unmodelled = optionsOn(d.Result, "audio.length.mean", "video.width")
	}
	if count(d.Result, "prompts.batch_size", "prompt.batch_size", "prompt_batch_size") > 1 {
		r.unmodelled = append(r.unmodelled, "a batch_size of prompts")
	}
}

// mean returns the mean of a setting that is a number or a simple distribution, or else 0.
func (d aiperfData) mean(path string) int { return count(d.Result, path, path+".mean", path+".value") }

func (d aiperfData) cacheBust() string {
	return cmp.Or(d.Get("prompts.cache_bust.target").Str, d.Get("cache_bust.target").Str)
}

// images reads ImageConfig.
func (d aiperfData) images() Images {
	if d.mean("image.width") > 0 {
		return sizedImages(cmp.Or(d.mean("image.batch_size"), 1), d.mean("image.width"), d.mean("image.height"))
	}
	side := func(path string) int {
		if !d.Get(path).Exists() {
			return 512
		}
		return d.mean(path)
	}
	return sizedImages(d.mean("images.batch_size"), side("images.width"), side("images.height"))
}

// reuse reads the prefixes and the repeats of prompts with a mean length.
func (d aiperfData) reuse(input float64) (r reuse) {
	const now, old = "prefix_prompts.", "prompt.prefix_prompt."
	r.repeats = repeats{entries: count(d.Result, "entries", "conversation.num_dataset_entries"), sampling: d.Get("sampling").Str}
	if d.synthetic {
		r.repeats.entries = cmp.Or(r.repeats.entries, 100)
	}
	if d.synthetic && d.old {
		r.repeats.sampling = cmp.Or(d.Get("dataset_sampling_strategy").Str, "shuffle")
	}
	if max(d.mean("turns"), d.mean("conversation.turn")) > 1 {
		r.dataSet = conversations
	}
	system := count(d.Result, now+"shared_system_length", old+"shared_system_prompt_length")
	verbatim := optionsOn(d.Result, "system_prompt", "system_prompt_file")
	if own := d.mean("prompts.isl"); len(verbatim) > 0 && own > 0 && r.dataSet == "" && !d.images().inDataSet {
		system = max(0, int(min(input, longestCall))-own-d.mean(now+"user_context_length")) // it adds to the set length
	} else {
		r.unknown = append(r.unknown, verbatim...)
	}
	r.prefixTokens = system
	r.prefixes = count(d.Result, now+"pool_size", old+"pool_size")
	if r.prefixes > 0 {
		r.prefixTokens = count(d.Result, now+"length", old+"length")
	}
	// A marker ends what conversations share (_apply_cache_bust). One at the end of the first turn changes no hit.
	switch bust := d.cacheBust(); {
	case bust == "system_prefix":
		r = reuse{dataSet: r.dataSet, unique: true}
	case bust == "first_turn_prefix", bust == "system_suffix" && system+len(verbatim) > 0:
		r = reuse{dataSet: r.dataSet, unique: true, prefixTokens: system, unknown: r.unknown}
	}
	if name := cmp.Or(d.Get("format").Str, d.Get("dataset").Str, d.Get("custom_dataset_type").Str); aiperfTraces.MatchString(name) {
		r.unknown = append(r.unknown, "the data set "+name)
	}
	if source := d.Get("images.source").Str; source != "" && source != "noise" {
		r.unknown = append(r.unknown, "images.source")
	}
	return r
}

// aiperfSummary returns the summary that AIPerf wrote beside its file of requests, with the entry of the data set
// that each request sent. Without a summary, it returns only what the requests say.
func aiperfSummary(requests string) benchmarkResult {
	records, _ := textfile.ReadFile(requests) // it has just been read as a trace
	r := benchmarkResult{drafts: draftsOfAIPerfRecords(records)}
	text, _ := textfile.ReadFile(strings.TrimSuffix(requests, ".jsonl") + "_aiperf.json") // it may be missing
	if results := readResults(text); results != nil {
		r = results[0]
	}
	entries := map[string]int{} // from 1
	r.reuse.repeats.listed = map[string]int{}
	gjson.ForEachLine(string(records), func(line gjson.Result) bool {
		r.images.inDataSet = r.images.inDataSet || number(line, "metrics.num_images.value") > 0
		entry := line.Get("metadata.conversation_id").Str
		if entry != "" && !r.reuse.unique && !line.Get("metrics.usage_prompt_cache_read_tokens").Exists() {
			entries[entry] = cmp.Or(entries[entry], len(entries)+1)
			r.reuse.repeats.listed[line.Get("metadata.x_request_id").Str] = entries[entry] - 1
		}
		return true
	})
	return r
}
