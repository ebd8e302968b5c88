// Package gate parses user-supplied limits: latency targets per request ("ttft<=800ms") and
// failure conditions for a whole run ("p99_ttft>800ms").
package gate

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// term is one comparison of a comma-separated list.
type term struct{ text, name, operator, number, unit string }

var termForm = regexp.MustCompile(`^([a-z][\w.]*) *(<=|>=|<|>|=|:) *(\d+\.?\d*|\.\d+) *([a-zµ%/]*)$`)

var operators = strings.NewReplacer("≤", "<=", "≥", ">=")

// terms splits a list. validList is shown if a part is not a comparison.
func terms(list, validList string) ([]term, error) {
	var all []term
	for text := range strings.SplitSeq(operators.Replace(list), ",") {
		text = strings.TrimSpace(text)
		m := termForm.FindStringSubmatch(strings.ToLower(text))
		if m == nil {
			return nil, usererr.New("%q is not a comparison of a name with a limit", text).
				Remedy("Write it like '%s', in quotes so that the shell keeps < and >.", validList)
		}
		all = append(all, term{text, m[1], m[2], m[3], m[4]})
	}
	return all, nil
}

// scale maps the units of a quantity to powers of ten, and to factors where those do not suffice.
type scale struct {
	exponents   map[string]string
	factors     map[string]float64
	validValues string
}

var (
	times = scale{map[string]string{"": "", "ms": "", "s": "e3", "us": "e-3", "µs": "e-3", "m": "e4", "min": "e4", "h": "e5"},
		map[string]float64{"m": 6, "min": 6, "h": 36}, "a time in us, ms, s, m or h"}
	shares  = scale{map[string]string{"": "", "%": "e-2"}, nil, "a share such as 0.99 or 99%"}
	factors = scale{map[string]string{"": "", "x": ""}, nil, "a factor such as 1.5"}
	plain   = scale{map[string]string{"": "", "/s": ""}, nil, "a number without a unit"}
)

// value returns the term's number in the scale's base unit.
func (t term) value(s scale) (float64, error) {
	exponent, known := s.exponents[t.unit]
	v, err := strconv.ParseFloat(t.number+exponent, 64)
	exceedsWhole := s.validValues == shares.validValues && v > 1
	if !known || err != nil || exceedsWhole {
		return 0, usererr.New("the limit in %q must be %s", t.text, s.validValues)
	}
	return v * cmp.Or(s.factors[t.unit], 1), nil
}

// slaKeys maps the names of latencies to keys of the sla section. itl_ms bounds a
// request's mean gap between tokens, which is its TPOT.
var slaKeys = map[string]string{"ttft": "ttft_ms", "tpot": "itl_ms", "itl": "itl_ms", "e2e": "e2e_ms", "e2el": "e2e_ms", "e2e_latency": "e2e_ms",
	"makespan": "makespan_ms", "slowdown": "slowdown"}

// CutClass splits a target like "batch:e2e<=10m" into its class and the rest. The class is "" if it
// names none, and may contain colons.
func CutClass(target string) (class, rest string) {
	for i, r := range target {
		if r == ':' && termForm.MatchString(strings.ToLower(operators.Replace(strings.TrimSpace(target[i+1:])))) {
			return strings.TrimSpace(target[:i]), target[i+1:]
		}
	}
	return "", target
}

// bareTime matches a limit without a name, and captures its time.
var bareTime = regexp.MustCompile(`^(?:<=?)? *(\d*\.?\d+ *(?:[uµm]?s|m|min|h)?)$`)

const percentileRemedy = "To check a percentile of the result, use --fail-on."

