package explain

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/rundir"
)

// layer is a bucket or a pool, which may have an engine and a router of its own.
type layer struct {
	Name            string
	Engine          *blocks
	Router          *routing.Settings
	Prefill, Decode *layer
}

// layers returns the bucket of the decision, and its pool or else the bucket again.
func (s *Story) layers() (bucket, pool *layer) {
	c, d := &s.settings.Cluster, &s.Decision
	bucket = &layer{Prefill: c.Prefill, Decode: c.Decode}
	for _, b := range c.Buckets {
		if d.ChosenBucketName != nil && b.Name == *d.ChosenBucketName {
			bucket = &b
		}
	}
	return bucket, cmp.Or(map[string]*layer{"prefill": bucket.Prefill, "decode": bucket.Decode}[d.Pool], bucket)
}

// router returns the router that made the decision.
func (s *Story) router() *routing.Settings {
	bucket, pool := s.layers()
	return cmp.Or(pool.Router, bucket.Router, s.settings.Router, &s.settings.Cluster.Router)
}

// blockSize returns the tokens in a KV block of the pool that took the request.
func (s *Story) blockSize() int32 {
	bucket, pool := s.layers()
	e := cmp.Or(pool.Engine, bucket.Engine, &s.settings.Engine)
	return e.BlockSize * max(1, e.DCP)
}

// eventful reports whether the record shows more than a single, immediate placement.
func eventful(r *rundir.Record) bool {
	if r == nil {
		return false
	}
	hasNoInstance := r.Instance < 0 && r.BucketName != ""
	return r.Handoff != nil || r.Loss != nil || r.RouterQueueMs > 0 || hasNoInstance
}

// findLater reads the decisions after the first: the second pool of a pair, and retries.
func (s *Story) findLater(run *rundir.Run) error {
	if s.Record != nil && !eventful(s.Record) {
		return nil
	}
	f, err := os.Open(filepath.Join(run.Dir, rundir.RoutingFile))
	if err != nil {
		return err
	}
	defer f.Close()
	name, _ := json.Marshal(s.Decision.RequestID)
	_, err = findLine(f, func(line []byte) (bool, error) {
		var d routing.Decision
		mayBeAnother := bytes.Contains(line, name) && !bytes.Equal(line, s.line)
		if mayBeAnother && json.Unmarshal(line, &d) == nil && d.RequestID == s.Decision.RequestID {
			s.Later, s.laterLines = append(s.Later, d), append(s.laterLines, line)
		}
		return false, nil
	})
	return err
}

// choices describes every routing decision for the request.
func (s *Story) choices(b *page) {
	if s.unlogged {
		say(b, "The run logged no routing decision for it (see output.routing_log).")
		return
	}
	s.bucketChoice(b)
	for _, d := range append([]routing.Decision{s.Decision}, s.Later...) {
		one := Story{Decision: d, settings: s.settings}
		if d.GlobalReason == routing.Retry {
			b.WriteByte('\n')
			say(b, "At %s ms it was placed again, with %s to compute.", number(d.TimeMs), human.Plural(d.InputLength, "token"))
		}
		queueing(b, &d)
		one.instanceChoice(b)
		if d.Pool != "decode" {
			one.prefixes(b)
		}
	}
}

// loss describes when the request lost its instance, and what that cost.
func loss(b *page, r *rundir.Record) {
	l := r.Loss
	if l == nil {
		return
	}
	when := "its instance"
	if l.Instance >= 0 {
		when = fmt.Sprintf("its instance, %d, at %s ms", l.Instance, exact(l.AtMs))
	}
	if !r.Resumed() {
		say(b, "It lost %s and was not placed again.", when)
	} else {
		say(b, "It lost %s and was placed again %s. It made no progress for %s ms.", when, human.Plural(l.Retries, "time"), number(l.Ms))
	}
	b.WriteByte('\n')
}

// handoff prints the TTFT breakdown of a disaggregated request, up to the last phase it finished.
func handoff(b *page, r *rundir.Record) {
	if !math.IsNaN(r.TTFTMs) {
		say(b, "First token after %s ms:", number(r.TTFTMs))
	}
	part := func(ms float64, format string, args ...any) {
		if !math.IsNaN(ms) {
			fmt.Fprintf(b, "%9s ms  %s\n", number(ms), fmt.Sprintf(format, args...))
		}
	}
	p := r.TTFTParts()
	h := r.Handoff
	before := "routing and tokenization"
	if h.ReservedMs <= r.SubmitMs {
		before = "routing, tokenization, and waiting for blocks in the decode pool"
	}
	part(p.Routing, "%s", before)
	part(p.Queue, "queue of prefill instance %d", h.PrefillInstance)
	part(p.Prefill, "prefill")
	part(p.Reserve, "waiting for blocks on decode instance %d", r.Instance)
	part(p.Transfer, "KV transfer, and waiting for the end of a forward pass")
	part(p.DecodeQueue, "decode queue")
	part(p.FirstStep, "first decode step")
}
