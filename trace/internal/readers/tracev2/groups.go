package tracev2

import (
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// member is a session or a single request. BLIS gives each at most one prefix group, and
// groups do not nest, so they keep only a part of a tree of prefixes.
type member struct {
	blocks  []uint64 // common prefix of all its prompts
	prompts int      // rows that get the prefix

	group  string // "" if ungrouped
	length int    // length of the group's prefix, in blocks
}

// add records another prompt.
func (m *member) add(blocks []uint64) {
	m.prompts++
	if m.prompts == 1 {
		m.blocks = blocks
	}
	m.blocks = m.blocks[:lists.CommonPrefixLen(m.blocks, blocks)]
}

// grouping counts the groups so far.
type grouping struct{ groups int }

// assignGroups puts members with a common prefix into groups.
func assignGroups(members []*member) {
	if len(members) > 0 {
		slices.SortStableFunc(members, func(a, b *member) int { return slices.Compare(a.blocks, b.blocks) })
		new(grouping).assign(members, 0)
	}
}

// assign groups the sorted members of a subtree, deepest prefixes first, and returns those that
// reuse more blocks under the parent's prefix of outer blocks.
func (g *grouping) assign(members []*member, outer int) (free []*member) {
	length := outer + lists.CommonPrefixLen(members[0].blocks[outer:], members[len(members)-1].blocks[outer:])
	for len(members) > 0 && len(members[0].blocks) == length {
		free, members = append(free, members[0]), members[1:]
	}
	for len(members) > 0 {
		n := 1
		for n < len(members) && members[n].blocks[length] == members[0].blocks[length] {
			n++
		}
		free, members = append(free, g.assign(members[:n], length)...), members[n:]
	}
	prompts := 0
	for _, m := range free {
		prompts += m.prompts
	}
	if (prompts-1)*length <= prompts*outer { // the first prompt of a group reuses nothing
		return free
	}
	g.groups++
	for _, m := range free {
		m.group, m.length = "prefix_"+strconv.Itoa(g.groups), length
	}
	return nil
}
