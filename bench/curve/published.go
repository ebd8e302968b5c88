//go:build unix

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
)

// question is a row of the result. goal is the median error in percent that it may have.
type question struct {
	name string
	goal float64
}

var questions = []question{{"TPOT between the loads", 3}, {"TTFT between the loads", 22}, {"capacity", 8}, {"TPOT at other lengths", 4.5}}

// mostRefusedPercent is the share of the servers whose fit may be refused. fit refuses an extreme factor, since it
// cannot tell a server that is so far off from a wrong description.
const mostRefusedPercent = 5

// scored holds the errors of a sweep, by question.
type scored struct {
	errors  [4][]float64
	refusal error // of the fit, whose factor is used all the same
}

// published fits to the summaries of the lightest and the heaviest load of each sweep, and simulates the others.
// Each publisher has the same weight, and within it each sweep.
func published(dir string) (met bool) {
	all := sweeps()
	results := make([]*scored, len(all))
	inParallel(len(all), func(i int) {
		var err error
		l := all[i].loads[0]
		results[i], err = all[i].score(folder(dir, i))
		if err != nil {
			fmt.Printf("%s, %s: left out: %.200v\n", l.publisher, l.server, err)
			return
		}
		fmt.Printf("%s, %s: %.2f; refused: %.200v\n", l.publisher, l.server, results[i].errors, fmt.Sprint(results[i].refusal))
	})
	met = true
	table := "question,median_percent,p90_percent,sweeps,publishers\n"
	for q, one := range questions {
		byPublisher, count := map[string][][]float64{}, 0
		for i, r := range results {
			if publisher := all[i].loads[0].publisher; r != nil && r.errors[q] != nil {
				byPublisher[publisher] = append(byPublisher[publisher], r.errors[q])
				count++
			}
		}
		var errors []weighted
		for _, publisher := range slices.Sorted(maps.Keys(byPublisher)) {
			for _, own := range byPublisher[publisher] {
				for _, e := range own {
					errors = append(errors, weighted{e, 1 / float64(len(own)*len(byPublisher[publisher]))})
				}
			}
		}
		median, p90 := quantile(errors, 0.5), quantile(errors, 0.9)
		fmt.Printf("%-24s median %4.1f %% (goal %v), P90 %3.0f %%; %d sweeps of %d publishers\n", one.name, median, one.goal, p90, count, len(byPublisher))
		table += fmt.Sprintf("%s,%.1f,%.0f,%d,%d\n", one.name, median, p90, count, len(byPublisher))
		met = met && median <= one.goal
	}
	refused := len(slices.DeleteFunc(results, func(r *scored) bool { return r == nil || r.refusal == nil }))
	fmt.Printf("refused fits: %d of %d (goal %d %%)\n", refused, len(all), mostRefusedPercent)
	if *write != "" {
		check(os.WriteFile(*write, []byte(table), 0o666))
	}
	return met && 100*refused <= mostRefusedPercent*len(all)
}

// refusedFactor repeats a refused fit in this process, because the program writes no card for it. The factor is rounded
// as a user would read it.
func refusedFactor(settings []string, results ...string) (factor float64, found bool) {
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: settings})
	if err != nil {
		return 0, false
	}
	correction, err := fitting.PrepareCorrection(base, results, measurement.Pace{})
	if err != nil {
		return 0, false
	}
	outcome, err := correction.Solve(context.Background())
	if err != nil {
		return 0, false
	}

	refusal, found := errors.AsType[*fitting.FactorError](outcome.Refusal)
	if !found {
		return 0, false
	}
	return math.Round(100*refusal.Factor) / 100, true
}

