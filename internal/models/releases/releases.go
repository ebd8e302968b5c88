// Package releases reads versions, and says which releases of vLLM and SGLang each rule set stands for.
package releases

import (
	"fmt"
	"slices"
	"strings"
)

// ruleSet is a value of engine.rules with the releases that get it.
type ruleSet struct {
	name     string
	first    Release // nil for an engine's oldest rules, which also stand for all earlier releases
	followed Release // the release that the rules were compared with; nil for an engine's newest rules
}

func (s ruleSet) isOf(backend string) bool { return strings.HasPrefix(s.name, backend+"-") }

// isNamedAfter reports whether the name has the major and minor number of a release.
func (s ruleSet) isNamedAfter(r Release) bool {
	return strings.Contains(s.name+".", fmt.Sprintf("-%d.%d.", r[0], r[1]))
}

// ruleSets lists each engine's newest rules first.
var ruleSets = []ruleSet{
	{name: "vllm-0.36", first: Release{0, 36, 0}},
	{name: "vllm-0.35", first: Release{0, 34, 0}, followed: Release{0, 35, 0}}, // 0.34 divides its memory as 0.35 does
	{name: "vllm-0.32", followed: Release{0, 32, 0}},

	{name: "sglang-1.0", first: Release{1, 0, 2}},
	{name: "sglang-1.0.1", first: Release{1, 0, 0}, followed: Release{1, 0, 1}},
	{name: "sglang-0.5", followed: Release{0, 5, 23}},
}

// RuleSetsOf returns the names of the rules for the versions of an engine, from the newest.
func RuleSetsOf(backend string) (names []string) {
	for _, set := range ruleSets {
		if set.isOf(backend) {
			names = append(names, set.name)
		}
	}
	return names
}

// RulesFor returns the rules for a version of an engine, or "" if its rules have no versions. It also reports whether
// the rules are named after the version's major and minor number.
func RulesFor(backend, version string) (rules string, isExact bool) {
	stated := OfEngine(version)
	for _, set := range ruleSets {
		if set.isOf(backend) && slices.Compare(stated, set.first) >= 0 {
			return set.name, stated != nil && set.isNamedAfter(stated)
		}
	}
	return "", false
}

// Engine is what is known of an engine's release. Without a version or older rules, it is the newest.
type Engine struct{ Version, Rules string }

// IsSince reports whether the engine is known to be of a release or a later one.
func (e Engine) IsSince(numbers ...int) bool {
	earliest, latest := e.bounds()
	return latest == nil || slices.Compare(earliest, numbers) >= 0
}

// IsUpTo reports whether the engine is known to be of a release or an earlier one.
func (e Engine) IsUpTo(numbers ...int) bool {
	_, latest := e.bounds()
	return latest != nil && slices.Compare(latest, numbers) <= 0
}

// Simulated returns the release of the engine's version, or else the one that its rules follow. It is nil for the newest.
func (e Engine) Simulated() Release {
	_, latest := e.bounds()
	return latest
}

// bounds returns the releases between which the engine's lies. latest is nil for the newest.
func (e Engine) bounds() (earliest, latest Release) {
	if stated := OfEngine(e.Version); stated != nil {
		return stated, stated
	}

	for _, set := range ruleSets {
		if set.name == e.Rules {
			return set.first, set.followed
		}
	}
	return nil, nil
}
