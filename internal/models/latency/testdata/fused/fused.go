// Package fused has the mistake that TestNoProductIsFusedWithASum must find.
package fused

// LineAt lacks float64() around its product.
func LineAt(x, slope, offset float64) float64 { return slope*x + offset }
