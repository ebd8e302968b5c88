package reprise_test

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise"
	"github.com/reprise-sim/reprise/trace"
)

// drawTasks draws tasks of up to three calls with pauses between them.
func drawTasks(t *rapid.T) trace.Trace {
	var all []*trace.Task
	ms := 0.0
	for i := range rapid.IntRange(2, 12).Draw(t, "tasks") {
		ms += float64(rapid.IntRange(0, 3000).Draw(t, "gap"))
		task := &trace.Task{ID: fmt.Sprint("t", i), ReleaseMs: ms}
		for turn := range rapid.Int32Range(1, 3).Draw(t, "calls") {
			n := trace.Node{
				ID:           fmt.Sprint(task.ID, ".", turn),
				Session:      task.ID,
				Turn:         turn,
				Extends:      -1,
				InputTokens:  8,
				OutputTokens: rapid.Int32Range(1, 30).Draw(t, "output"),
			}
			if turn > 0 {
				n.After = []trace.Edge{{
					From:    turn - 1,
					DelayMs: float64(rapid.IntRange(0, 2000).Draw(t, "pause")),
				}}
			}
			task.Nodes = append(task.Nodes, n)
		}
		all = append(all, task)
	}
	return trace.Of(trace.Header{}, all...)
}

// taskSpan is the time from a task's first call to the end of its last.
type taskSpan struct{ fromMs, toMs float64 }

// livesOf reads per_request.csv. The tasks come in the order of their starts.
func livesOf(t *rapid.T, dir string) (lives []taskSpan) {
	f, err := os.Open(filepath.Join(dir, "per_request.csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	index := map[string]int{}
	for _, row := range rows[1:] {
		cell := func(name string) string { return row[slices.Index(rows[0], name)] }
		fromMs, _ := strconv.ParseFloat(cell("arrival_ms"), 64)
		toMs, _ := strconv.ParseFloat(cell("end_ms"), 64)

		i, known := index[cell("task_id")]
		if !known {
			i = len(lives)
			index[cell("task_id")] = i
			lives = append(lives, taskSpan{fromMs, toMs})
		}
		lives[i].toMs = max(lives[i].toMs, toMs)
	}
	return lives
}

func openAt(lives []taskSpan, ms float64) (n int) {
	for _, l := range lives {
		if l.fromMs <= ms && ms < l.toMs {
			n++
		}
	}
	return n
}

func TestTheLoadOfTheSummaryIsThatOfTheRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("writes a hundred run folders")
	}

	root, runs := t.TempDir(), 0
	rapid.Check(t, func(t *rapid.T) {
		runs++
		input, dir := drawTasks(t), filepath.Join(root, strconv.Itoa(runs))
		scale, n := rapid.SampledFrom([]float64{1, 1.5, 2, 3.3}).Draw(t, "scale"), rapid.IntRange(1, 8).Draw(t, "n")
		load := rapid.SampledFrom([]string{"speedup: %d", "rate: %d", "mode: concurrency, concurrency: %d",
			"mode: concurrency, concurrency: %d, profile: {duration_s: 9}", "mode: concurrency, concurrency: 2, rate: %d",
			"users: %d, profile: {duration_s: 9}"}).Draw(t, "load")
		if strings.HasPrefix(load, "users") && input.Report().Independent {
			t.Skip("single calls do not say what a user does")
		}

		c, err := reprise.Load("", "latency={model: fixed, prefill_ms: 10, decode_ms: 10}", "output.dir="+dir, fmt.Sprintf("arrival={scale: %v, "+load+"}", scale, n))
		if err != nil {
			t.Fatal(err)
		}
		r, err := reprise.Simulate(t.Context(), c, input)
		if err != nil {
			t.Fatal(err)
		}

		l, lives := r.Summary.Load, livesOf(t, dir)
		spanS := (lives[len(lives)-1].fromMs - lives[0].fromMs) / 1000
		sameStarts := l.Tasks == len(lives) && (math.Abs(l.SpanS-spanS) <= 1e-6 || l.HeldTasks != nil)
		if l.Users != nil { // users start within their tasks, and the last task of each may have sent nothing
			sameStarts = l.Tasks >= len(lives) && l.Tasks <= len(lives)+*l.Users
		}
		if l.Scale != scale || !sameStarts {
			t.Fatalf("the summary has %+v, and the requests %d tasks in %v s", l, len(lives), spanS)
		}

		peak := 0
		for _, one := range lives {
			peak = max(peak, openAt(lives, one.fromMs))
		}

		tasks := float64(input.Report().Tasks)
		switch slots := int(math.Ceil(float64(n) * scale)); {
		case strings.HasPrefix(load, "users"):
			// The requests show every user only away from the ends of the run, which may cut a pause.
			midway := openAt(lives, slices.MaxFunc(lives, func(a, b taskSpan) int { return cmp.Compare(a.toMs, b.toMs) }).toMs-4000)
			if l.Users == nil || *l.Users != slots || peak != slots || midway != slots {
				t.Fatalf("the summary has %q; the requests have %d tasks midway and %d at most, want %d", l, midway, peak, slots)
			}
		case l.PeakTasks != nil:
			if *l.Concurrency != slots || *l.PeakTasks != peak || (l.Reached && peak < slots) {
				t.Fatalf("the summary has %d of %d slots, reached %t; the requests have %d of %d", *l.PeakTasks, *l.Concurrency, l.Reached, peak, slots)
			}
		case math.Abs(float64(len(lives))-scale*tasks) > 2:
			t.Fatalf("%d tasks are not %v times %v", len(lives), scale, tasks)
		case peak > *cmp.Or(l.Concurrency, new(math.MaxInt)):
			t.Fatalf("%d tasks ran at once under a cap of %d", peak, *l.Concurrency)
		case l.SlotWaitMs > 0 && r.Summary.Queue != nil: // the cap lowers the rate, and the load fails
		case l.Rate != nil && l.Reached && r.Summary.Saturation.State == nil && float64(len(lives)-1) < 0.75**l.Rate*l.SpanS:
			t.Fatalf("%d tasks in %v s count as %v a second", len(lives), l.SpanS, *l.Rate)
		}

		said := r.Findings.Has("load_not_reached") || r.Findings.Has("not_steady")
		if said == l.Reached {
			t.Fatalf("reached is %t with the findings %v", l.Reached, r.Findings)
		}
	})
}
