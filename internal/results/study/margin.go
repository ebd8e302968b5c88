package study

// DefaultMargin is the fraction by which a search assumes that servers are slower than predicted, unless the user gives
// another. It covers four fifths of the measured servers of dense models (docs/accuracy.md).
const DefaultMargin = 0.15

// DroppedMargin is a margin with which a search began although the user gave none, and why the answer lacks it.
type DroppedMargin struct {
	Margin float64         `json:"margin"`
	Reason MarginObjection `json:"reason"`
}

// MarginObjection is a reason to search again with a smaller margin. It is "" if there is none.
type MarginObjection string

// The objections.
const (
	NoFleetHolds MarginObjection = "no_fleet"
	// ExceedsAutoscaler says that the fleet has more instances than the maximum of the autoscaler that is to be tuned.
	ExceedsAutoscaler MarginObjection = "autoscaler_max"
	// TodaySuffices says that the answer costs more than today's fleet, which lacks only the margin, and whose log meets
	// the SLO at this load.
	TodaySuffices MarginObjection = "today_suffices"
)

// DoubtedFit is a correction that is in doubt, and so may not lower the default margin.
type DoubtedFit struct {
	File string `json:"file"`
	// Margin takes the corrected speed to the uncorrected one with [DefaultMargin], in whole percent.
	Margin float64 `json:"margin"`
	// CoversMisfit is set if Margin is instead the error that the fit has left in a measured TPOT, because that is larger.
	CoversMisfit bool `json:"covers_misfit,omitempty"`
	// The answer has that margin unless this is set.
	Objection MarginObjection `json:"objection,omitempty"`
}

// MaxMargin is the largest margin that a user can state.
const MaxMargin = 1.0

// MeasuredSlowdown says that the user's own measurements show servers that are slower than [DefaultMargin] allows for.
type MeasuredSlowdown struct {
	OfMetrics bool    `json:"of_metrics"` // false for a request log
	TPOTRatio float64 `json:"tpot_ratio"` // the measured TPOT of today's fleet, divided by the simulated one
	// OfEarlierSearch reports that the slowdown is taken from the search that has written the configuration.
	OfEarlierSearch bool `json:"of_earlier_search,omitempty"`
	// Earlier is the smaller or sounder slowdown of that search, if this one is of newer measurements.
	Earlier *MeasuredSlowdown `json:"earlier,omitempty"`
	// AssumedGPU is the GPU type that was taken for today's, if the question names several.
	AssumedGPU string `json:"assumed_gpu,omitempty"`
	// Margin covers the factor of a fit to the measurements, in whole percent. It is nil if the fit was refused.
	Margin *float64 `json:"margin"`

	// The answer has that margin unless one of these is set. Doubt is [FitRefused], [HasCorrection], or the code of a finding
	// of the fit.
	Doubt     string          `json:"doubt,omitempty"`
	Objection MarginObjection `json:"objection,omitempty"`

	// Fleet is the fleet for such servers, or nil if none was found. It is sought only if [MeasuredSlowdown.NeedsFleet].
	Fleet *Fleet `json:"fleet,omitempty"`
	// Changes holds, by axis, the values in which Fleet differs from the best fleet.
	Changes map[string]string `json:"changes,omitempty"`
	// ByChance is for Fleet what [Sensitivity].SlowerByChance is for that fleet.
	ByChance bool `json:"by_chance,omitempty"`
}

// FitRefused is the [MeasuredSlowdown].Doubt of measurements to which no correction could be fitted.
const FitRefused = "refused"

// HasCorrection is the [MeasuredSlowdown].Doubt of sound measurements that are slower than the search's correction. Their
// ratio and their margin come on top of that correction.
const HasCorrection = "corrected"

// IsCovered reports whether the slowdown has become the margin.
func (m *MeasuredSlowdown) IsCovered() bool { return m.Doubt == "" && m.Objection == "" }

// Covered returns the slowdown that has become the margin: this one, the earlier one, or nil. m may be nil.
func (m *MeasuredSlowdown) Covered() *MeasuredSlowdown {
	if m == nil || (m.IsCovered() && m.Margin != nil) {
		return m
	}
	return m.Earlier.Covered()
}

// NeedsFleet reports whether the answer lacks a margin that the user could state. m may be nil.
func (m *MeasuredSlowdown) NeedsFleet() bool {
	return m != nil && !m.IsCovered() && m.Margin != nil && *m.Margin <= MaxMargin
}
