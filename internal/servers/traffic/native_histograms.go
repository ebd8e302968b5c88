package traffic

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// histogramSuffixes end the names of the series of a classic histogram.
var histogramSuffixes = []string{"_count", "_sum", "_bucket"}

// withClassicHistograms replaces each native histogram by those series of a classic one that the purpose needs.
// Prometheus can convert histograms as it scrapes them (convert_classic_histograms_to_nhcb). Where it has also kept the
// classic series (always_scrape_classic_histograms), only those count.
func withClassicHistograms(matrix model.Matrix, p purpose) model.Matrix {
	if !slices.ContainsFunc(matrix, func(s *model.SampleStream) bool { return len(s.Histograms) > 0 }) {
		return matrix
	}

	type classicSample struct {
		series model.Fingerprint
		at     model.Time
	}
	isKept := map[classicSample]bool{}
	for _, stream := range matrix {
		if bound := stream.Metric[model.BucketLabel]; bound == "+Inf" {
			series := renamed(stream.Metric, strings.TrimSuffix(string(stream.Metric[model.MetricNameLabel]), "_bucket"))
			delete(series, model.BucketLabel)
			fingerprint := series.Fingerprint()
			for _, v := range stream.Values {
				isKept[classicSample{fingerprint, v.Timestamp}] = true
			}
		}
	}

	var converted model.Matrix
	for _, stream := range matrix {
		name := string(stream.Metric[model.MetricNameLabel])
		samples := slices.DeleteFunc(stream.Histograms, func(h model.SampleHistogramPair) bool { return h.Histogram == nil })
		stream.Histograms = nil

		// A second series with the same name and labels adds nothing, so only the buckets can count twice.
		count := &model.SampleStream{Metric: renamed(stream.Metric, name+"_count")}
		sum := &model.SampleStream{Metric: renamed(stream.Metric, name+"_sum")}
		for _, h := range samples {
			count.Values = append(count.Values, model.SamplePair{Timestamp: h.Timestamp, Value: model.SampleValue(h.Histogram.Count)})
			sum.Values = append(sum.Values, model.SamplePair{Timestamp: h.Timestamp, Value: model.SampleValue(h.Histogram.Sum)})
		}
		converted = append(converted, count, sum)

		if p.needs(roleOfName(name + "_bucket")) {
			fingerprint := stream.Metric.Fingerprint()
			samples = slices.DeleteFunc(samples, func(h model.SampleHistogramPair) bool {
				return isKept[classicSample{fingerprint, h.Timestamp}]
			})
			converted = append(converted, classicBuckets(renamed(stream.Metric, name+"_bucket"), samples)...)
		}
	}
	return append(matrix, converted...)
}

// classicBuckets returns a cumulative series for each bound. A native histogram lists only its filled buckets, each with
// its own count, so their lower bounds are needed too.
func classicBuckets(labels model.Metric, samples []model.SampleHistogramPair) (matrix model.Matrix) {
	bounds := map[model.FloatString]bool{}
	for _, h := range samples {
		h.Histogram.Buckets = slices.DeleteFunc(h.Histogram.Buckets, func(b *model.HistogramBucket) bool { return b == nil })
		for _, bucket := range h.Histogram.Buckets {
			bounds[bucket.Lower], bounds[bucket.Upper] = true, true
		}
	}

	for _, bound := range slices.Sorted(maps.Keys(bounds)) {
		if !(bound > 0) {
			continue
		}

		stream := &model.SampleStream{Metric: labels.Clone()}
		stream.Metric[model.BucketLabel] = model.LabelValue(bound.String())
		for _, h := range samples {
			var count model.FloatString
			for _, bucket := range h.Histogram.Buckets {
				if bucket.Upper <= bound {
					count += bucket.Count
				}
			}
			stream.Values = append(stream.Values, model.SamplePair{Timestamp: h.Timestamp, Value: model.SampleValue(count)})
		}
		matrix = append(matrix, stream)
	}
	return matrix
}

func renamed(labels model.Metric, name string) model.Metric {
	renamed := model.Metric{}
	maps.Copy(renamed, labels)
	renamed[model.MetricNameLabel] = model.LabelValue(name)
	return renamed
}
