package arrival

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// ProcessSettings choose a [Process] and its parameters.
type ProcessSettings struct {
	Process    string   `yaml:"process" json:"process" doc:"burst, constant, poisson, gamma, diurnal"`
	Rate       *float64 `yaml:"rate,omitempty" json:"rate,omitempty" doc:"mean arrivals per second; not for burst"`
	Smoothness *float64 `yaml:"smoothness,omitempty" json:"smoothness,omitempty" doc:"gamma: 1/cv², instead of cv"`
	CV         *float64 `yaml:"cv,omitempty" json:"cv,omitempty" doc:"gamma: coefficient of variation of the gaps"`
	Amplitude  *float64 `yaml:"amplitude,omitempty" json:"amplitude,omitempty" doc:"diurnal: swing as a fraction of the mean rate" null:"0.5"`
	PeriodS    *float64 `yaml:"period_s,omitempty" json:"period_s,omitempty" doc:"diurnal: length of a cycle" null:"a day"`
}

// DistributionSettings choose a [Distribution] and its parameters.
type DistributionSettings struct {
	Distribution string    `yaml:"distribution" json:"distribution" doc:"fixed, uniform, normal, lognormal, exponential, empirical"`
	Value        *float64  `yaml:"value,omitempty" json:"value,omitempty" doc:"fixed: the number"`
	Mean         *float64  `yaml:"mean,omitempty" json:"mean,omitempty" doc:"normal, lognormal, exponential: mean; uniform: middle"`
	StdDev       *float64  `yaml:"std,omitempty" json:"std,omitempty" doc:"normal, lognormal: standard deviation"`
	RangeRatio   *float64  `yaml:"range_ratio,omitempty" json:"range_ratio,omitempty" doc:"uniform: half the width, as a fraction of the mean"`
	Min          *float64  `yaml:"min,omitempty" json:"min,omitempty" doc:"lower bound"`
	Max          *float64  `yaml:"max,omitempty" json:"max,omitempty" doc:"upper bound"`
	Values       []float64 `yaml:"values,omitempty" json:"values,omitempty" doc:"empirical: the numbers"`
	Weights      []float64 `yaml:"weights,omitempty" json:"weights,omitempty" doc:"empirical: their weights" empty:"equal"`
}

// kind is a registered process or distribution.
type kind[S, P any] struct {
	about string
	needs []string // parameters that must be set
	takes []string // parameters that may be set
	// make checks the values and builds the policy. It may assume that all of needs are set.
	make func(S, *setting.Problems) P
}

// processes and distributions are the policies by name. Only init functions write
// them.
var (
	processes     = map[string]kind[ProcessSettings, Process]{}
	distributions = map[string]kind[DistributionSettings, Distribution]{}
)

// Processes and Distributions return the sorted names of the registered policies.
func Processes() []string     { return slices.Sorted(maps.Keys(processes)) }
func Distributions() []string { return slices.Sorted(maps.Keys(distributions)) }

// About returns a one-line description of a process or distribution, or "" for an unknown name.
func About(name string) string {
	if k, ok := processes[name]; ok {
		return k.about
	}
	return distributions[name].about
}

// Validate reports every invalid setting as a [setting.Error].
func (s ProcessSettings) Validate() error {
	_, err := NewProcess(s)
	return err
}

// Validate reports every invalid setting as a [setting.Error].
func (s DistributionSettings) Validate() error {
	_, err := NewDistribution(s)
	return err
}

// NewProcess returns the process that s describes.
func NewProcess(s ProcessSettings) (Process, error) {
	return build(processes, "process", s.Process, s, []parameter{
		number("rate", s.Rate),
		number("smoothness", s.Smoothness),
		number("cv", s.CV),
		number("amplitude", s.Amplitude),
		number("period_s", s.PeriodS),
	})
}

