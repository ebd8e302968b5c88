package config

import (
	"errors"
	"io"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/results/parquet"
	"github.com/reprise-sim/reprise/internal/results/timeline"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
)

// window returns the time range of the timeline.
func (o *Output) window() (timeline.Window, error) {
	if o.TimelineWindow == nil {
		return timeline.ParseWindow("")
	}
	w, err := timeline.ParseWindow(*o.TimelineWindow)
	if err != nil {
		err = &setting.Error{Field: "output.timeline_window", Value: *o.TimelineWindow, Want: timeline.WindowForm}
	}
	return w, err
}

// startExports starts the Parquet files and the timeline. The CSV files must have been started.
func (s *Simulation) startExports(d *rundir.Draft, r *record) (err error) {
	o := &s.config.Output
	if o.Parquet {
		for _, file := range []string{rundir.RequestsFile, rundir.SamplesFile} {
			err = errors.Join(err, d.Derive(parquet.Name(file), file, parquet.FromCSV))
		}
	}
	if err == nil && o.Timeline {
		r.timeline, err = s.newTimeline(d)
	}
	return err
}

// runTimeline forwards simulation events to the timeline writer.
type runTimeline struct {
	*timeline.Writer
	window  timeline.Window
	buckets []string

	tasks   trace.Trace // nil if every task is a single call
	speedup float64
	calls   map[string]timeline.Observed
}

func (s *Simulation) newTimeline(d *rundir.Draft) (t *runTimeline, err error) {
	c := s.config
	t = &runTimeline{buckets: bucketNames(s.ranges), speedup: c.Arrival.Speedup, calls: map[string]timeline.Observed{}}
	if t.window, err = c.Output.window(); err != nil {
		return nil, err
	}
	file, err := d.File(rundir.TimelineFile)
	if err != nil {
		return nil, err
	}
	t.Writer = timeline.New(file, t.window)
	if !c.served && !s.trace.Report().Independent {
		t.tasks = s.driver.Trace()
	}
	return t, nil
}

func (t *runTimeline) instance(bucket int32, pool metrics.Pool, id int32) *timeline.Process {
	return t.Process(timeline.InstanceName(t.buckets[bucket], pool.String(), int(id)))
}

func (t *runTimeline) row(r *metrics.Row) {
	t.Request(t.buckets[max(0, r.Bucket)], r)
	if t.tasks != nil {
		t.calls[r.Request] = timeline.Observe(r)
	}
}

func (t *runTimeline) sample(s metrics.Sample) {
	t.instance(s.Bucket, s.Pool, s.Instance).Counters(s.TimeMs, float64(s.Queue), float64(s.Running), float64(s.KVUsed))
}

// finish reads the trace again for the tools of each task, and completes the file.
func (t *runTimeline) finish() error {
	if t.tasks == nil {
		return t.Close()
	}
	source, err := t.tasks.Tasks()
	if err != nil {
		return err
	}
	defer source.Close()
	for {
		task, err := source.Next()
		if err == io.EOF {
			return t.Close()
		}
		if err != nil {
			return err
		}
		t.Task(timeline.Place(task, t.speedup, t.calls))
	}
}

// passTrack buffers the passes of one instance, because instances run concurrently.
type passTrack struct {
	timeline *runTimeline // nil if disabled
	instance *cluster.Instance
	passes   []timeline.Pass
}

func (p *passTrack) add(in *cluster.Instance, first *latency.Pass, startMs float64, ends []float64) {
	if p.instance = in; p.timeline == nil {
		return
	}
	for _, endMs := range ends {
		if p.timeline.window.Touches(startMs, endMs) {
			p.passes = append(p.passes, timeline.Pass{StartMs: startMs, EndMs: endMs, PrefillTokens: first.PrefillNew, Decodes: first.DecodeSeqs})
		}
		startMs = endMs
	}
}

func (p *passTrack) flush() {
	if len(p.passes) == 0 {
		return
	}
	process := p.timeline.instance(p.instance.Bucket(), p.instance.Pool(), p.instance.ID())
	for _, pass := range p.passes {
		process.Pass(pass)
	}
	p.passes = p.passes[:0]
}
