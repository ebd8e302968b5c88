package record

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/trace"
)

// draftCounts counts the draft tokens that the server accepts during a recording. It is safe for concurrent use.
type draftCounts struct {
	mu        sync.Mutex
	responses draftreuse.Count  // of the responses that count them
	atStart   *draftreuse.Count // the server's metrics; nil unless they count them
}

func (d *draftCounts) add(c draftreuse.Count) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.responses.Add(c)
}

// start takes the first reading of the page /metrics.
func (d *draftCounts) start(metrics []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.atStart = serverinfo.Drafts(serverinfo.ParseMetrics(metrics))
}

// draftsWait bounds the requests for the drafts, which delay the end of a recording.
const draftsWait = 3 * time.Second

// acceptedDrafts returns the counts for the header of the trace, or nil if the server has none.
func (r *Recorder) acceptedDrafts(ctx context.Context) *trace.Drafts {
	ctx, cancel := context.WithTimeout(ctx, draftsWait)
	defer cancel()
	get := func(page string) []byte {
		text, _, _ := r.getWithin(ctx, page) // without the page, less is known
		return text
	}
	d := &r.drafts
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &d.responses
	if d.atStart != nil {
		c = draftreuse.Between(d.atStart, serverinfo.Drafts(serverinfo.ParseMetrics(get("/metrics"))))
	}
	if c == nil || c.Outputs == 0 || !r.opts.DescribeServer {
		return nil
	}
	return &trace.Drafts{Server: serverinfo.Identity(r.opts.Upstream.Host, get), Accepted: c.Accepted, Outputs: c.Outputs}
}
