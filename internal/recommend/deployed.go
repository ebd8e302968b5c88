package recommend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/sweep"
)

// editableAxes returns the default axes for a deployment's files: what other values in them can reach,
// and the other routers as advice. The files' own value comes first, so that a tie changes nothing.
func (s *Study) editableAxes() (g sweep.Grid) {
	d := s.Base.Deployment()
	for _, axis := range s.routers() {
		mode := s.fixed.Written().Cluster.Router.Mode
		if own, ok := poolSettings(s.fixed, sectionOf(d.Pools[0].Role))[routerKey]; ok {
			mode = unquoted(own)
		}
		g = append(g, withOwnValue(axis, mode))
	}
	for i, p := range d.Pools {
		if d.Sites[i].Pods > 1 { // another layout would need other pods, and other flags to join them
			continue
		}
		prefix := ""
		if p.Role != "" {
			prefix = sectionOf(p.Role) + "."
		}
		for _, axis := range s.layouts(prefix) {
			g = append(g, withOwnValue(axis, s.ownLayout(sectionOf(p.Role), axis.Name == prefix+tpKey)))
		}
	}
	if len(d.Pools) == 1 {
		for _, axis := range s.budgets() {
			g = append(g, withOwnValue(axis, cmp.Or(string(poolSettings(s.fixed, sectionOf(""))[s.budgetKey()]), defaultBudget)))
		}
	}
	return g
}

// withOwnValue begins an axis with the value that sets nothing, in place of that with the same label.
func withOwnValue(axis keys.Axis, label string) keys.Axis {
	others := slices.DeleteFunc(axis.Values, func(v keys.Value) bool { return v.Label == label || v.Set == nil })
	axis.Values = append([]keys.Value{{Label: label}}, others...)
	return axis
}

// ownLayout returns the label of the layout that a pool has today.
func (s *Study) ownLayout(section string, onlyTP bool) string {
	settings := poolSettings(s.fixed, section)
	size := func(key string) int {
		n := 1
		_ = json.Unmarshal(settings[key], &n) // one that is not set stays 1
		return max(1, n)
	}
	ep := size(epKey)
	if settings[epKey] == nil && string(settings[allEPKey]) == "true" {
		ep = size(tpKey) * size(dpKey)
	}
	if onlyTP {
		return fmt.Sprint(size(tpKey))
	}
	return layoutLabel(size(tpKey), size(dpKey), ep)
}

// sectionOf returns the section of the pool with a role.
func sectionOf(role string) string { return strings.TrimSuffix("cluster."+role, ".") }

func unquoted(value json.RawMessage) string { return strings.Trim(string(value), `"`) }

// poolSettings returns the keys that are set for the servers and the router of a pool, by their common names.
func poolSettings(b *config.Base, section string) map[string]json.RawMessage {
	settings := map[string]json.RawMessage{}
	leaves := b.Leaves()
	prefix := ""
	for part := range strings.SplitSeq(section+".", ".") { // inner sections override outer ones
		for _, l := range leaves {
			key, within := strings.CutPrefix(l.Path, prefix)
			switch first, _, nested := strings.Cut(key, "."); {
			case !within || !nested:
			case first == "engine", first == "latency":
				settings[key] = l.Value
			case first == "cache", first == "router":
				settings["cluster."+key] = l.Value
			}
		}
		prefix += part + "."
	}
	return settings
}

// isAdvisory reports whether a choice of the grid may only be shown, because it has another router than
// the deployment's files.
func (s *Study) isAdvisory(choice []int) bool {
	axis := slices.Index(s.grid.Names(), routerKey)
	return s.Base.Deployment() != nil && s.Axes == nil && axis >= 0 && choice[axis] > 0
}

// keepsPods returns why the default search leaves out a plan that the deployment's pods cannot hold.
func (s *Study) keepsPods(plan *run.Plan) error {
	d := s.Base.Deployment()
	if d == nil || s.Axes != nil || s.fixed.Fixes(tpKey) || len(plan.Pools) != len(d.Pools) {
		return nil
	}
	for i, site := range d.Sites {
		p := &plan.Pools[i]
		if gpus := int(p.GPUs()); site.Pods == 1 && gpus > d.Pools[i].Command().GPUs() && !site.Holds(p.GPU, gpus) {
			return &tooSmall{kind: "pods", text: fmt.Sprintf("One pod cannot hold %s; --vary tp tries it anyway.", human.Plural(gpus, "GPU"))}
		}
	}
	return nil
}

// asDeployed returns today's configuration. If a deployment's files name a GPU, it has that one, and not
// the first of those to choose from.
func (s *Study) asDeployed() *config.Base {
	b, d := s.Base, s.Base.Deployment()
	if d == nil || !isRoofline(b) {
		return b
	}
	for i, site := range d.Sites {
		section := sectionOf(d.Pools[i].Role)
		chosen, _ := b.Loader().GPU(unquoted(poolSettings(b, section)[gpuKey])) // an unknown one has no name
		if site.GPU == "" || site.GPU == chosen.Name {
			continue
		}
		key := gpuKey
		if len(d.Pools) > 1 {
			key = section + "." + gpuKey
		}
		b, _ = b.Without("cluster.usd_per_gpu_hour").With(set(key, site.GPU)) // a valid assignment; the price is another GPU's
	}
	return b
}
