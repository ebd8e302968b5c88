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

func (f *passFile) watch() *passLines {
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
	buffer []engine.Share
}

// Passes appends a pass in the format of a server's pass log. Simulated scheduling and forcing take no
// time.
func (w *passLines) Passes(in *cluster.Instance, p *latency.Pass, startMs float64, ends []float64) {
	field := func(name string, v int64) {
		w.text = append(w.text, name...)
		w.text = strconv.AppendInt(w.text, v, 10)
	}
	field(`{"bucket":`, int64(in.Bucket()))
	field(`,"instance":`, int64(in.ID()))
	field(`,"step":`, int64(w.step))
	d := in.Decision()
	if in.Pool() != metrics.Aggregated {
		w.text = strconv.AppendQuote(append(w.text, `,"pool":`...), in.Pool().String())
	}
	field(`,"t_sched_ns":`, int64(math.Round(d.AtMs*1e6)))
	field(`,"t_sched_end_ns":`, int64(math.Round(d.AtMs*1e6)))
	field(`,"t_start_ns":`, int64(math.Round(startMs*1e6)))
	field(`,"t_end_ns":`, int64(math.Round(ends[0]*1e6)))
	w.text = append(w.text, `,"prefill":[`...)
	if p.PrefillSeqs > 0 {
		w.prompts(in, p, d.Rank)
	}
	w.text = append(w.text, ']')
	field(`,"decode_reqs":`, p.DecodeSeqs)
	field(`,"decode_ctx_sum":`, p.DecodeContext)
	field(`,"tokens":`, p.PrefillNew+p.DecodeNew)
	field(`,"running":`, int64(d.Load.Running))
	field(`,"waiting":`, int64(d.Load.Waiting))
	field(`,"preempted":`, int64(d.Preempted))
	w.text = append(w.text, `,"kv_usage":`...)
	w.text = strconv.AppendFloat(w.text, float64(d.Load.BlocksUsed)/float64(max(1, d.Load.BlocksTotal)), 'g', -1, 64)
	w.text = append(w.text, ",\"force_ns\":0}\n"...)
	w.step++
}

// prompts appends a pass's prefill chunks as [new tokens, preceding tokens]. The engine lists a
// one-token chunk like a decode, so those chunks are inferred from the totals.
func (w *passLines) prompts(in *cluster.Instance, p *latency.Pass, rank int32) {
	seqs, before := p.PrefillSeqs, p.PrefillBefore
	chunk := func(n, x int64) {
		if w.text[len(w.text)-1] == ']' {
			w.text = append(w.text, ',')
		}
		w.text = append(strconv.AppendInt(append(w.text, '['), n, 10), ',')
		w.text = append(strconv.AppendInt(w.text, x, 10), ']')
	}
	w.buffer = in.Shares(w.buffer[:0])
	for _, s := range w.buffer {
		if s.Rank == rank && s.New > 1 && s.New != 1+s.Drafts && seqs > 0 {
			chunk(int64(s.New), int64(s.Before))
			seqs--
			before -= int64(s.Before)
		}
	}
	for ; seqs > 0; seqs-- {
		chunk(1, max(0, before/seqs))
		before -= before / seqs
	}
}
