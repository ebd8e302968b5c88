package releases

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// Release is a major, a minor and a patch number. It is nil if it is unknown.
type Release []int

var versionPattern = lazyregexp.New(`^v?(\d{1,4})\.(\d{1,4})(?:\.(\d{1,4}))?`)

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

// Numbers returns the text that [Parse] reads of a version, such as 0.9.2, or "".
func Numbers(version string) string {
	return strings.TrimPrefix(versionPattern.FindString(version), "v")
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

// Ordinal returns 1000 × major + minor, or 0 if the release is unknown.
func (r Release) Ordinal() int {
	if r == nil {
		return 0
	}
	return 1000*r[0] + r[1]
}
