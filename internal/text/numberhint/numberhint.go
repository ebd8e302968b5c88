// Package numberhint says how to write a value such as 8k or 2s where only a plain number is accepted.
package numberhint

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

var (
	groupedDigits    = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+$`)
	decimalComma     = regexp.MustCompile(`^0,\d+$`)
	numberWithSuffix = regexp.MustCompile(`^(\d{1,9}(?:\.\d{1,3})?) ?([a-zA-Z/]+)$`)
)

// timeUnitByEnding maps the last word of a key or a flag to its unit.
var timeUnitByEnding = map[string]time.Duration{
	"us":      time.Microsecond,
	"ms":      time.Millisecond,
	"s":       time.Second,
	"seconds": time.Second,
}

var secondsByRateUnit = map[string]float64{
	"/s":    1,
	"/sec":  1,
	"req/s": 1,
	"rps":   1,
	"qps":   1,
	"/min":  60,
	"rpm":   60,
	"/h":    3600,
}

// Add adds a remedy with the plain number that was probably meant, if it recognizes the form of the value. name is the
// key or the flag. A time or a rate is converted only if the last word of name gives the target unit.
func Add(message *usererr.Error, name, value string) *usererr.Error {
	switch {
	case groupedDigits.MatchString(value):
		return message.Remedy("Write one number without commas: %s", strings.ReplaceAll(value, ",", ""))
	case decimalComma.MatchString(value):
		return message.Remedy("Write a fraction with a point: %s", strings.Replace(value, ",", ".", 1))
	}

	parts := numberWithSuffix.FindStringSubmatch(value)
	if parts == nil {
		return message
	}
	digits, suffix := parts[1], parts[2]
	ending := name[strings.LastIndexAny(name, "._-")+1:]
	duration, durationErr := time.ParseDuration(digits + strings.Replace(suffix, "min", "m", 1))

	switch {
	case strings.EqualFold(suffix, "k") && !strings.Contains(digits, "."):
		return message.Remedy("Write %s, or %s if %s stands for 1,024.",
			format(parse(digits+"e3")), format(parse(digits)*1024), suffix)
	case strings.EqualFold(suffix, "k"):
		return message.Remedy("Write %s.", format(parse(digits+"e3")))
	case suffix == "M":
		return message.Remedy("Write %s.", format(parse(digits+"e6")))
	case ending == "rate" && secondsByRateUnit[suffix] > 0:
		return message.Remedy("Write the number per second without a unit: %.6g",
			parse(digits)/secondsByRateUnit[suffix])
	case timeUnitByEnding[ending] > 0 && durationErr == nil:
		return message.Remedy("Write the time in %s without a unit: %s",
			ending, format(float64(duration)/float64(timeUnitByEnding[ending])))
	}
	return message
}

func parse(digits string) float64 {
	number, _ := strconv.ParseFloat(digits, 64) // numberWithSuffix has checked them
	return number
}

func format(number float64) string { return strconv.FormatFloat(number, 'f', -1, 64) }
