package ui

import (
	"cmp"
	"regexp"
	"strconv"
)

var (
	number    = regexp.MustCompile(`^(\d{1,12}(\.\d{0,12})?|\.\d{1,12})$`)
	thousands = regexp.MustCompile(`^[1-9]\d{0,2}([,_'\p{Z}]\d{3})+(\.\d*)?$`)
	separator = regexp.MustCompile(`[^\d.]`)
	withUnit  = regexp.MustCompile(`^\$?(.*?)\p{Z}*([a-zA-Z%$×]*)$`)

	multiples = map[string]float64{"k": 1e3, "K": 1e3, "M": 1e6}
	// The lengths of time, in ms.
	durations = map[string]float64{"ms": 1, "s": 1e3, "sec": 1e3, "m": 60e3, "min": 60e3, "h": 3600e3, "d": 86400e3}
)

// plainNumber returns a text such as 8k, 1,500 or 2s as a number in the field's unit. A decimal comma is refused.
func (f formField) plainNumber(text string) (plain string, ok bool) {
	m := withUnit.FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	plain, unit := m[1], m[2]
	if thousands.MatchString(plain) {
		plain = separator.ReplaceAllString(plain, "")
	}
	isFactor := f.key == scaleField.key && (unit == "x" || unit == "X" || unit == "×")
	isPrice := f.key == priceField.key && unit == "$"
	if unit == "" || unit == cmp.Or(f.suffix, f.unit) || isFactor || isPrice {
		return plain, number.MatchString(plain)
	}
	factor := multiples[unit]
	if own, isTime := durations[f.unit]; isTime {
		factor = durations[unit] / own
	} else if unit == "K" && f.binaryK {
		factor = 1024
	}
	return decimal(factor * toNumber(plain)), factor > 0 && number.MatchString(plain)
}

// decimal writes a number without an exponent, and without the noise of binary fractions.
func decimal(v float64) string {
	return strconv.FormatFloat(toNumber(strconv.FormatFloat(v, 'f', 9, 64)), 'f', -1, 64)
}
