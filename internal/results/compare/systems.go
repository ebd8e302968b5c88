package compare

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/runs"
)

// Systems is like [Runs], but never averages runs of different systems. It compares each system among
// the new runs with each among the base runs.
func Systems(base, new []*runs.Run, o Options) (results []*Result, err error) {
	news := bySystem(new)
	for _, a := range bySystem(base) {
		for _, b := range news {
			r, err := Runs(a, b, o)
			if err != nil {
				return nil, err
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// bySystem groups runs in the order of their first appearance.
func bySystem(all []*runs.Run) (systems [][]*runs.Run) {
	for _, r := range all {
		i := slices.IndexFunc(systems, func(s []*runs.Run) bool { return sameSystem(s[0], r) })
		if i < 0 {
			i, systems = len(systems), append(systems, nil)
		}
		systems[i] = append(systems[i], r)
	}
	return systems
}

// sameSystem reports whether two runs are repetitions, or differ only in seeds and in the version of
// Reprise. Repetitions may have other addresses, since a server can be restarted between them.
func sameSystem(a, b *runs.Run) bool {
	if a.IsRepetition() && b.IsRepetition() && filepath.Dir(a.Dir) == filepath.Dir(b.Dir) {
		return true
	}
	pair := &comparison{all: []*run{{Run: a}, {Run: b, side: 1}}}
	return a.IsLive() == b.IsLive() && !slices.ContainsFunc(pair.changedSettings(), func(d Difference) bool {
		return d.Base != d.New && d.What != "reprise" && !slices.Contains(sizedAtStart, d.What) && !strings.HasSuffix(d.What, "seed")
	})
}
