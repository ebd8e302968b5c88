package space

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// Constraints say which fleets the user allows.
type Constraints struct {
	Base   *config.Base
	GPUs   []string   // the values of the first axis, or nil for the GPU of Base
	Axes   sweep.Grid // the further axes, or nil for the default ones
	Also   sweep.Grid // axes that are searched in addition
	Levers []string   // the names of the levers that the winner may use
	// Borders are prompt lengths at which to try two buckets. AutoBorders takes them from the trace.
	Borders     []int
	AutoBorders bool
	MaxGPUs     int
	// TunesAutoscaler says that the best fleet may get an autoscaler, for which the keys of cluster.scaling count.
	TunesAutoscaler bool
}

// Scope holds what decides which shapes exist: the user's constraints and the traffic. It never changes. One scope
// gives several spaces: one for the answer, and others such as one for each lever whose saving is computed.
type Scope struct {
	Constraints

	// Lab builds and runs the trials.
	Lab              *sweep.TrialBuilder
	Fixed            *config.Base // Base without scaling and faults
	Traffic          *Traffic
	admittedLevers   []*leverRule             // the levers that may win
	bucketAxisValues []keys.Value             // the values that the borders add to the axis of pools
	bordersByLabel   map[string]*study.Border // by the labels of those values
	heldGPUs         Labels                   // see [Scope.WithGPUsOf]
	chosenDrafts     *int                     // see [Scope.NumDrafts]
	startUpCache     *sync.Map                // see [Scope.cachedStartUp]
}

// NewScope reads the trace, which the trial builder must have opened, and checks the user's axes.
func NewScope(trialBuilder *sweep.TrialBuilder, c Constraints) (s *Scope, err error) {
	s = &Scope{
		Constraints:    c,
		Lab:            trialBuilder,
		Fixed:          withoutScalingAndFaults(c.Base),
		admittedLevers: leversNamed(c.Levers),
		startUpCache:   &sync.Map{},
	}
	s.Traffic, err = readTraffic(trialBuilder.Trace(c.Base), c.Base.Written())
	if err != nil {
		return nil, err
	}

	repeats := float64(trialBuilder.Repeats(c.Base))
	s.Traffic.Calls *= repeats
	s.Traffic.Tasks *= repeats
	s.bucketAxisValues, s.bordersByLabel, err = s.bucketValues()
	if err != nil {
		return nil, err
	}

	userAxes := s.UserAxes()
	if s.bucketAxisValues != nil {
		userAxes = append(userAxes, keys.Axis{Name: PoolsAxis, At: "--borders", Values: s.bucketAxisValues})
	}
	if err := userAxes.Check(s.Fixed); err != nil {
		return s, err
	}
	return s, slices.Concat(c.Axes, c.Also).CheckDrafts(s.Fixed)
}

// WithBase returns the scope of a configuration that differs only in its load or in its limits on calls.
func (s *Scope) WithBase(b *config.Base) *Scope {
	other := *s
	other.Base = b
	other.Fixed = withoutScalingAndFaults(b)
	return &other
}

// WithMaxGPUs returns the scope with another limit on the GPUs of a fleet.
func (s *Scope) WithMaxGPUs(gpus int) *Scope {
	other := *s
	other.MaxGPUs = gpus
	return &other
}

// WithGPUsOf returns the scope in which each axis that chooses a GPU keeps only the value of a shape.
func (s *Scope) WithGPUsOf(shape *Shape) *Scope {
	other := *s
	other.heldGPUs = Labels{}
	for _, axis := range s.UserAxes() {
		if strings.HasSuffix(axis.Name, tunable.GPU) || (sweep.Grid{axis}).Sets(s.Fixed, tunable.GPU) {
			other.heldGPUs[axis.Name] = shape.labels[axis.Name]
		}
	}
	return &other
}

// List returns the shapes that can run, with each combination of the admitted levers. An axis that has a
// value in heldValues keeps only that one; heldValues may be nil.
func (s *Scope) List(ctx context.Context, heldValues Labels) (*Space, error) {
	sp, err := s.newSpace(ctx, leverCombinations(s.admittedLevers), heldValues)
	if err != nil {
		return nil, err
	}
	return sp, s.validateSpace(ctx, sp)
}

// SearchesDefaults reports whether the default axes are searched, and not those of the user or of a
// deployment's files.
func (s *Scope) SearchesDefaults() bool { return s.Axes == nil && s.Base.Deployment() == nil }

