package sweep

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// lowerDefaults is [config.Config.LowerDefaults] on the trace of the configuration that the point was resolved from.
func (tb *TrialBuilder) lowerDefaults(resolved config.Point, b *config.Base) error {
	return resolved.LowerDefaults(func(maxPromptTokens int32) int {
		if tb.Trace(b) == nil { // such a point does not run
			return 0
		}
		return tb.longestCall(b, maxPromptTokens)
	})
}

// StateLoweredDefaults returns a configuration that states the defaults which a simulation of b would lower, and lists
// them. It is for a builder without LowersDefaults.
func (tb *TrialBuilder) StateLoweredDefaults(b *config.Base) (*config.Base, []study.Repair) {
	resolved, err := b.Resolve()
	if err != nil || tb.lowerDefaults(resolved, b) != nil { // [TrialBuilder.Point] reports the error
		return b, nil
	}

	repairs := study.RepairsOf(resolved.Plan().Deployments())
	if repairs != nil {
		b, _ = b.With(resolved.LoweredSettings()...) // valid assignments
	}
	return b, repairs
}

// withLoweredLimits gives a configuration file the limits with which the point's servers start. A stated context would
// shorten assumed requests, so the file also gets the context within which the point has sampled them.
func (p *Point) withLoweredLimits(file *config.Base) *config.Base {
	if study.RepairsOf(p.Plan.Deployments()) == nil {
		return file
	}

	assignments := p.resolved.LoweredSettings()
	if traffic := p.Plan.Assumed; traffic != nil {
		assignments = append(assignments, newAssignment(ContextKey, traffic.Context))
	}
	file, _ = file.With(assignments...) // valid assignments
	return file
}

// loweredSetups lists the setups of a grid whose defaults were lowered. Their labels leave out the load, and each axis on
// which the lowered limits do not depend.
func loweredSetups(axes []string, rows []study.Row) []study.LoweredSetup {
	var setups []study.LoweredSetup
	var limitTexts []string
	for i := range rows {
		if pools := rows[i].Deployments(); pools != nil {
			setups = append(setups, study.LoweredSetup{Labels: slices.Clone(rows[i].Labels), Deployments: pools})
			limitTexts = append(limitTexts, metrics.DescribeLoweredLimits(pools))
		}
	}

	for axis := range slices.Backward(axes) {
		if IsLoad(axes[axis]) || agreeWithoutAxis(setups, limitTexts, axis) {
			for _, setup := range setups {
				setup.Labels[axis] = ""
			}
		}
	}

	var lowered []study.LoweredSetup
	isListed := map[string]bool{}
	for i, setup := range setups {
		if identity := fmt.Sprintf("%q %s", setup.Labels, limitTexts[i]); limitTexts[i] != "" && !isListed[identity] {
			isListed[identity] = true
			lowered = append(lowered, setup)
		}
	}
	return lowered
}

// agreeWithoutAxis reports whether setups that differ only on one axis have equal limits.
func agreeWithoutAxis(setups []study.LoweredSetup, limitTexts []string, axis int) bool {
	textsByLabels := map[string]string{}
	for i, setup := range setups {
		otherLabels := fmt.Sprintf("%q %q", setup.Labels[:axis], setup.Labels[axis+1:])
		if text, isKnown := textsByLabels[otherLabels]; isKnown && text != limitTexts[i] {
			return false
		}
		textsByLabels[otherLabels] = limitTexts[i]
	}
	return true
}
