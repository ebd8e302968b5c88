// Package tier names the places from which a prompt's cached blocks can come.
//
// The cache finds blocks by tier, the cluster moves them, and the metrics count them. All of them
// keep arrays that a [Tier] indexes.
package tier

// Tier is a level of the KV cache. Nearer tiers come first, as in the columns of the outputs.
type Tier uint8

const (
	Device Tier = iota // the rank's own pool, from which nothing is loaded
	Host               // the rank's host memory
	Store              // a store that instances share
	Remote             // another instance
	Count
)

var names = [Count]struct{ key, label, place string }{
	Device: {"l0_blocks", "GPU", "GPU memory"},
	Host:   {"l1_blocks", "CPU", "CPU offload"},
	Store:  {"storage_blocks", "store", "the shared store"},
	Remote: {"remote_blocks", "remote", "other instances"},
}

// Shown lists the tiers that a run's outputs name. The store is among them only if the run has one.
func Shown(hasStore bool) []Tier {
	if hasStore {
		return []Tier{Device, Host, Store, Remote}
	}
	return []Tier{Device, Host, Remote}
}

// Key returns the name of the tier's blocks, as a column of per_request.csv and in summary.json.
func (t Tier) Key() string { return names[t].key }

// String returns the header of the tier's column on a screen.
func (t Tier) String() string { return names[t].label }

// Place returns the words that follow "from" in a sentence.
func (t Tier) Place() string { return names[t].place }