// ParseSLO parses targets like "ttft<=800ms,tpot<=40ms" into milliseconds, or a factor, keyed as in the sla
// section. vLLM's spelling "ttft:800" works too.
func ParseSLO(list string) (map[string]*float64, error) {
	for target := range strings.SplitSeq(operators.Replace(list), ",") {
		if m := bareTime.FindStringSubmatch(strings.TrimSpace(target)); m != nil {
			return nil, usererr.New("%q does not say which latency it limits", m[0]).
				Remedy("Write 'ttft<=%[1]s' for the first token, 'tpot<=%[1]s' for each further one, or 'e2e<=%[1]s' for the whole request.", m[1])
		}
	}

	all, err := terms(list, example.SLO)
	if err != nil {
		return nil, err
	}
	targets := map[string]*float64{}
	for _, t := range all {
		key := slaKeys[strings.TrimSuffix(t.name, "_ms")]
		unit := times
		if key == "slowdown" {
			unit = factors
		}
		ms, err := t.value(unit)
		switch {
		case key == "" && asAttainment(all) != "":
			return nil, usererr.New("%q limits a percentile, but an SLO limits each request", t.text).
				Remedy("Give the percentile as the share of requests that must meet the SLO: %s", asAttainment(all)).
				Remedy(percentileRemedy)
		case key == "" && asTPOT(t) > 0:
			return nil, usererr.New("%q limits a speed, but an SLO limits latencies", t.text).
				Remedy("For %s output tokens per second in each request, write 'tpot<=%.6gms'.", t.number, asTPOT(t)).
				Remedy("To check the throughput of the whole run, use --fail-on.")
		case key == "":
			return nil, usererr.New("%q names no latency that an SLO can limit", t.text).
				Remedy("Use ttft, tpot or e2e for each request, or makespan or slowdown for each task.").
				Remedy(percentileRemedy)
		case t.operator[0] == '>':
			return nil, usererr.New("%q is a lower limit, but an SLO sets upper limits", t.text).
				Remedy("Write '%s<=%s%s'.", t.name, t.number, t.unit)
		case targets[key] != nil:
			return nil, usererr.New("%q is the second limit for the same latency", t.text).Remedy("Remove one of the two.")
		case err != nil:
			return nil, err
		}
		targets[key] = &ms
	}
	return targets, nil
}

// tokenSpeedName matches the usual names for the output tokens per second of a request.
var tokenSpeedName = regexp.MustCompile(`^(o?tps|tok(en)?s?_(per_)?s(ec(ond)?)?|speed|interactivity|output_token_throughput_per_user)$`)

// asTPOT returns the milliseconds per token of a least speed such as tps>20, and 0 for any other term.
func asTPOT(t term) float64 {
	tokensPerSecond, err := t.value(plain)
	if err != nil || tokensPerSecond == 0 || t.operator[0] == '<' || !tokenSpeedName.MatchString(t.name) {
		return 0
	}
	return 1000 / tokensPerSecond
}

// percentileName matches the percentile before or after the name of a latency.
var percentileName = regexp.MustCompile(`^p(\d\d)\.?(\d*)_|_p(\d\d)\.?(\d*)$`)

// asAttainment rewrites targets such as p99_ttft<=2s as the flags that ask for the same, or returns "". One
// share holds for all targets together, so it is the highest. A percentile of ITL counts gaps, and has no such flags.
func asAttainment(all []term) string {
	var targets []string
	highest := 0.0
	for _, t := range all {
		name := strings.Replace(strings.TrimSuffix(t.name, "_ms"), "median", "p50", 1)
		if m := percentileName.FindStringSubmatch(name); m != nil && !strings.Contains(name, "itl") {
			percent, _ := strconv.ParseFloat(m[1]+m[3]+"."+m[2]+m[4], 64) // the pattern matches only digits
			if strings.Contains(name, "p100") {
				percent = 100
			}
			highest = max(highest, percent)
			name = strings.Replace(name, m[0], "", 1)
		}
		if slaKeys[name] == "" || t.operator[0] == '>' {
			return ""
		}
		targets = append(targets, name+"<="+t.number+t.unit)
	}
	return fmt.Sprintf("--slo '%s' --attain %g%%", strings.Join(targets, ","), highest)
}

// NamesITL reports whether a single target calls its latency itl.
func NamesITL(target string) bool {
	all, err := terms(target, "")
	return err == nil && strings.TrimSuffix(all[0].name, "_ms") == "itl"
}
