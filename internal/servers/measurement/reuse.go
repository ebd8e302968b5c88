package measurement

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// reuse is what a result says of the prompt tokens that its server did not have to compute. Zero values
// are unknown: servers report no cached tokens unless they are asked to.
type reuse struct {
	cached float64 // share of all prompt tokens
	// Each prompt starts with a prefix of prefixTokens tokens, and there are this many different prefixes.
	prefixes, prefixTokens int
	inTurn                 bool // the prompts take the prefixes in turn, and not at random
	repeats                repeats
	unique                 bool // a marker makes each prompt differ from its repeats
	// unknown names the settings by which prompts may share more.
	unknown []string
	// dataSet names prompts that share prefixes in another way, such as the turns of conversations.
	dataSet string
}

// sharingDataSets are those of vLLM's and SGLang's benchmarks whose prompts share prefixes.
var sharingDataSets = []string{"generated-shared-prefix", "prefix_repetition", "mooncake", "agentic-trace"}

const conversations = "conversations of several turns"

// reuseOfServingBenchmark reads SGLang's --cache-report and the arguments of its data set. A result of vLLM
// has the arguments only from --metadata or from vllm bench sweep, which keeps the user's spelling: a ? in a path
// matches both separators.
func reuseOfServingBenchmark(v gjson.Result) reuse {
	if v.Get("server_info.disable_radix_cache").Bool() {
		return reuse{}
	}
	r := reuse{
		cached:       number(v, "cache_report.total_cached_tokens", "total_cached_tokens") / cmp.Or(number(v, "cache_report.total_prompt_tokens", "total_input_tokens"), math.Inf(1)),
		prefixTokens: count(v, "random?prefix?len", "sonnet?prefix?len"),
	}
	if tokens := count(v, "prefix?repetition?prefix?len"); tokens > 0 {
		r.prefixTokens = tokens
		r.prefixes = cmp.Or(count(v, "prefix?repetition?num?prefixes"), 10)
	}
	if tokens := count(v, "gsp_system_prompt_len"); tokens > 0 {
		r.prefixTokens = tokens
		r.prefixes = cmp.Or(count(v, "gsp_num_groups"), 64)
		if v.Get("gsp_range_ratio").Exists() {
			r.prefixTokens = int(float64(tokens) * (1 + min(1, number(v, "gsp_range_ratio"))) / 2)
		}
		r.unknown = append(r.unknown, optionsOn(v, "gsp_ordered", "gsp_zipf_alpha")...)
	}
	switch name := dataSetOf(v); {
	case count(v, "gsp_num_turns") > 1:
		r.dataSet = conversations
	case r.prefixTokens == 0 && slices.Contains(sharingDataSets, name):
		r.dataSet = "the data set " + name
	case name == "timed_trace", name == "sonnet" && r.prefixTokens == 0:
		r.unknown = append(r.unknown, "the data set "+name)
	case name == "image" && v.Get("image_content").Str == "blank":
		r.unknown = append(r.unknown, "blank images")
	}
	return r
}

// guideLLMSetting matches a setting of synthetic data, which older versions keep as the text that was typed.
var guideLLMSetting = regexp.MustCompile(`\b(prefix_tokens|prefix_count|turns)[\\"']*\s*[:=]\s*(\d{1,8})`)

// reuseOfGuideLLM reads the cached tokens of a benchmark's requests, and SyntheticTextDataArgs of its report.
func reuseOfGuideLLM(benchmark, report gjson.Result) (r reuse) {
	var cached, prompt float64
	for _, request := range benchmark.Get("requests.successful").ForEach {
		cached += number(request, "cached_tokens", "input_metrics.cached_tokens")
		prompt += number(request, "prompt_tokens")
	}
	r.cached = cached / max(1, prompt)
	data := cmp.Or(report.Get("config.spec.data").Raw, report.Get("args.data").Raw, benchmark.Get("request_loader.data").Raw)
	for _, match := range guideLLMSetting.FindAllStringSubmatch(data, -1) {
		n, _ := strconv.Atoi(match[2])
		switch name := match[1]; {
		case name == "prefix_count":
			r.prefixes += n
		case name == "turns" && n > 1:
			r.dataSet = conversations
		case name == "prefix_tokens" && r.prefixTokens > 0 && n != r.prefixTokens:
			r.dataSet = "prefixes of several lengths"
		case name == "prefix_tokens":
			r.prefixTokens = n
		}
	}
	for _, source := range report.Get("config.spec.data").ForEach {
		kind := source.Get("kind").Str
		switch {
		case slices.Contains([]string{"mooncake", "weka", "otel", "opentelemetry"}, kind):
			r.unknown = append(r.unknown, "the data set "+kind)
		case len(optionsOn(source, "tool_call_turns", "branches")) > 0:
			r.dataSet = cmp.Or(r.dataSet, conversations)
		case count(source, "prefix_buckets.#") > 1:
			r.unknown = append(r.unknown, "bucket_weight")
		case kind != "" && !strings.Contains(kind, "synthetic") && benchmark.Raw != report.Get("benchmarks.0").Raw:
			r.unknown = append(r.unknown, "the prompts of an earlier stage") // each reads its data from the start
		}
	}
	return r
}

