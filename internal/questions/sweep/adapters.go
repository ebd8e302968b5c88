package sweep

import (
	"strconv"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/trace"
)

// MoreAdapterSlots returns the larger numbers of LoRA slots that are worth a trial for a pool of a plan. They double the
// pool's slots, and end with the number at which no call of the trace can lack one. Both engines accept any number.
func MoreAdapterSlots(plan *run.Plan, pool *run.Pool, t trace.Trace) (counts []int) {
	slots := pool.Engine.MaxLoRAs
	adapters, err := plan.AdaptersOf(t)
	if slots == 0 || err != nil { // any trial reports that error
		return nil
	}

	enoughSlots := len(adapters.Names)
	if adapters.HasBaseCalls && pool.Engine.Backend == "sglang" { // its base model takes a slot
		enoughSlots++
	}
	for slots < enoughSlots {
		slots = min(2*slots, enoughSlots)
		counts = append(counts, slots)
	}
	return counts
}

// ConfigFile returns a configuration of the point as a file for a study's folder. No key holds the names of a server
// command's LoRA adapters, so the file states their number.
func (p *Point) ConfigFile(b *config.Base, dir string) []byte {
	b = p.withKeptTrace(b, dir)
	if p.trace == nil {
		return b.YAML(dir)
	}

	adapters, err := p.Plan.AdaptersOf(p.trace)
	if err != nil || len(adapters.Names) == 0 || p.trace.Report().HasAdapters {
		return b.YAML(dir)
	}

	comment := ""
	if !adapters.IsDrawn {
		comment = "# Only the server command says which of the trace's models are LoRA adapters.\n" +
			"# Give --server-command again, or else the requests draw their adapters evenly.\n"
	}
	b, _ = b.With(newAssignment("trace.adapters", strconv.Itoa(len(adapters.Names)))) // a valid assignment
	return append([]byte(comment), b.YAML(dir)...)
}
