// Package regression fits the weights of a latency model to measurements.
//
// A [Sample] holds the predicted parts of a pass and its measured time. [Solve] finds non-negative
// weights that stay near a [Prior] and resist outliers, and [CrossValidate] reports their held-out
// error. [ReadPassLog] reads passes, and a [Card] is a fitted model as a file.
// Results are bit-identical on every machine.
package regression
