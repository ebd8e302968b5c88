// Package optional handles values that may be missing, as nil pointers or as NaN.
package optional

import "math"

// Or returns *value, or fallback if value is nil.
func Or[T any](value *T, fallback T) T {
	if value == nil {
		return fallback
	}
	return *value
}

// Finite returns a pointer to v, or nil for NaN and the infinities, which JSON cannot represent.
func Finite(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}

// IfNaN returns fallback if v is NaN, and otherwise v.
func IfNaN(v, fallback float64) float64 {
	if math.IsNaN(v) {
		return fallback
	}
	return v
}
