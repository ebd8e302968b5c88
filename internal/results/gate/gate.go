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

// comparison is one item of a comma-separated list, such as p99_ttft>800ms.
type comparison struct{ text, name, operator, number, unit string }

var comparisonPattern = regexp.MustCompile(`^([a-z][\w.]*) *(<=|>=|<|>|=|:) *(\d+\.?\d*|\.\d+) *([a-zµ%/]*)$`)

var toASCIIOperators = strings.NewReplacer("≤", "<=", "≥", ">=")

// parseComparisons parses a comma-separated list. The error for a malformed item shows exampleList.
func parseComparisons(list, exampleList string) ([]comparison, error) {
	var terms []comparison
	for text := range strings.SplitSeq(toASCIIOperators.Replace(list), ",") {
		text = strings.TrimSpace(text)
		m := comparisonPattern.FindStringSubmatch(strings.ToLower(text))
		if m == nil {
			return nil, usererr.New("%q is not a comparison of a name with a limit", text).
				Remedy("Write it like '%s', in quotes so that the shell keeps < and >.", exampleList)
		}
		terms = append(terms, comparison{text, m[1], m[2], m[3], m[4]})
	}
	return terms, nil
}

// unitScale converts a number with a unit to the base unit. The unit's exponent is appended to the number's text before
// parsing, which avoids a rounding error. Minutes and hours also need a factor.
type unitScale struct {
	exponents   map[string]string
	factors     map[string]float64
	validValues string
}

var (
	timeUnits = unitScale{
		map[string]string{"": "", "ms": "", "s": "e3", "us": "e-3", "µs": "e-3", "m": "e4", "min": "e4", "h": "e5"},
		map[string]float64{"m": 6, "min": 6, "h": 36},
		"a time in us, ms, s, m or h",
	}
	fractionUnits = unitScale{map[string]string{"": "", "%": "e-2"}, nil, "a share such as 0.99 or 99%"}
	factorUnits   = unitScale{map[string]string{"": "", "x": ""}, nil, "a factor such as 1.5"}
	plainUnits    = unitScale{map[string]string{"": "", "/s": ""}, nil, "a number without a unit"}
)

// value returns the comparison's number in the scale's base unit.
func (c comparison) value(s unitScale) (float64, error) {
	exponent, known := s.exponents[c.unit]
	v, err := strconv.ParseFloat(c.number+exponent, 64)
	exceedsOne := s.validValues == fractionUnits.validValues && v > 1
	if !known || err != nil || exceedsOne {
		return 0, usererr.New("the limit in %q must be %s", c.text, s.validValues)
	}
	return v * cmp.Or(s.factors[c.unit], 1), nil
}

// slaKeys maps the names of latencies to keys of the sla section. itl_ms bounds a
// request's mean gap between tokens, which is its TPOT.
var slaKeys = map[string]string{
	"ttft":        "ttft_ms",
	"tpot":        "itl_ms",
	"itl":         "itl_ms",
	"e2e":         "e2e_ms",
	"e2el":        "e2e_ms",
	"e2e_latency": "e2e_ms",
	"makespan":    "makespan_ms",
	"slowdown":    "slowdown",
}