// NewDistribution returns the distribution that s describes.
func NewDistribution(s DistributionSettings) (Distribution, error) {
	return build(distributions, "distribution", s.Distribution, s, []parameter{
		number("value", s.Value),
		number("mean", s.Mean),
		number("std", s.StdDev),
		number("range_ratio", s.RangeRatio),
		number("min", s.Min),
		number("max", s.Max),
		{key: "values", set: s.Values != nil},
		{key: "weights", set: s.Weights != nil},
	})
}

// parameter is a setting that some policies have.
type parameter struct {
	key    string
	set    bool
	number float64 // 0 for lists
}

func number(key string, v *float64) parameter {
	if v == nil {
		return parameter{key: key}
	}
	return parameter{key, true, *v}
}

// build creates the named policy. It rejects missing and inapplicable parameters.
func build[S, P any](kinds map[string]kind[S, P], what, name string, s S, parameters []parameter) (P, error) {
	var p setting.Problems
	var none P
	k, known := kinds[name]
	if !known {
		invalid.CheckName(&p, what, what, name, slices.Sorted(maps.Keys(kinds))...)
		return none, p.Err()
	}

	for _, a := range parameters {
		switch {
		case a.set && !k.uses(a.key):
			unused := usererr.New("%s does not apply to the %s %s", usererr.This, name, what).
				Remedy("Remove it, or set %s to %s.", usererr.Sibling(what), usererr.Or(kindsUsing(kinds, a.key)))
			p.Add(invalid.Setting(a.key, "set", unused))
		case !a.set && slices.Contains(k.needs, a.key):
			missing := usererr.Needs("the "+name+" "+what, usererr.This)
			if a.key == "rate" {
				missing = missing.Remedy("Add the mean arrivals per second, such as %s.", usererr.This.To(2))
			}
			p.Add(invalid.Setting(a.key, "not set", missing))
		case math.IsNaN(a.number) || math.IsInf(a.number, 0):
			p.Check(false, a.key, a.number, "a finite number")
		}
	}
	if err := p.Err(); err != nil {
		return none, err
	}
	policy := k.make(s, &p)
	if err := p.Err(); err != nil {
		return none, err
	}
	return policy, nil
}

func (k kind[S, P]) uses(key string) bool {
	return slices.Contains(k.needs, key) || slices.Contains(k.takes, key)
}

// kindsUsing returns the sorted names of the kinds that have a parameter.
func kindsUsing[S, P any](kinds map[string]kind[S, P], key string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(kinds)), func(name string) bool { return !kinds[name].uses(key) })
}

const wantNotNegative = "a finite number of at least 0"

func notNegative(v float64) bool { return v >= 0 && v <= math.MaxFloat64 }

// rate validates and returns the rate of a process.
func rate(s ProcessSettings, p *setting.Problems) float64 {
	p.Check(*s.Rate >= 1e-9 && *s.Rate <= 1e9, "rate", *s.Rate, "a positive number of arrivals per second (1e-9 to 1e9)")
	return *s.Rate
}

// clip applies min and max, if they are set.
func clip(d Distribution, s DistributionSettings, p *setting.Problems) Distribution {
	if s.Min == nil && s.Max == nil {
		return d
	}
	c := Clipped{Of: d, Min: math.Inf(-1), Max: math.Inf(1)}
	if s.Min != nil {
		c.Min = *s.Min
		p.Check(c.Min >= 0, "min", c.Min, "at least 0")
	}
	if s.Max != nil {
		c.Max = *s.Max
		if c.Min > 0 {
			checkBounds(p, c.Min, c.Max)
		} else {
			p.Check(c.Max >= 0, "max", c.Max, "at least 0")
		}
	}
	return c
}

// checkBounds refuses a max below the min. Both are finite.
func checkBounds(p *setting.Problems, low, high float64) {
	if high < low {
		valid := usererr.Words("at least %v, the value of %s", low, usererr.Sibling("min"))
		p.Add(invalid.Setting("max", high, usererr.Invalid(usererr.This, high, valid)))
	}
}
