// Package fleet decides how many instances a pool has and which of them fail.
//
// A scaling [Policy] receives a [Snapshot] of the recent past and returns targets. A [Fault] schedules a failure.
// Package cluster applies the decisions and reports each as an [Order]. This package has no access to instances,
// routers or future requests.
//
// A tick is one decision of a policy, and its window is the time since the previous tick. The policies utilization,
// queue and slo size a pool by its demand: the instances that the arriving requests would keep busy with full batches.
// The load of a pool is its demand ÷ its ready instances (docs/design/scaling.md).
package fleet

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/parameter"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// Policy is an autoscaler.
type Policy interface {
	// FirstMs returns the time of the first tick, or [Never].
	FirstMs() float64
	// Tick sets targets[i] to the number of ready and starting instances that s.Pools[i] should have. On entry, targets
	// holds the present numbers. Tick returns the time of the next tick. A time not after s.AtMs, such as [Never], ends
	// the ticks; a time that is not finite fails the run. s must not be retained. The run clamps each target to the
	// settings min and max, unless the policy is "planner".
	Tick(s *Snapshot, targets []int) (nextMs float64)
}

// Reporter is a [Policy] that has something to tell the user after the run.
type Reporter interface {
	Findings() metrics.Findings
}

// Fallible is a [Policy] whose ticks can fail.
type Fallible interface {
	// Outcome returns one word on why the last tick chose its targets, or "". An error ends the run.
	Outcome() (reason string, err error)
}

// Never means that there is no further tick.
const Never = -1

// None is the name of the policy that keeps a pool at its initial size.
const None = "none"

// Program is the name of a policy that is a separate program. Settings never name a command, so [New] rejects this
// name. The caller that got the command from --policy builds that policy itself.
const Program = "program"

// Setup holds the inputs for building a policy.
type Setup struct {
	Settings
	Pool PoolInfo     // the pool to scale
	All  []PoolInfo   // all pools of the service
	SLA  *metrics.SLA // nil: none
	// SaturatedQueue and SaturatedKVUsage are the waiting requests and the KV usage at which an instance's
	// saturation is 1. Zero selects llm-d's default.
	SaturatedQueue, SaturatedKVUsage float64
}

// Builder describes a named policy. New receives validated settings and reports further problems as
// a setting.Error. It may return a nil policy, which means no scaling.
type Builder struct {
	Name string
	Doc  string   // one line for `reprise catalog scaling`
	Keys []string // settings that it uses; the pool itself reads min, max and startup_ms
	New  func(Setup) (Policy, error)
	// Parameters is nil, or a struct with the defaults of the policy's own keys. Each field is a float64, an
	// int, a bool or a string, and its yaml tag names it: `yaml:"rate"` is the key policy.rate. New finds the
	// configured struct in the Parameters of its setup.
	Parameters any
}

var builders = []Builder{{
	Name: None, Doc: "keep the initial number of instances",
	New: func(Setup) (Policy, error) { return nil, nil },
}, {
	Name: Program,
	Doc:  "ask the program that --policy starts",
	Keys: []string{"min", "max", "interval_ms", "startup_ms"},
	New: func(Setup) (Policy, error) {
		needs := usererr.Needs(usererr.Words("%s %s", usererr.This, Program), "a program that scales").
			Advise("", "Add its command, such as --policy 'python3 my_scaler.py'.")
		return nil, setting.Invalid("policy", Program, needs)
	},
}}

// Register adds a value of cluster.scaling.policy. It is called from init functions.
func Register(b Builder) {
	i, exists := findBuilder(b.Name)
	if exists {
		panic("fleet: two policies are called " + b.Name)
	}
	parameter.Of(b.Parameters) // panics on an invalid struct, which is better now than in a run
	builders = slices.Insert(builders, i, b)
}

// Builders lists the policies by name.
func Builders() []Builder { return slices.Clone(builders) }

// New builds the named policy. It returns nil for [None].
func New(name string, s Setup) (Policy, error) {
	if err := s.Validate(name); err != nil {
		return nil, err
	}
	i, _ := findBuilder(name)
	s.Parameters = parameter.Fill(builders[i].Parameters, s.Parameters)
	return builders[i].New(s)
}

func findBuilder(name string) (int, bool) {
	return slices.BinarySearchFunc(builders, name, func(b Builder, name string) int {
		return cmp.Compare(b.Name, name)
	})
}
