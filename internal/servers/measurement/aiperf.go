package measurement

import (
	"cmp"
	"math"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// aiperfData is the data set of a run of AIPerf (aiperf/config/dataset in 0.13). Version 0.5 has it under input, with
// other names. Both leave out what the user did not set.
type aiperfData struct {
	gjson.Result
	isLegacy, isSynthetic bool
}

// aiperfTraces matches the formats and public data sets that can hold conversations or the hashes of shared blocks.
var aiperfTraces = lazyregexp.New(`trace|weka|multi_turn|dag_jsonl|exgentic|mt_bench|random_pool`)

func (r *benchmarkResult) readAIPerfPrompts(summary, config gjson.Result) {
	data := aiperfData{Result: config.Get("datasets.0")}
	data.isSynthetic = data.Get("type").Str == "synthetic"
	if input := config.Get("input"); input.Exists() {
		data = aiperfData{
			Result:      input,
			isLegacy:    true,
			isSynthetic: config.Get("loadgen").Exists() && len(enabledOptions(input, "file", "public_dataset")) == 0,
		}
	}

	r.images = data.images()
	r.images.inDataSet = r.images.inDataSet || positiveNumber(summary, "num_images.avg") > 0
	r.images.onlyText = data.isSynthetic && !r.images.inDataSet
	r.images.excludedFromInput = !config.Get("endpoint.use_server_token_count").Bool()

	r.reuse = data.prefixReuse(r.inputLen.mean)
	r.reuse.cachedFraction = cmp.Or(positiveNumber(summary, "overall_usage_prompt_cache_read_pct.avg")/100,
		positiveNumber(summary, "usage_prompt_cache_read_tokens.avg")/
			cmp.Or(positiveNumber(summary, "usage_prompt_tokens.avg", "input_sequence_length.avg"), math.Inf(1)))

	// A count of cached tokens replaces the assumed repeats, even if it is 0.
	if summary.Get("usage_prompt_cache_read_tokens").Exists() {
		r.reuse.repeats = promptRepeats{}
	} else if r.reuse.cachedFraction == 0 {
		r.reuse.idealCachedFraction = positiveNumber(summary, "theoretical_prefix_cache_hit.avg") / 100
	}

	// The measured requests go on where the warm-up stopped, and wrap around to its prompts.
	numWarmUp := positiveInt(config,
		`phases.#(kind=="warmup").requests`, `phases.#(name=="warmup").requests`, "loadgen.warmup_request_count")
	numPrompts := r.reuse.repeats.numPrompts
	numWarmed := min(numWarmUp, numPrompts, numWarmUp+r.numCompleted-numPrompts)
	if 10*numWarmed > r.numCompleted && !strings.HasPrefix(data.cacheBust(), "warmup_isolation") {
		r.reuse.unmodelledSharing = append(r.reuse.unmodelledSharing, "a warm-up on the same prompts")
	}

	r.usesRandomTokens = data.Get("prompts.corpus").Str == "random"
	r.unmodelledSettings = enabledOptions(data.Result,
		"audio.batch_size", "video.batch_size", "audio_batch_size", "video_batch_size")
	if data.isLegacy {
		r.unmodelledSettings = enabledOptions(data.Result, "audio.length.mean", "video.width")
	}
	if positiveInt(data.Result, "prompts.batch_size", "prompt.batch_size", "prompt_batch_size") > 1 {
		r.unmodelledSettings = append(r.unmodelledSettings, "a batch_size of prompts")
	}
}

// mean returns the mean of a setting that is a number or a simple distribution, or else 0.
func (d aiperfData) mean(path string) int {
	return positiveInt(d.Result, path, path+".mean", path+".value")
}

func (d aiperfData) cacheBust() string {
	return cmp.Or(d.Get("prompts.cache_bust.target").Str, d.Get("cache_bust.target").Str)
}

// images reads AIPerf's ImageConfig.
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

// prefixReuse reads the shared prefixes and the repeats of the prompts. meanInput is their measured mean length.
func (d aiperfData) prefixReuse(meanInput float64) (reuse prefixReuse) {
	const currentPath, legacyPath = "prefix_prompts.", "prompt.prefix_prompt."
	reuse.repeats = promptRepeats{
		numPrompts: positiveInt(d.Result, "entries", "conversation.num_dataset_entries"),
		sampling:   d.Get("sampling").Str,
	}
	if d.isSynthetic {
		reuse.repeats.numPrompts = cmp.Or(reuse.repeats.numPrompts, 100)
	}
	if d.isSynthetic && d.isLegacy {
		reuse.repeats.sampling = cmp.Or(d.Get("dataset_sampling_strategy").Str, "shuffle")
	}
	if max(d.mean("turns"), d.mean("conversation.turn")) > 1 {
		reuse.sharingDataSet = multiTurnDataSet
	}

	// The length of a verbatim system prompt is not stated.
	// It is what the measured input has beyond the configured lengths.
	systemTokens := positiveInt(d.Result, currentPath+"shared_system_length", legacyPath+"shared_system_prompt_length")
	verbatim := enabledOptions(d.Result, "system_prompt", "system_prompt_file")
	if userTokens := d.mean("prompts.isl"); len(verbatim) > 0 && userTokens > 0 &&
		reuse.sharingDataSet == "" && !d.images().inDataSet {
		systemTokens = max(0, int(min(meanInput, MaxCallTokens))-userTokens-d.mean(currentPath+"user_context_length"))
	} else {
		reuse.unmodelledSharing = append(reuse.unmodelledSharing, verbatim...)
	}

	reuse.prefixTokens = systemTokens
	reuse.numPrefixes = positiveInt(d.Result, currentPath+"pool_size", legacyPath+"pool_size")
	if reuse.numPrefixes > 0 {
		reuse.prefixTokens = positiveInt(d.Result, currentPath+"length", legacyPath+"length")
	}

	// A cache-busting marker ends the prefix that conversations share (_apply_cache_bust). A marker at the end of the
	// first turn changes no hit.
	switch bust := d.cacheBust(); {
	case bust == "system_prefix":
		reuse = prefixReuse{sharingDataSet: reuse.sharingDataSet, bustsCache: true}
	case bust == "first_turn_prefix", bust == "system_suffix" && systemTokens+len(verbatim) > 0:
		reuse = prefixReuse{
			sharingDataSet:    reuse.sharingDataSet,
			bustsCache:        true,
			prefixTokens:      systemTokens,
			unmodelledSharing: reuse.unmodelledSharing,
		}
	}

	if name := cmp.Or(d.Get("format").Str, d.Get("dataset").Str, d.Get("custom_dataset_type").Str); aiperfTraces.MatchString(name) {
		reuse.unmodelledSharing = append(reuse.unmodelledSharing, "the data set "+name)
	}
	if source := d.Get("images.source").Str; source != "" && source != "noise" {
		reuse.unmodelledSharing = append(reuse.unmodelledSharing, "images.source")
	}
	return reuse
}

// aiperfSummary returns the summary that AIPerf wrote beside its file of requests, with the entry of the data set
// that each request sent. Without a summary, it returns only what the requests say.
func aiperfSummary(requestsPath string) benchmarkResult {
	records, _ := textfile.ReadFile(requestsPath) // it has just been read as a trace
	records = laxjson.Standard(records)
	r := benchmarkResult{drafts: draftsOfAIPerfRecords(records)}
	text, _ := textfile.ReadFile(strings.TrimSuffix(requestsPath, ".jsonl") + aiperfSummarySuffix) // it may be missing
	if results := readResults(text); results != nil {
		r = results[0]
	}

	// Number the data set's entries in the order of their first use. numberByEntry counts from 1, so that 0 means
	// unseen. A request that reports its cached tokens, or has a cache-busting marker, is not listed.
	numberByEntry := map[string]int{}
	r.reuse.repeats.promptByRequestID = map[string]int{}
	gjson.ForEachLine(string(records), func(line gjson.Result) bool {
		r.images.inDataSet = r.images.inDataSet || positiveNumber(line, "metrics.num_images.value") > 0
		entry := line.Get("metadata.conversation_id").Str
		if entry != "" && !r.reuse.bustsCache && !line.Get("metrics.usage_prompt_cache_read_tokens").Exists() {
			numberByEntry[entry] = cmp.Or(numberByEntry[entry], len(numberByEntry)+1)
			r.reuse.repeats.promptByRequestID[line.Get("metadata.x_request_id").Str] = numberByEntry[entry] - 1
		}
		return true
	})
	return r
}
