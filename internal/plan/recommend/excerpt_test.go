package recommend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trial"
)

// longLog is four hours of calls, which is just enough for an excerpt.
type longLog struct {
	*rand.Rand
	rows []loggedCall
}

type loggedCall struct {
	atS             float64
	session, output int
}

const longLogS = 4 * 3600

// addSession adds calls with pauses of a mean length.
func (l *longLog) addSession(atS float64, turns int, pauseS float64, output int) {
	id := len(l.rows)
	for ; turns > 0 && atS < longLogS; turns-- {
		l.rows = append(l.rows, loggedCall{atS, id, 1 + l.IntN(output)})
		atS += float64(pauseS * l.ExpFloat64())
	}
}

func (l *longLog) addBurst(atS, lastsS float64, calls int) {
	for range calls {
		l.addSession(atS+float64(lastsS*l.Float64()), 1, 0, 3)
	}
}

// write fills the log up with chats that peak in its middle.
func (l *longLog) write(t *testing.T) string {
	for len(l.rows) < 46_000 {
		l.addSession(longLogS*(l.Float64()+l.Float64())/2, 3, 30, 3)
	}
	slices.SortStableFunc(l.rows, func(a, b loggedCall) int {
		return cmp.Compare(a.atS, b.atS)
	})

	var text strings.Builder
	text.WriteString("timestamp_ms,session_id,input_tokens,output_tokens\n")
	for _, r := range l.rows {
		fmt.Fprintf(&text, "%.0f,s%d,8,%d\n", 1000*r.atS, r.session, r.output)
	}

	path := filepath.Join(t.TempDir(), "log.csv")
	if err := os.WriteFile(path, []byte(text.String()), 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

// twoSlots is a server that takes about two calls a second.
var twoSlots = []string{"latency.model=fixed", "latency.prefill_ms=400", "latency.decode_ms=400", "engine.max_num_seqs=2", "cluster.router.mode=least_loaded"}

// REPRISE_EXCERPT_SEED draws other logs. With seed 1, the excerpt alone overstates the headroom under the burst.
func TestAnExcerptOnlyProposes(t *testing.T) {
	slow.Skip(t)

	seed, _ := strconv.ParseUint(cmp.Or(os.Getenv("REPRISE_EXCERPT_SEED"), "1"), 10, 64)
	for name, plant := range map[string]func(*longLog){
		"a burst of two minutes": func(l *longLog) { l.addBurst(1800*l.Float64(), 120, 1800) },
		"a job in every hour": func(l *longLog) {
			for hour := range 4 {
				l.addBurst(float64(3600*hour+600), 30, 500)
			}
		},
		"a heavy tenant": func(l *longLog) { l.addSession(7200*l.Float64(), 5000, 0.5, 10) },
		"sessions of hours": func(l *longLog) {
			for range 200 {
				l.addSession(3600*l.Float64(), 200, 40, 3)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := &longLog{Rand: rand.New(rand.NewPCG(seed, 1))}
			plant(log)
			a := questionArgs{
				trace:  log.write(t),
				set:    append(twoSlots, "sla.ttft_ms=3000"),
				vary:   []string{"engine.max_num_batched_tokens=512"},
				attain: 0.98,
				store:  &trial.Store{Dir: t.TempDir()}, // the thorough search repeats the run of the winner
			}

			selection, best, got := a.runSelection(t, search.Effort{}, 5)
			if !best.Passed || best.Calls != len(log.rows) {
				t.Fatalf("the fleet has passed %d of %d calls: %v", best.Calls, len(log.rows), best.Passed)
			}
			if strings.Contains(name, "burst") && !got.Search.Excerpt {
				t.Error("the excerpt has missed the burst")
			}

			// The headroom must hold on the whole log.
			if _, err := findHeadroom(t.Context(), selection.Settled(), best, got); err != nil {
				t.Fatal(err)
			}
			set := slices.Concat(a.set, []string{
				fmt.Sprint("cluster.num_instances=", best.Counts[0]),
				fmt.Sprint("arrival.scale=", *got.Headroom),
			})
			summary := mustSimulate(t, config.Sources{Trace: []string{a.trace}, Set: set})
			if share := summary.Attainment(); share < a.attain {
				t.Errorf("%v attains %v of the whole log", set, share)
			}

			_, thorough, full := a.runSelection(t, search.Effort{Thorough: true, Without: "screening"}, best.NumGPUs())
			if best.Counts[0] > thorough.Counts[0]+1 || full.Search.Excerpt {
				t.Errorf("%v instances, but %v with --thorough", best.Counts, thorough.Counts)
			}
		})
	}
}

// runSelection finds the best fleet, and saves the time for its proof and its description.
func (a questionArgs) runSelection(t *testing.T, effort search.Effort, guessedGPUs int) (*search.Selection, *search.Outcome, *Answer) {
	a.change = func(q *Question) {
		q.MaxGPUs = 16
		q.Effort = effort
	}
	s, err := a.prepare(t)
	if err != nil {
		t.Fatal(err)
	}

	selection := search.NewSelection(s.space, s.Effort)
	answer := newAnswer(s.space, 0)
	best, err := selection.Run(t.Context(), guessedGPUs, &answer.Recommendation)
	if err != nil || best == nil {
		t.Fatalf("no fleet: %v", err)
	}
	return selection, best, answer
}

func TestALargeJobIsSearchedOnAPartAndResumedWithAnyJobs(t *testing.T) {
	slow.Skip(t)

	path := filepath.Join(t.TempDir(), "job.csv")
	text := "timestamp_ms,input_tokens,output_tokens\n" + strings.Repeat("0,8,1\n", 45_000)
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	a := questionArgs{
		trace: path,
		set:   append(twoSlots, "sla.e2e_ms=7200000"),
		vary:  []string{"engine.max_num_batched_tokens=512"},
		jobs:  8,
		store: &trial.Store{Dir: dir},
	}

	_, first := a.mustAnswer(t)

	// Two instances serve four calls at a time, in 400 ms.
	const wantMs = 45_000 / 4 * 400
	deviation := math.Abs(first.Best.Job.EndMs/wantMs - 1)
	if !first.Search.Excerpt || first.Best.Instances != 2 || deviation > 0.01 {
		t.Errorf("%+v, %+v, %+v", first.Search, first.Best, first.Best.Job)
	}

	a.jobs = 1
	a.store = &trial.Store{Dir: dir}
	s, second := a.mustAnswer(t)
	stored, _ := os.ReadDir(dir)
	if reused, all := s.trialBuilder.Runner.Reused(); reused != all || all != len(stored) {
		t.Errorf("%d of %d trials are reused, and %d stored", reused, all, len(stored))
	}

	want, _ := json.Marshal(first.Recommendation)
	if got, _ := json.Marshal(second.Recommendation); string(got) != string(want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
