package support

import (
	"cmp"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/releases"
)

// firstAsyncVersion is 0.14 as [VLLMVersion] encodes it. From that version, vLLM schedules asynchronously by default
// (its pull request 27614).
const firstAsyncVersion = 14

// VLLMVersion returns a version as 1000 × major + minor. It uses serverVersion, such as 0.9.2, or else the name of a
// preset or rule set, such as vllm-0.12. It returns 0 if neither contains a version.
func VLLMVersion(serverVersion, preset string) int {
	return cmp.Or(
		releases.OfEngine(serverVersion).Ordinal(),
		releases.OfEngine(strings.TrimPrefix(preset, "vllm-")).Ordinal(),
	)
}

// SchedulesSynchronously reports whether the version that [VLLMVersion] returns schedules synchronously by default.
//
// A flag or engine.vllm.async_scheduling overrides that default, and a fit keeps the scheduling that it assumed.
func SchedulesSynchronously(serverVersion, preset string) bool {
	version := VLLMVersion(serverVersion, preset)
	return version > 0 && version < firstAsyncVersion
}
