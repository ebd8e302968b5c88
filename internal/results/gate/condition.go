package gate

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// figure is a number in summary.json.
type figure struct {
	path  string
	scale scale
	// worse is the direction, '<' or '>', in which the figure gets worse if dropping work can improve
	// it, and otherwise 0.
	worse byte
	// ranked is the path of the same percentile with lost calls counted as infinitely slow.
	ranked string
}

// The figures that bound the share of lost calls.
const (
	attainment = "attainment"
	lost       = "lost"
)

// figures lists the metrics other than latencies.
var figures = map[string]figure{
	"output_throughput":  {path: summarykey.OutputThroughput, scale: plain, worse: '<'},
	"request_throughput": {path: summarykey.RequestThroughput, scale: plain, worse: '<'},
	"goodput":            {path: summarykey.Goodput, scale: plain, worse: '<'},
	"cache_hit_ratio":    {path: summarykey.CacheHitRatio, scale: shares, worse: '<'},
	"preemptions":        {path: summarykey.Preemptions, scale: plain, worse: '>'},
	"gpu_hours":          {path: summarykey.GPUHours, scale: plain, worse: '>'},
	"cost":               {path: summarykey.ScalingUSD, scale: plain, worse: '>'},
	attainment:           {path: summarykey.Attainment, scale: shares},
	lost:                 {path: summarykey.MeasuredLost, scale: plain},
	"rejected":           {path: summarykey.AccountingRejected, scale: plain},
	"failed":             {path: summarykey.AccountingFailed, scale: plain},
	"unfinished":         {path: summarykey.AccountingUnfinished, scale: plain},
	"findings":           {path: summarykey.NumFindings, scale: plain},
}

var latency = regexp.MustCompile(`^(mean|min|max|median|p50|p75|p90|p95|p99)_(ttft|tpot|itl|e2e|makespan)(?:_latency)?(?:_ms)?$`)

// figureNamed finds a figure by its short name or its key in summary.json.
func figureNamed(name string) (figure, bool) {
	if m := latency.FindStringSubmatch(name); m != nil {
		stem := strings.NewReplacer("p50", "median", "e2e", "e2e_latency").Replace(m[1] + "_" + m[2])
		f := figure{path: stem + "_ms", scale: times, worse: '>'}
		if m[2] == "makespan" {
			f.path = "tasks." + f.path
		} else if percentile := m[1][0] == 'p' || m[1] == "median"; percentile && m[2] != "itl" {
			f.ranked = stem + "_with_failures_ms"
		}
		return f, true
	}
	if name == "prefix_cache_reused_ratio" {
		return figure{path: name, scale: shares, worse: '<'}, true
	}
	for short, f := range figures {
		if name == short || name == f.path {
			return f, true
		}
	}
	return figure{}, false
}

// Condition is a comparison that fails a run if it is true.
type Condition struct {
	term
	figure
	limit float64
	code  string // the code of a finding whose presence is the condition
}

var findingCode = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// ParseConditions parses conditions like "p99_ttft>800ms,attainment<99%,overload". A single word that
// is neither a figure nor [SLO] is taken for the code of a finding.
func ParseConditions(list string) ([]Condition, error) {
	var conditions []Condition
	for text := range strings.SplitSeq(list, ",") {
		word := strings.ToLower(strings.TrimSpace(text))
		if word == SLO {
			conditions = append(conditions, Condition{term: term{text: word}})
			continue
		}

		_, isFigure := figureNamed(word)
		if findingCode.MatchString(word) && (!isFigure || word == "rejected") { // rejected is both
			conditions = append(conditions, Condition{term: term{text: word}, code: word})
			continue
		}
		parsed, err := terms(text, "p99_ttft>800ms")
		if err != nil {
			return nil, err
		}
		t := parsed[0]
		f, known := figureNamed(t.name)
		if !known {
			return nil, usererr.Unknown("", "figure", t.name, nil).
				Remedy("For a latency, join mean, max, p50, p75, p90, p95 or p99 to ttft, tpot, itl, e2e or makespan, as in p99_ttft.").
				Remedy("Otherwise use %s.", usererr.Or(slices.Sorted(maps.Keys(figures))))
		}
		if !strings.ContainsAny(t.operator, "<>") {
			return nil, usererr.Invalid(usererr.Words("the operator in %q", t.text), t.operator, ">, >=, < or <=")
		}
		if f.path == figures[lost].path && t.unit == "%" {
			f.scale = shares
		}
		limit, err := t.value(f.scale)
		if err != nil {
			return nil, err
		}
		conditions = append(conditions, Condition{term: t, figure: f, limit: limit})
	}
	return conditions, nil
}

func (c Condition) String() string { return c.text }

// Code returns the code of the finding that the condition asks for, or "" if it asks for none.
func (c Condition) Code() string { return c.code }

