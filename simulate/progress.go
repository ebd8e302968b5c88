package simulate

import (
	"slices"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/metrics"
)

// progress tracks calls whose partial output another node of their task waits for, such as a tool that starts while the
// model still writes. From the first such call on, the loop stops after every pass, to count the tokens on time.
type progress struct {
	calls  []followed
	runs   map[int32]cluster.Run // by row: tokens that are not in the row yet; nil until the first such call
	looked []*cluster.Instance   // the instances whose tokens this update has put into runs
	ms     []float64             // scratch: the times of a call's new tokens
}

// followed is a call whose tokens are counted.
type followed struct {
	row            int32
	on             *cluster.Instance // where it was last seen; nil: nowhere yet
	passes, tokens int               // the instance's completed passes and the call's tokens, at the last update
}

// hasMoved reports whether the row names another instance than c.on, as it may after a retry.
func (c *followed) hasMoved(row *metrics.Row) bool {
	return c.on.ID() != row.Instance || c.on.Bucket() != row.Bucket || c.on.Pool() != row.Pool()
}

// listen makes all current and future instances stop after each pass.
func (l *Loop) listen() {
	for _, in := range l.Service.Instances() {
		in.Listen()
	}
	if l.fleet != nil {
		l.fleet.Listen()
	}
}

// follow starts counting a call's tokens if a node waits for its partial output.
func (l *Loop) follow(row int32) {
	if l.Driver.WantsProgress(row) == 0 {
		return
	}
	p := &l.progress
	if p.runs == nil {
		p.runs = map[int32]cluster.Run{}
		l.listen()
	}
	p.calls = append(p.calls, followed{row: row})
}

// forget stops counting for a call that has ended.
func (p *progress) forget(row int32) {
	p.calls = slices.DeleteFunc(p.calls, func(c followed) bool { return c.row == row })
}

// reportProgress tells the driver how many tokens the followed calls have at nowMs.
func (l *Loop) reportProgress(nowMs float64) {
	p := &l.progress
	clear(p.runs)
	p.looked = p.looked[:0]
	for i := range p.calls {
		c := &p.calls[i]
		row := l.Ledger.Row(c.row)
		if c.on == nil || c.hasMoved(row) {
			at := l.position(row)
			if at < 0 {
				continue
			}
			c.on, c.passes = l.Service.Instances()[at], 0
		}
		if c.on.Complete() == c.passes || row.Status != metrics.Open { // no pass has completed since the last update
			continue
		}
		if !slices.Contains(p.looked, c.on) {
			c.on.OpenRuns(p.runs)
			p.looked = append(p.looked, c.on)
		}
		p.ms = c.on.TokenMs(p.ms[:0], c.row, p.runs[c.row], c.tokens)
		c.passes = c.on.Complete()
		c.tokens += len(p.ms)
		l.Driver.Progress(c.row, int32(c.tokens), nowMs)
	}
}
