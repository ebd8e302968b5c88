package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	g "maragu.dev/gomponents"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/metrics"
)

const maxFormBytes = 256 << 10

// domUpdates maps the ids of elements to their new content.
type domUpdates map[string]g.Node

// stream sends the parts that have changed, as a line of JSON.
type stream struct {
	w    http.ResponseWriter
	sent map[string]string
}

func (s *stream) send(p domUpdates) {
	changed := map[string]string{}
	for id, node := range p {
		var html strings.Builder
		_ = g.Group{node}.Render(&html) // a builder cannot fail
		if old, ok := s.sent[id]; !ok || old != html.String() {
			changed[id] = html.String()
			s.sent[id] = html.String()
		}
	}
	if len(changed) > 0 { // if the browser has left, the request's context says so
		_ = json.NewEncoder(s.w).Encode(changed)
		_ = http.NewResponseController(s.w).Flush()
	}
}

func parseForm(w http.ResponseWriter, r *http.Request) (ok bool) {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	ok = r.ParseForm() == nil
	if !ok {
		http.Error(w, fmt.Sprintf("The fields cannot be read. They may hold %d KiB in all.", maxFormBytes>>10), http.StatusRequestEntityTooLarge)
	}
	return ok
}

// streamed returns the handler of a form. The browser drops the request when a field changes or the
// tab closes, which ends the context and so kills the children.
func (s *Server) streamed(answer func(context.Context, *checkedForm, func(domUpdates))) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !parseForm(w, r) {
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		out := stream{w: w, sent: map[string]string{}}
		out.send(s.inputs(formValues(r.PostForm)))
		q, refused := s.read(r.Context(), formValues(r.PostForm))
		if refused == nil && q.needsRebuilding() {
			refused = s.rebuild(r.Context(), q)
		}
		if refused != nil {
			out.send(s.refused(formValues(r.PostForm), refused))
			return
		}
		answer(r.Context(), q, out.send)
	}
}

// setup is what is known of one setup so far.
type setup struct {
	letter      string
	layout      *study.Instance // the smallest that holds the requests, if the form leaves it open and one GPU does not
	repairs     []study.Repair  // the defaults that were lowered so that its servers start
	points      []study.Point   // in the order of their trials
	knee        *study.Knee
	deployments []metrics.Deployment
	findings    metrics.Findings
	voids       metrics.Findings // those that void the trial at the user's load
	sweep       *study.Sweep     // once the command has ended well
	refusal     *commandError    // once it has not
}

// trialAtUserLoad returns the last trial at the user's load, which is the longest, or nil.
func (u *setup) trialAtUserLoad() *study.Point {
	for _, p := range slices.Backward(u.points) {
		if p.Purpose == study.Given && !p.Slower {
			return &p
		}
	}
	return nil
}

func (u *setup) ended() bool { return u.sweep != nil || u.refusal != nil }

// meets reports whether the setup meets the SLO at the user's load, and no finding voids that.
func (u *setup) meets() bool {
	p := u.trialAtUserLoad()
	return p != nil && p.Meets != nil && *p.Meets && u.voids == nil
}

// gpu returns the GPU of the field, or else of the setup's files, or "".
func (u *setup) gpu(q *checkedForm) string {
	gpu := q.get(gpuField.forSetup(u.letter))
	for _, d := range u.deployments {
		gpu = cmp.Or(gpu, d.GPU)
	}
	if u.refusal != nil && u.refusal.Shortage != nil {
		gpu = cmp.Or(gpu, u.refusal.Shortage.GPU)
	}
	return gpu
}

// costOf returns what a fleet costs for an hour, or for its job: in dollars, which are 0 without a price, and in GPUs.
func costOf(gpus float64, usdPerHour *float64, job *study.Job) (usd, size float64) {
	if job != nil {
		return optional.Or(job.USD, 0), job.GPUHours
	}
	return optional.Or(usdPerHour, 0), gpus
}

// cost is [costOf] for a setup that ran.
func (u *setup) cost() (usd, size float64) {
	p := u.trialAtUserLoad()
	return costOf(*p.GPUs, p.USDPerHour, p.Job)
}

func (u *setup) take(e study.Event) {
	if e.Point != nil && e.Point.Load != nil {
		u.points = append(u.points, *e.Point)
	}
	if e.Knee != nil {
		u.knee = e.Knee
	}
	if e.Deployments != nil {
		u.deployments = e.Deployments
		u.findings = e.Findings
		u.voids = e.Findings.Of(metrics.Void)
	}
}

