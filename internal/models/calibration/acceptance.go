package calibration

import "slices"

// The probability that an MTP draft token is accepted, given that the earlier ones were. These are the medians of
// InferenceX's and GPUStack's runs of DeepSeek-R1: 10 runs with one draft token, and 31 with two or three. For the
// latter, the mean acceptance length is converted to one rate for all draft positions.
const (
	singleDraftRate   = 0.81
	multiDraftRate    = 0.71
	maxMeasuredDrafts = 3
)

// ngramDraftRate is a guess. N-grams hit only where the output repeats earlier text, so the guess is low
// enough not to rank them above a trained drafter.
const ngramDraftRate = 0.3

// Acceptance returns the default acceptance rates of a speculative decoding method, one for each draft token, and
// whether measurements support them. Trained drafters without measurements get the rates of MTP.
func Acceptance(method string, numDrafts int) (rates []float64, measured bool) {
	rate := multiDraftRate
	switch {
	case method == "ngram":
		rate = ngramDraftRate
	case numDrafts == 1:
		rate = singleDraftRate
	}
	return slices.Repeat([]float64{rate}, max(0, numDrafts)), method == "mtp" && numDrafts <= maxMeasuredDrafts
}
