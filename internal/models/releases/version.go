package releases

import (
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// Release is a major, a minor and a patch number. It is nil if it is unknown.
type Release []int

var versionPattern = lazyregexp.New(`^v?(\d+)\.(\d+)(?:\.(\d+))?`)

// Parse returns the release with which a version such as v0.9.2rc1 begins, or nil.
func Parse(version string) Release {
	match := versionPattern.FindStringSubmatch(version)
	if match == nil {
		return nil
	}

	numbers := make(Release, 3)
	for i := range numbers {
		numbers[i], _ = strconv.Atoi(match[i+1]) // the last may be absent
	}
	return numbers
}

// OfEngine is [Parse] for vLLM and SGLang, whose builds without a tag call themselves 0.0 or 0.1.
func OfEngine(version string) Release {
	release := Parse(version)
	if release.IsBefore(0, 2) {
		return nil
	}
	return release
}

// IsBefore reports whether the release is known to be older than another.
func (r Release) IsBefore(numbers ...int) bool { return r != nil && slices.Compare(r, numbers) < 0 }
