package policy

import "github.com/reprise-sim/reprise/metrics"

// Unused is the finding of a run that has a program and no role for it. A study keeps it only if all
// its trials have it.
var Unused = metrics.NoEffect("--policy", "the run gives the program none of its roles")
