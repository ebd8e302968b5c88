package invalid

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/spelling"
)

// A message lists up to mostListed names in full, and otherwise the nearestListed nearest.
const mostListed, nearestListed = 9, 4

// Among lists the valid names for a message about a word that is none of them. Of many names it gives
// the nearest few, and the command that lists them all, unless that is "".
func Among(word string, names []string, command string) string {
	if len(names) <= mostListed {
		return strings.Join(names, ", ")
	}
	nearest := spelling.NearestByBeginning(strings.ToLower(word), names)[:nearestListed]
	few := fmt.Sprintf("%s and %d more", strings.Join(nearest, ", "), len(names)-nearestListed)
	if command == "" {
		return few
	}
	return few + " (see: " + command + ")"
}