// with applies --shared-prefix, which is 0 if the user gave none. It refuses a data set that shares prefixes if
// nothing says how many tokens were cached, because a fit would take the hits for speed.
func (r reuse) with(sharedPrefix int) (reuse, error) {
	switch {
	case sharedPrefix > 0 && r.cached > 0:
		return r, usererr.New("--shared-prefix %d cannot be used with a result that states its cached tokens", sharedPrefix).
			Remedy("Remove --shared-prefix.")
	case sharedPrefix > 0 && r.dataSet != "": // it is the mean of all hits
		return reuse{prefixTokens: sharedPrefix}, nil
	case sharedPrefix > 0:
		return reuse{prefixTokens: sharedPrefix, repeats: r.repeats}, nil
	case r.cached > 0:
		r.repeats = repeats{}
	case r.dataSet != "":
		return r, usererr.New("the benchmark used %s, whose prompts share prefixes, but does not say how many tokens were cached", r.dataSet).
			Remedy("Give a result that counts its cached tokens.").
			Advise("", "Or add --shared-prefix N, with the mean number of cached tokens per request.")
	}
	return r, nil
}

// share gives the calls prompts with which a simulated cache hits as often as the measured one did, and reports
// whether any prompts share tokens. cached has the cached tokens of each call, or only zeros. The first rule that
// applies decides:
//   - If the calls list their cached tokens, each starts with that many tokens of one common prefix.
//   - If the stated prefixes miss the cached share by over 5 points, each starts with that share of one prefix.
//   - Otherwise each session starts with an entry of the data set, which has one of the stated prefixes, and a turn
//     repeats the prompt before it.
func (r reuse) share(calls []*trace.Task, cached []int32) bool {
	const closeEnough = 0.05 // as a share of the prompt tokens
	prefixes := max(1, r.prefixes)
	var prompt float64
	turns := false
	for _, c := range calls {
		prompt += float64(c.Nodes[0].InputTokens)
		turns = turns || c.Nodes[0].Turn > 0
	}
	expected := float64(r.prefixTokens) * float64(max(0, len(calls)-prefixes)) / prompt
	unexplained := r.cached > 0 && math.Abs(r.cached-expected) > closeEnough
	listed := slices.ContainsFunc(cached, func(tokens int32) bool { return tokens > 0 })
	starts, repeated := r.repeats.starts(calls)
	if !listed && r.cached == 0 && r.prefixTokens == 0 && !turns && !repeated {
		return false
	}
	for i, c := range calls {
		n := &c.Nodes[0]
		prefix := uint64(0)
		tokens := 0
		own := n.ID
		first := start{session: own}
		switch {
		case listed:
			tokens = int(cached[i])
		case unexplained:
			tokens = int(min(r.cached, 1) * float64(n.InputTokens))
		default:
			own = cmp.Or(n.Session, n.ID)
			first = starts[own]
			prefix = token.Identity(first.session) % uint64(prefixes)
			if r.inTurn {
				prefix = uint64(first.entry % prefixes)
			}
			tokens = r.prefixTokens
		}
		length := int(n.InputTokens)
		tokens = min(tokens, length)
		n.Input = token.Stream(token.Identity(fmt.Sprint("prefix ", prefix)), tokens)
		n.Input = n.Input.Extend(tokens, token.Stream(token.Identity("prompt "+first.session), length-tokens))
		if first.session != own && length > first.tokens { // a repeated conversation gets other answers
			n.Input = n.Input.Extend(first.tokens, token.Stream(token.Identity("prompt "+own), length-first.tokens))
		}
	}
	return true
}
