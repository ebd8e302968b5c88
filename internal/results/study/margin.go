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
