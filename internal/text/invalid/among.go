package invalid

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/setting"
)

// A message lists up to mostListed names in full, and otherwise the nearestListed nearest.
const mostListed, nearestListed = 9, 4

// Among lists the valid names for a message about a word that is none of them. Of many names it gives
// the nearest few, and the command that lists them all, unless that is "".
func Among(word string, names []string, command string) string {
	if len(names) <= mostListed {
		return strings.Join(names, ", ")
	}
	nearest := byBeginning(strings.ToLower(word), names)[:nearestListed]
	few := fmt.Sprintf("%s and %d more", strings.Join(nearest, ", "), len(names)-nearestListed)
	if command == "" {
		return few
	}
	return few + " (see: " + command + ")"
}

// byBeginning sorts names by how near their beginnings are to a word, so that "h900" finds "h100-sxm".
func byBeginning(word string, names []string) []string {
	beginning := func(name string) string { return name[:min(len(name), len(word))] }
	sorted := setting.Nearest(word, names)
	var beginnings []string
	for _, name := range sorted {
		beginnings = append(beginnings, beginning(name))
	}
	beginnings = setting.Nearest(word, beginnings)
	slices.SortStableFunc(sorted, func(a, b string) int {
		return slices.Index(beginnings, beginning(a)) - slices.Index(beginnings, beginning(b))
	})
	return sorted
}
