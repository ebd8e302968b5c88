package studypage

import "github.com/reprise-sim/reprise/internal/results/study"

// describeCoverage says which fleets a measured curve covers, or returns "".
func describeCoverage(c *study.Coverage) string {
	if c == nil {
		return ""
	}
	text := "only " + c.Measured + " was measured at several loads, so all fleets are compared with the fit's overall speed factor"
	switch {
	case c.ByFactor != nil:
		return text + "; that gives this layout " + gpusOf(c.ByFactor) + ", and the measured loads give the size above"
	case c.Covers:
		return text + "; the measured loads then size this one"
	}
	return text + ", which also sizes this one"
}
