package main

import (
	"cmp"
	"math"
	"slices"
)

// published is a figure of one publisher's run.
type published struct {
	publisher string
	value     float64
}

// publisherWeights returns the weight of each figure of a publisher, such that all publishers count equally.
func publisherWeights(list []published) map[string]float64 {
	weights := map[string]float64{}
	for _, one := range list {
		weights[one.publisher]++
	}
	for publisher, count := range weights {
		weights[publisher] = 1 / count / float64(len(weights))
	}
	return weights
}

// meanByPublisher returns the mean of the publishers' means.
func meanByPublisher(list []published) (mean float64) {
	weights := publisherWeights(list)
	for _, one := range list {
		mean += float64(weights[one.publisher] * one.value)
	}
	return mean
}

// quantileByPublisher returns the smallest value up to which the weights add up to q, or NaN without values.
func quantileByPublisher(list []published, q float64) float64 {
	weights := publisherWeights(list)
	for _, one := range slices.SortedStableFunc(slices.Values(list), func(a, b published) int { return cmp.Compare(a.value, b.value) }) {
		q -= weights[one.publisher]
		if q < 1e-9 {
			return one.value
		}
	}
	return math.NaN()
}

// oneIf returns 1 or 0, so that a mean is a share.
func oneIf(holds bool) float64 {
	if holds {
		return 1
	}
	return 0
}
