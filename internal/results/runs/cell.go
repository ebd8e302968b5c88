package runs

import (
	"math"
	"math/bits"
	"strconv"
)

// Parsing numbers dominates a large comparison.

// parseNumber parses a finite number exactly as strconv does, with a fast path for plain decimals.
func parseNumber(cell []byte) (v float64, ok bool) {
	digits := uint64(0)
	scale := uint64(1)
	i := 0
	for ; i < len(cell) && cell[i]-'0' <= 9; i++ {
		digits = 10*digits + uint64(cell[i]-'0')
	}
	if 0 < i && i < len(cell) && cell[i] == '.' {
		for i++; i < len(cell) && cell[i]-'0' <= 9; i++ {
			digits, scale = 10*digits+uint64(cell[i]-'0'), 10*scale
		}
	}

	// Anything but a plain decimal goes to strconv, and so does one that is too long for a uint64.
	switch {
	case i == 0 || i < len(cell) || i > 19:
		v, err := strconv.ParseFloat(string(cell), 64)
		return v, err == nil && !math.IsNaN(v) && !math.IsInf(v, 0)
	case digits < 1<<53: // digits and scale are exact as float64, so the quotient is rounded once
		return float64(digits) / float64(scale), true
	}

	// A quotient of at least 63 bits with a sticky bit rounds like the exact one.
	digitsShift, scaleShift := bits.LeadingZeros64(digits), bits.LeadingZeros64(scale)
	quotient, remainder := bits.Div64(digits<<digitsShift>>1, digits<<digitsShift<<63, scale<<scaleShift)
	return math.Ldexp(float64(quotient|min(remainder, 1)), scaleShift-digitsShift-63), true
}
