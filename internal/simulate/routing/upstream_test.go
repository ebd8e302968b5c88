package routing_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/simulate/routing/routingtest"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Every decision that was recorded from a real router is ours, or one that ours would draw from.
// testdata/upstream/README.md describes the files.
func TestRoutersDecideAsTheRealOnes(t *testing.T) {
	files, _ := filepath.Glob("testdata/upstream/*.txt")
	if len(files) == 0 {
		t.Fatal("no recordings")
	}
	replayRecordings(t, files)
}

func TestConfiguredPickersDecideAsTheRealOne(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(externaldata.Pickers(t), "decisions", "*.txt"))
	if len(files) == 0 {
		t.Fatal("no recordings")
	}
	replayRecordings(t, files)
}

func replayRecordings(t *testing.T, files []string) {
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}

			r := upstreamReplay{reasons: map[string]int{}, view: newGaugedView(4)}
			for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
				if err := r.applyLine(line); err != nil {
					t.Fatalf("line %d: %s: %v", i+1, line, err)
				}
			}
			t.Logf("%d decisions, %d of them drawn: %v", len(r.prompts), r.drawn, r.reasons)
		})
	}
}

// gaugedView has servers whose metrics differ from their loads.
type gaugedView struct {
	routingtest.View
	gauges []engine.Load
}

func newGaugedView(targets int) gaugedView {
	return gaugedView{
		View:   routingtest.View{Block: 16, Loads: make([]engine.Load, targets)},
		gauges: make([]engine.Load, targets),
	}
}

func (v *gaugedView) Gauges(target int) engine.Load { return v.gauges[target] }

// upstreamReplay gives a router what a real one was given.
type upstreamReplay struct {
	router  routing.Placement
	view    gaugedView
	prompts []*token.Seq
	targets []int32 // that the real router chose, by row
	drawn   int
	reasons map[string]int
}

func (r *upstreamReplay) applyLine(line string) error {
	verb, rest, _ := strings.Cut(line, " ")
	var n [5]int
	_, _ = fmt.Sscan(rest, &n[0], &n[1], &n[2], &n[3], &n[4]) // verbs have up to five numbers

	switch verb {
	case "settings":
		s := routing.Defaults()
		err := json.Unmarshal([]byte(rest), &s)
		s.TakesFirstOfTied = true // vllm-router's decisions are those of 0.1.17
		r.router = routing.NewBreakingTies(s, r.breakTieAsUpstream)
		return err
	case "gauges":
		r.view.gauges[n[0]] = engine.Load{
			Waiting:     n[1],
			BlocksUsed:  n[2],
			BlocksTotal: n[3],
			Running:     n[4],
		}
		r.view.Loads[n[0]].BlocksTotal = n[3]
	case "send":
		return r.placeRequest(n[0], n[1], n[2], int32(n[3]))
	case "first":
		row := int32(n[0])
		r.router.Tell(routing.Notice{Kind: engine.First, Row: row, Target: r.targets[row]}, 0, nil)
	case "end":
		row := int32(n[0])
		r.view.Loads[r.targets[row]].Running--
		r.router.Tell(routing.Notice{Kind: engine.Finished, Row: row, Target: r.targets[row]}, 0, nil)
	default:
		return fmt.Errorf("unknown verb %s", verb)
	}
	return nil
}

func (r *upstreamReplay) placeRequest(earlier, shared, fresh int, want int32) error {
	row := len(r.prompts)
	prompt := token.Stream(uint64(row+1), fresh)
	if shared > 0 {
		prompt = r.prompts[earlier].Extend(shared, prompt)
	}
	r.prompts = append(r.prompts, prompt)
	r.targets = append(r.targets, want)

	request := &routing.Request{Row: int32(row), Rank: -1, InputTokens: int32(prompt.Len()), Prompt: prompt}
	c, _, err := r.router.Place(request, &r.view, 0)
	if err == nil && c.Target != want {
		err = fmt.Errorf("chose %d by %s, with loads %v", c.Target, c.Reason, r.view.Loads)
	}

	r.view.Loads[want].Running++
	r.reasons[c.Reason]++
	return err
}

// breakTieAsUpstream picks the real router's choice if it is among the tied targets.
func (r *upstreamReplay) breakTieAsUpstream(targets []int32) int32 {
	if len(targets) > 1 {
		r.drawn++
	}
	return targets[max(0, slices.Index(targets, r.targets[len(r.targets)-1]))]
}
