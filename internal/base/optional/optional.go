// Package optional handles values that may be missing, as nil pointers or as NaN.
package optional

import "math"

// Or returns a value, or fallback if it is missing.
func Or[T any](value *T, fallback T) T {
	if value == nil {
		return fallback
	}
	return *value
}

// Finite returns nil for NaN and the infinities, which JSON cannot represent.
func Finite(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}

// IfNaN returns a number, or fallback if it is NaN.
func IfNaN(v, fallback float64) float64 {
	if math.IsNaN(v) {
		return fallback
	}
	return v
}