// NeedsSLO reports whether the figure exists only in a run with latency targets.
func (c Condition) NeedsSLO() bool {
	return c.IsVerdict() || strings.HasPrefix(c.path, "goodput") || c.path == attainment
}

// Check returns an error for each condition that holds for the text of a summary.json.
//
// Dropping work never passes a condition. A figure without a value fails it, and percentiles count
// lost calls as infinitely slow. Other figures cannot count them, so they fail as soon as a call is
// lost or cut short, unless a condition on lost or attainment says how many may be.
func Check(conditions []Condition, summary []byte) (held []error) {
	r := run{Result: gjson.ParseBytes(summary)}
	r.calls = r.Get(summarykey.MeasuredCalls).Num
	r.lost = r.Get(summarykey.MeasuredLost).Num
	r.clipped = r.Get(summarykey.MeasuredClipped).Num
	r.tolerant = slices.ContainsFunc(conditions, func(c Condition) bool {
		boundsLost := c.path == figures[lost].path && c.operator[0] == '>'
		boundsAttainment := c.path == attainment && c.operator[0] == '<'
		return boundsLost || boundsAttainment
	})
	for _, c := range conditions {
		if why := c.check(&r); why != "" {
			held = append(held, fmt.Errorf("%v: %s", c, why))
		}
	}
	return held
}

// run is a summary with its counts of measured calls.
type run struct {
	gjson.Result
	calls, lost, clipped float64
	tolerant             bool // a condition bounds the lost calls
}

// check says why the condition holds, or returns "".
func (c Condition) check(r *run) string {
	if c.IsVerdict() {
		return whyNotMet(r.Raw)
	}
	if c.code != "" {
		return r.Get(`findings.#(code=="` + c.code + `").text`).Str
	}
	if why := c.checkClasses(r); why != "" {
		return why
	}
	guards := c.operator[0] == c.worse
	ranks := guards && c.ranked != ""
	v := c.valueIn(r, ranks && r.lost > 0)
	switch {
	case math.IsNaN(v):
		return "the run has no " + c.name
	case math.IsInf(v, 1):
		return fmt.Sprintf("%s is infinite: %.0f of %.0f calls were lost", c.name, r.lost, r.calls)
	case c.holdsFor(v):
		return fmt.Sprintf("%s is %.7g%s", c.name, v, c.suffix(r, ranks))
	}
	uncounted := r.lost + r.clipped
	if ranks && strings.Contains(c.path, "e2e") {
		uncounted = r.clipped
	} else if ranks {
		uncounted = 0
	}
	if guards && uncounted > 0 && !r.tolerant {
		return fmt.Sprintf("%s cannot account for the %.0f of %.0f calls that were lost or cut short; add a condition such as lost>1%% to allow some",
			c.name, uncounted, r.calls)
	}
	return ""
}

func (c Condition) holdsFor(v float64) bool {
	isBeyond := c.operator[0] == '>' && v > c.limit || c.operator[0] == '<' && v < c.limit
	includesLimit := len(c.operator) == 2 // <= or >=
	return isBeyond || includesLimit && v == c.limit
}

// checkClasses names the classes that miss a lower limit on attainment, or returns "".
func (c Condition) checkClasses(r *run) string {
	if c.path != attainment || c.operator[0] != '<' {
		return ""
	}
	var missed []string
	for _, class := range r.Get("per_class").Array() {
		if v := class.Get(attainment); v.Type == gjson.Number && c.holdsFor(v.Num) {
			missed = append(missed, fmt.Sprintf("%s is %.7g in the class %q", c.name, v.Num, class.Get("name").Str))
		}
	}
	return strings.Join(missed, "; ")
}

// valueIn returns the figure, or NaN.
func (c Condition) valueIn(r *run, ranked bool) float64 {
	found := r.Get(c.path)
	switch {
	case c.path == figures[lost].path && c.unit == "%":
		return (r.lost + r.clipped) / r.calls
	case c.path == figures[lost].path:
		return r.lost + r.clipped
	case found.Type != gjson.Number:
		return math.NaN()
	case !ranked:
		return found.Num
	case r.Get(c.ranked).Type == gjson.Number:
		return r.Get(c.ranked).Num
	}
	return math.Inf(1)
}

// suffix returns the unit of the figure, or what it counts.
func (c Condition) suffix(r *run, ranks bool) string {
	switch {
	case ranks && r.lost > 0:
		return " ms with lost calls counted as infinitely slow"
	case strings.HasSuffix(c.path, "_ms"):
		return " ms"
	case c.path == figures["findings"].path && r.Get(c.path).Num > 0:
		var codes []string
		for _, code := range r.Get("findings.#.code").Array() {
			codes = append(codes, code.Str)
		}
		return " (" + strings.Join(slices.Compact(codes), ", ") + ")"
	}
	return ""
}