// CutClass splits a target like "batch:e2e<=10m" into its class and the rest. The class is "" if it
// names none, and may contain colons.
func CutClass(target string) (class, rest string) {
	for i, r := range target {
		if r == ':' &&
			comparisonPattern.MatchString(strings.ToLower(toASCIIOperators.Replace(strings.TrimSpace(target[i+1:])))) {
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
	for target := range strings.SplitSeq(toASCIIOperators.Replace(list), ",") {
		if m := bareTime.FindStringSubmatch(strings.TrimSpace(target)); m != nil {
			return nil, usererr.New("%q does not say which latency it limits", m[0]).
				Remedy("Write 'ttft<=%[1]s' for the first token, 'tpot<=%[1]s' for each further one, or 'e2e<=%[1]s' for the whole request.",
					m[1])
		}
	}

	terms, err := parseComparisons(list, example.SLO)
	if err != nil {
		return nil, err
	}

	targets := map[string]*float64{}
	for _, term := range terms {
		key := slaKeys[strings.TrimSuffix(term.name, "_ms")]
		unit := timeUnits
		if key == "slowdown" {
			unit = factorUnits
		}
		limit, err := term.value(unit)

		switch {
		case key == "" && attainmentFlags(terms) != "":
			return nil, usererr.New("%q limits a percentile, but an SLO limits each request", term.text).
				Remedy("Give the percentile as the share of requests that must meet the SLO: %s",
					attainmentFlags(terms)).
				Remedy(percentileRemedy)
		case key == "" && speedToTPOTMs(term) > 0:
			return nil, usererr.New("%q limits a speed, but an SLO limits latencies", term.text).
				Remedy("For %s output tokens per second in each request, write 'tpot<=%.6gms'.",
					term.number, speedToTPOTMs(term)).
				Remedy("To check the throughput of the whole run, use --fail-on.")
		case key == "":
			return nil, usererr.New("%q names no latency that an SLO can limit", term.text).
				Remedy("Use ttft, tpot or e2e for each request, or makespan or slowdown for each task.").
				Remedy(percentileRemedy)
		case term.operator[0] == '>':
			return nil, usererr.New("%q is a lower limit, but an SLO sets upper limits", term.text).
				Remedy("Write '%s<=%s%s'.", term.name, term.number, term.unit)
		case targets[key] != nil:
			return nil, usererr.New("%q is the second limit for the same latency", term.text).
				Remedy("Remove one of the two.")
		case err != nil:
			return nil, err
		}
		targets[key] = &limit
	}
	return targets, nil
}

// tokenSpeedName matches the usual names for the output tokens per second of a request.
var tokenSpeedName = regexp.MustCompile(
	`^(o?tps|tok(en)?s?_(per_)?s(ec(ond)?)?|speed|interactivity|output_token_throughput_per_user)$`)

// speedToTPOTMs returns the milliseconds per token of a minimum speed such as tps>20, and 0 for any other comparison.
func speedToTPOTMs(term comparison) float64 {
	tokensPerSecond, err := term.value(plainUnits)
	if err != nil || tokensPerSecond == 0 || term.operator[0] == '<' || !tokenSpeedName.MatchString(term.name) {
		return 0
	}
	return 1000 / tokensPerSecond
}

// percentileName matches the percentile before or after the name of a latency.
var percentileName = regexp.MustCompile(`^p(\d\d)\.?(\d*)_|_p(\d\d)\.?(\d*)$`)

// attainmentFlags rewrites targets such as p99_ttft<=2s as --slo and --attain flags, or returns "" if it cannot. One
// attainment applies to all targets together, so it takes the highest percentile. A percentile of ITL counts token gaps
// instead of requests, and cannot be rewritten.
func attainmentFlags(terms []comparison) string {
	var targets []string
	maxPercent := 0.0
	for _, term := range terms {
		name := strings.Replace(strings.TrimSuffix(term.name, "_ms"), "median", "p50", 1)
		if m := percentileName.FindStringSubmatch(name); m != nil && !strings.Contains(name, "itl") {
			percent, _ := strconv.ParseFloat(m[1]+m[3]+"."+m[2]+m[4], 64) // the pattern matches only digits
			if strings.Contains(name, "p100") {
				percent = 100
			}
			maxPercent = max(maxPercent, percent)
			name = strings.Replace(name, m[0], "", 1)
		}

		if slaKeys[name] == "" || term.operator[0] == '>' {
			return ""
		}
		targets = append(targets, name+"<="+term.number+term.unit)
	}
	return fmt.Sprintf("--slo '%s' --attain %g%%", strings.Join(targets, ","), maxPercent)
}

// NamesITL reports whether a single target calls its latency itl.
func NamesITL(target string) bool {
	terms, err := parseComparisons(target, "")
	return err == nil && strings.TrimSuffix(terms[0].name, "_ms") == "itl"
}
