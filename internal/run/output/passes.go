package output

import (
	"math"
	"strconv"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// passesFile is the name of the pass log.
const passesFile = "passes.jsonl"

// passFile writes the pass log.
type passFile struct {
	file      *rundir.File
	instances []*passLines
}

func newPassFile(d *rundir.Draft) (*passFile, error) {
	file, err := d.File(passesFile)
	return &passFile{file: file}, err
}

func (f *passFile) newObserver() *passLines {
	w := &passLines{}
	f.instances = append(f.instances, w)
	return w
}

func (f *passFile) flush() error {
	for _, w := range f.instances {
		if len(w.text) == 0 {
			continue
		}
		if _, err := f.file.Write(w.text); err != nil {
			return err
		}
		w.text = w.text[:0]
	}
	return nil
}

// passLines buffers the log of one instance.
type passLines struct {
	text   []byte // lines that are not written yet
	step   int
	shares []engine.Share
}

// Passes appends a pass in the format of a server's pass log. Simulated scheduling and forcing take no
// time.
func (w *passLines) Passes(in *cluster.Instance, pass *latency.Pass, startMs float64, ends []float64) {
	appendField := func(name string, v int64) {
		w.text = append(w.text, name...)
		w.text = strconv.AppendInt(w.text, v, 10)
	}

	appendField(`{"bucket":`, int64(in.Bucket()))
	appendField(`,"instance":`, int64(in.ID()))
	appendField(`,"step":`, int64(w.step))
	decision := in.Decision()
	if in.Pool() != metrics.Aggregated {
		w.text = strconv.AppendQuote(append(w.text, `,"pool":`...), in.Pool().String())
	}

	appendField(`,"t_sched_ns":`, int64(math.Round(decision.AtMs*1e6)))
	appendField(`,"t_sched_end_ns":`, int64(math.Round(decision.AtMs*1e6)))
	appendField(`,"t_start_ns":`, int64(math.Round(startMs*1e6)))
	appendField(`,"t_end_ns":`, int64(math.Round(ends[0]*1e6)))

	w.text = append(w.text, `,"prefill":[`...)
	if pass.PrefillSeqs > 0 {
		w.appendPrefillChunks(in, pass, decision.Rank)
	}
	w.text = append(w.text, ']')

	appendField(`,"decode_reqs":`, pass.DecodeSeqs)
	appendField(`,"decode_ctx_sum":`, pass.DecodeContext)
	appendField(`,"tokens":`, pass.PrefillNew+pass.DecodeNew)
	appendField(`,"running":`, int64(decision.Load.Running))
	appendField(`,"waiting":`, int64(decision.Load.Waiting))
	appendField(`,"preempted":`, int64(decision.Preempted))
	w.text = append(w.text, `,"kv_usage":`...)
	w.text = strconv.AppendFloat(w.text,
		float64(decision.Load.BlocksUsed)/float64(max(1, decision.Load.BlocksTotal)), 'g', -1, 64)
	w.text = append(w.text, ",\"force_ns\":0}\n"...)
	w.step++
}

// appendPrefillChunks appends a pass's prefill chunks as [new tokens, preceding tokens]. The engine lists a
// one-token chunk like a decode, so those chunks are inferred from the totals.
func (w *passLines) appendPrefillChunks(in *cluster.Instance, p *latency.Pass, rank int32) {
	seqsLeft, precedingLeft := p.PrefillSeqs, p.PrefillBefore
	appendChunk := func(newTokens, precedingTokens int64) {
		if w.text[len(w.text)-1] == ']' {
			w.text = append(w.text, ',')
		}
		w.text = append(strconv.AppendInt(append(w.text, '['), newTokens, 10), ',')
		w.text = append(strconv.AppendInt(w.text, precedingTokens, 10), ']')
	}

	w.shares = in.Shares(w.shares[:0])
	for _, s := range w.shares {
		if s.Rank == rank && s.New > 1 && s.New != 1+s.Drafts && seqsLeft > 0 {
			appendChunk(int64(s.New), int64(s.Before))
			seqsLeft--
			precedingLeft -= int64(s.Before)
		}
	}

	// The remaining chunks have one new token each, and divide the remaining preceding tokens evenly.
	for ; seqsLeft > 0; seqsLeft-- {
		appendChunk(1, max(0, precedingLeft/seqsLeft))
		precedingLeft -= precedingLeft / seqsLeft
	}
}