// UserAxes returns the GPUs and the axes that the user has named.
func (s *Scope) UserAxes() (g sweep.Grid) {
	namedAxes, gpus := slices.Concat(s.Axes, s.Also), s.GPUs
	if gpu := s.Fixed.Written().Latency.GPU; gpus == nil && gpu != "" && !namedAxes.Sets(s.Fixed, tunable.GPU) {
		gpus = []string{gpu}
	}
	if gpus != nil {
		g = append(g, axisOf(tunable.GPU, gpus...))
		g[0].At = "--gpu"
	}

	g = append(g, s.Axes...)
	for _, axis := range s.Also {
		// --also adds to the values of a default axis. The empty value sets nothing,
		// so the default values are searched too.
		if s.Axes == nil && slices.Contains(DefaultAxisKeys(s.Fixed.Written().Engine.Backend), axis.Name) {
			axis.Values = slices.Insert(slices.Clone(axis.Values), 0, keys.Value{})
		}
		if sweep.IsDraftsAxis(axis) {
			axis = s.withTodaysDrafts(axis)
		}
		g = append(g, axis)
	}
	return g
}

// DefaultAxisKeys returns the keys for which the default search has values of its own under an engine.
func DefaultAxisKeys(backend string) []string {
	axisKeys := []string{tunable.Router, tunable.TensorParallel, tunable.MaxLoRAs}
	for _, axis := range engineAxes {
		key, _ := axis.key(backend)
		axisKeys = append(axisKeys, key)
	}
	return axisKeys
}

// IsOwnAxis reports whether the user has named an axis.
func (s *Scope) IsOwnAxis(name string) bool {
	return slices.Contains(s.UserAxes().Names(), name) ||
		slices.ContainsFunc(s.admittedLevers, func(l *leverRule) bool { return l.Key == name })
}

var scalingOrFaultsPattern = lazyregexp.New(`^cluster\.(faults|(.*\.)?scaling)\b`)

func withoutScalingAndFaults(b *config.Base) *config.Base {
	return b.Without(append(scalingAndFaultPaths(b), "cluster.scaling", "cluster.faults")...)
}

// scalingAndFaultPaths returns the sections in which a configuration scales its fleet or gives it faults.
func scalingAndFaultPaths(b *config.Base) (paths []string) {
	for _, leaf := range b.Leaves() {
		path := scalingOrFaultsPattern.FindString(leaf.Path)
		isEmpty := slices.Contains([]string{"null", "[]", `"none"`}, string(leaf.Value))
		if path != "" && !isEmpty && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// RemovedChanges warns that the user's autoscaling and faults have no effect, since no candidate has them.
func (s *Scope) RemovedChanges() (findings metrics.Findings) {
	for _, path := range scalingAndFaultPaths(s.Base) {
		// Today's deployment and the search for a threshold have their own warnings.
		if path == "cluster.scaling" && (s.TunesAutoscaler || s.hasOnlyUnsimulatedScaling()) {
			continue
		}

		remedy := "to choose the threshold of a KEDA or HPA trigger, add --also autoscaler"
		if HasOwnPools(s.Base) {
			remedy = "to size an autoscaled fleet, give reprise sweep the key " + path + ".max as an axis"
		}
		if s.Base.Written().Cluster.Scaling.Policy == "planner" {
			remedy = "to size an autoscaled fleet, give reprise sweep the key cluster.scaling.planner.max_gpu_budget as an axis"
		}
		if path == "cluster.faults" {
			remedy = "to size a fleet that survives them, use reprise sweep --vary instances"
		}
		findings.Add("no_effect",
			"%s has no effect on the answer, because the search tries only fixed fleets without faults. %s",
			path, advice.On("", "%s", human.Sentence(remedy)))
	}
	return findings
}

// hasOnlyUnsimulatedScaling reports whether all keys of cluster.scaling come from an autoscaler in the deployment's
// files that even the run of today's deployment does not simulate.
func (s *Scope) hasOnlyUnsimulatedScaling() bool {
	today, err := s.AsDeployed()
	if err != nil || s.Base.Deployment() == nil {
		return false
	}

	point, err := today.Resolve()
	return err == nil && keys.Diff(point.Cluster.Scaling, config.Defaults().Cluster.Scaling) == nil
}

// HasBorders reports whether fleets with two buckets are tried, as --borders asks.
func (s *Scope) HasBorders() bool { return s.bucketAxisValues != nil }

// Border returns the bucket border for a label of [PoolsAxis], or nil.
func (s *Scope) Border(label string) *study.Border { return s.bordersByLabel[label] }