func (u *setup) end(q *checkedForm, s *study.Sweep, err error) {
	if err != nil {
		u.refusal = asRefusal(err)
		return
	}
	*u = setup{letter: u.letter, layout: u.layout, repairs: u.repairs, points: s.Points, deployments: s.Deployments, sweep: s}
	if p := u.trialAtUserLoad(); p != nil {
		u.findings = slices.Clone(p.Findings)
		for i, f := range u.findings {
			if u.cutsRequests(f.Advice.Key, f.Advice.Value) {
				u.findings[i].Advice.Value = "" // its button then leads to the field
			}
		}
		u.voids = u.findings.Of(metrics.Void)
	}
	if len(s.Knees) > 0 {
		u.knee = &s.Knees[0]
	}
	u.findings.Join(u.otherFindings(q)...)
}

// cutsRequests reports whether a setting is a context below the longest request.
func (u *setup) cutsRequests(key, value string) bool {
	return contextField.sets(key) && value != "" && u.sweep != nil && toNumber(value) < float64(u.sweep.LongestRequest)
}

// simulate runs the command of a setup, and makes each change to the setup through update. If the servers hold the
// requests only with lower defaults, or on more GPUs where the form leaves that open, it runs the command again with those.
func (s *Server) simulate(ctx context.Context, q *checkedForm, u *setup, update func(change func())) {
	var result study.Sweep
	err := s.program.ask(ctx, q.sweep(u), &result, func(e study.Event) {
		if e.Point == nil || e.Point.Reason != study.WouldNotStart { // a repair may follow
			update(func() { u.take(e) })
		}
	})
	larger := result.Layout
	if r, ok := errors.AsType[*commandError](err); ok && r.Shortage != nil {
		larger = r.Shortage.Layout
	}
	switch {
	case result.Repairs != nil && u.repairs == nil:
		update(func() { *u = setup{letter: u.letter, layout: u.layout, repairs: result.Repairs} })
	case larger != nil && u.layout == nil && q.leavesLayout(u.letter):
		update(func() { *u = setup{letter: u.letter, layout: larger} })
	default:
		update(func() { u.end(q, &result, err) })
		return
	}
	s.simulate(ctx, q, u, update)
}

// answer runs the command of each setup, and redraws the page after every event.
func (s *Server) answer(ctx context.Context, q *checkedForm, send func(domUpdates)) {
	var setups []*setup
	for _, setupLetter := range q.letters() {
		setups = append(setups, &setup{letter: setupLetter})
	}
	send(domUpdates{"about": s.aboutModel(q), "commands": commands(q, setups), "runs": s.runLinks()})
	var drawing sync.Mutex
	show := func(change func() domUpdates) {
		drawing.Lock()
		defer drawing.Unlock()
		if ctx.Err() == nil {
			send(change())
		}
	}
	var all sync.WaitGroup
	for _, u := range setups {
		all.Go(func() {
			s.simulate(ctx, q, u, func(change func()) { show(func() domUpdates { change(); return results(q, setups) }) })
		})
	}
	var panel g.Group
	judged := map[string]bool{} // a copy of a card has the same logs
	for _, setupLetter := range q.letters() {
		for _, log := range ofKind(q.files[serverSlot.forSetup(setupLetter).name], engineLog) {
			if !judged[log.path] {
				panel = append(panel, s.explained(ctx, q, setupLetter, log).panel)
			}
			judged[log.path] = true
		}
	}
	var fittable []upload
	var loads []measuredLoad
	for _, result := range q.files[benchmarkFile] {
		one := s.explained(ctx, q, letters[0], result)
		panel = append(panel, one.panel)
		if result.kind == benchmarkFile && !one.queued {
			loads = append(loads, one.loads...)
			fittable = append(fittable, result)
		}
		if one.differs {
			show(func() domUpdates { q.contradicted = true; return results(q, setups) })
		}
	}
	show(func() domUpdates { return domUpdates{"explained": panel} })
	if fittable != nil && q.files[fittedFile] == nil {
		panel = append(panel, s.offerFit(ctx, q, fittable, loads))
		show(func() domUpdates { return domUpdates{"explained": panel} })
	}
	all.Wait()
}

// results leaves out what is not known yet, so that the old content stays there, dimmed.
func results(q *checkedForm, setups []*setup) domUpdates {
	p := domUpdates{}
	for _, u := range setups {
		if u.ended() || u.trialAtUserLoad() != nil {
			p["result-"+u.letter] = u.result(q)
		}
	}
	if len(p) < len(setups) {
		return p
	}
	p["headline"] = headline(q, setups)
	p["commands"] = commands(q, setups)
	if slices.ContainsFunc(setups, func(u *setup) bool { return u.ended() || len(u.points) > 1 }) {
		p["charts"] = charts(q, setups)
	}
	return p
}
