// Package study defines what reprise sweep and reprise recommend store: a [Trial] for each run, the
// [Results] of all points, and a [Sweep] or a [Recommendation] that sums them up.
//
// It runs nothing. docs/outputs.md describes the files.
package study

// The names in the folder of a sweep or a recommendation.
const (
	TrialsDir          = "trials"
	ResultsFile        = "results.csv"
	SweepFile          = "sweep.json"
	RecommendationFile = "recommendation.json"
	BestTrialFile      = "best-trial.yaml"
	LongerRunFile      = "longer-run.yaml"
	ConfigFile         = "config.yaml"
	LaunchFile         = "launch.sh"
)

// The schemas of the JSON files, which all have this version.
const (
	SweepSchema          = "reprise.sweep"
	RecommendationSchema = "reprise.recommendation"
	Version              = 1
)