func (s sweep) score(dir string) (*scored, error) {
	light, heavy := s.loads[0], s.loads[len(s.loads)-1]
	lightFile := light.summary(dir, "light.json")
	heavyFile := heavy.summary(dir, "heavy.json")
	spread := fmt.Sprint("trace.spread=", heavy.spread/math.Sqrt(3))

	r, fitted := &scored{}, "--fitted=fit.json"
	_, r.refusal = reprise(dir, append([]string{"fit", lightFile, heavyFile, "--set=" + spread, "--out=fit.json"}, heavy.flags()...)...)
	if r.refusal != nil {
		settings := append([]string{spread}, heavy.set...)
		factor, found := refusedFactor(settings, filepath.Join(dir, lightFile), filepath.Join(dir, heavyFile))
		if !found {
			return nil, r.refusal
		}
		fitted = fmt.Sprint("--set=latency.speedup=", 1/factor)
	}

	var measured, predicted [][2]float64
	for i, l := range slices.Concat(s.loads, s.others) {
		server := heavy
		if i >= len(s.loads) {
			server = l
		}
		ms, err := l.simulate(dir, append(server.flags(), fitted))
		if err != nil {
			return nil, err
		}
		if i >= len(s.loads) {
			r.errors[3] = append(r.errors[3], ms[tpot]/l.ms[tpot]-1)
			continue
		}
		measured, predicted = append(measured, l.ms), append(predicted, ms)
		for figure := range ms {
			if l != light && l != heavy && l.ms[figure] > 0 {
				r.errors[figure] = append(r.errors[figure], ms[figure]/l.ms[figure]-1)
			}
		}
	}
	slowest := slices.MaxFunc(measured, func(a, b [2]float64) int { return cmp.Compare(a[tpot], b[tpot]) })
	for _, ms := range []float64{5, 7, 10, 15, 20, 25, 30, 40, 50, 60, 80, 100} {
		if light.ms[tpot] < ms && ms < slowest[tpot] {
			r.errors[2] = append(r.errors[2], s.capacity(predicted, ms)/s.capacity(measured, ms)-1)
		}
	}
	return r, nil
}

func (l *load) flags() (flags []string) {
	for _, s := range l.set {
		flags = append(flags, "--set="+s)
	}
	return flags
}

// summary writes the load as vllm bench serve would, and returns the file's name.
func (l *load) summary(dir, name string) string {
	n := float64(l.requests)
	result := map[string]any{"completed": n, "total_input_tokens": math.Round(n * l.input), "total_output_tokens": math.Round(n * l.output),
		"max_concurrency": l.clients, "request_rate": l.rate, "dataset_name": "custom"} // the settings say whether tokens are random
	for figure, ms := range l.ms {
		if ms > 0 {
			result[l.statistics[figure]+"_"+figureNames[figure]+"_ms"] = ms
		}
	}
	check(os.WriteFile(filepath.Join(dir, name), must(json.Marshal(result)), 0o666))
	return name
}

// simulate returns the figures of a load. Those of an open loop are means over several draws of its arrivals.
func (l *load) simulate(dir string, flags []string) (ms [2]float64, err error) {
	random := rand.New(rand.NewPCG(1, 1))
	length := func(mean float64) float64 { return max(2, math.Round(mean*(1+l.spread*(2*random.Float64()-1)))) }
	var text strings.Builder
	text.WriteString("timestamp_s,input_tokens,output_tokens\n")
	for range l.requests {
		fmt.Fprintf(&text, "0,%.0f,%.0f\n", length(l.input), length(l.output))
	}
	check(os.WriteFile(filepath.Join(dir, "load.csv"), []byte(text.String()), 0o666))
	if l.clients > 0 {
		flags = append(flags, fmt.Sprint("--concurrency=", l.clients))
	}
	draws := 1
	if l.rate > 0 && !math.IsInf(l.rate, 0) {
		flags, draws = append(flags, fmt.Sprint("--rate=", l.rate)), 8
	}
	for seed := range draws {
		out, err := reprise(dir, append([]string{"simulate", "load.csv", "--rows=plain", fmt.Sprint("--seed=", seed), "--json", "-q"}, flags...)...)
		if err != nil {
			return ms, err
		}
		for figure := range ms {
			ms[figure] += gjson.GetBytes(out, cmp.Or(l.statistics[figure], "mean")+"_"+figureNames[figure]+"_ms").Float() / float64(draws)
		}
	}
	return ms, nil
}

// capacity returns the requests per second at which TPOT reaches a target. It interpolates logarithms, and goes on
// beyond the ends by at most a factor of 2.
func (s sweep) capacity(times [][2]float64, targetMs float64) float64 {
	const beyond = 0.7
	point := func(i int) (tpotLog, rateLog float64) {
		l, requestMs := s.loads[i], times[i][tpot]*s.loads[i].output
		if l.ms[ttft] > 0 {
			requestMs += times[i][ttft]
		}
		rate := cmp.Or(l.rate, math.Inf(1))
		if l.clients > 0 {
			rate = min(rate, 1000*float64(l.clients)/requestMs)
		}
		return math.Log(times[i][tpot]), math.Log(rate)
	}
	above := 1
	for above < len(times)-1 && times[above][tpot] <= targetMs {
		above++
	}
	a, x := point(above - 1)
	b, y := point(above)
	at := x + (y-x)*(math.Log(targetMs)-a)/max(b-a, 1e-3)
	return math.Exp(min(max(at, min(x, y)-beyond), max(x, y)+beyond))
}
