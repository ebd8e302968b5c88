//go:build unix

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"log"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/latency/fit"
)

// The figures of a load.
const (
	tpot = iota
	ttft
)

var figureNames = [2]string{"tpot", "ttft"}

// load is a published run.
type load struct {
	publisher, server string
	set               []string // the server's configuration
	input, output     float64  // means
	spread            float64  // the lengths lie evenly within this share of their means
	clients           int      // 0: no limit
	rate              float64  // 0: no limit
	requests          int
	ms                [2]float64 // 0: not published
	statistics        [2]string
}

func (l *load) lengths() [2]float64 { return [2]float64{l.input, l.output} }

const mostClients, mostRequests = 256, 640

// loadOf returns the load of a run on one plain instance, or nil.
func loadOf(c *accuracy.Case) *load {
	set, err := c.Settings()
	isPlain := c.Mode == "agg" && c.DP <= 1 && c.PP <= 1 && c.Run == "" && c.Feature == "" && cmp.Or(c.Extra["num_workers"], c.Extra["replicas"], "1") == "1"
	if err != nil || !isPlain || c.Trust == "C" || c.Doubt != "" || c.Concurrency > mostClients || c.Input == 0 {
		return nil
	}
	l := &load{publisher: c.Origin(), input: float64(c.Input), output: float64(c.Output), requests: c.Requests}
	l.server = fmt.Sprint(c.Hardware, " ", c.Model, " ", c.Engine, c.Version, " ", c.Weights, " ", c.Cache, " TP", c.TP, " EP", c.ExpertEP)
	l.set = slices.DeleteFunc(set, func(s string) bool { return strings.HasPrefix(s, "arrival.") })
	if mean, err := strconv.ParseFloat(c.Extra["mean_osl"], 64); err == nil {
		l.output = mean
	}
	switch c.Spread {
	case "uniform[0.8,1.0]":
		l.input, l.output = 0.9*l.input, 0.9*l.output
		l.spread = 1.0 / 9
	case "random":
		l.spread = 0.99
	}
	switch c.Arrival {
	case "closed-loop":
		l.clients, l.requests = c.Concurrency, min(cmp.Or(c.Requests, mostRequests), 10*c.Concurrency)
	case "poisson":
		l.rate, _ = strconv.ParseFloat(c.Rate, 64) // 0 if it is not published
	}
	l.requests = min(l.requests, mostRequests)
	// Later names win. The median gap between tokens is no TPOT, since it leaves out the passes with prompts.
	for _, name := range []string{"itl mean", "tpot mean", "tpot median", "ttft mean", "ttft median"} {
		at := slices.IndexFunc(c.Values, func(v accuracy.Value) bool { return v.Name() == name })
		if at < 0 || c.Values[at].Metric == "ttft" && c.FirstDoubt != "" {
			continue
		}
		v := c.Values[at]
		figure := max(tpot, slices.Index(figureNames[:], v.Metric))
		l.ms[figure], l.statistics[figure] = v.Value*cmp.Or(map[string]float64{"s": 1000}[v.Unit], 1), v.Stat
	}
	hasArrivals := l.clients != 0 || l.rate != 0
	if l.ms[tpot] == 0 || l.requests == 0 || !hasArrivals {
		return nil
	}
	return l
}

// benchmarkServers are those of bench-requests.csv.gz: a GPU, a model, its weights and its TP.
var benchmarkServers = map[string][4]string{
	"8b-bf16-h100": {"h100-sxm", "llama-3.1-8b", "bf16", "1"}, "8b-fp8-h100": {"h100-sxm", "llama-3.1-8b", "fp8", "1"},
	"8b-fp8-l40s": {"l40s", "llama-3.1-8b", "fp8", "1"}, "70b-fp8-2xh100": {"h100-sxm", "llama-3.1-70b", "fp8", "2"},
}

// benchmarkLoads returns the medians of the runs in bench-requests.csv.gz.
func benchmarkLoads(path string) (loads []*load) {
	rows := must(table.Read(path, bytes.NewReader(must(textfile.ReadFile(path)))))
	times, prompts := map[*load][2][]float64{}, map[*load]float64{}
	for r := range rows.Rows() {
		s, known := benchmarkServers[r.Text("server")]
		if !known {
			continue
		}
		l := &load{publisher: "vllm-bench", server: r.Text("server"), input: r.Number("isl"), output: r.Number("osl"), clients: r.Int("clients"), rate: r.Number("rate")}
		l.set = []string{"latency.gpu=" + s[0], "latency.model_name=" + s[1], "latency.weights=" + s[2], "engine.tensor_parallel_size=" + s[3], "latency.engine=vllm-0.8"}
		if n := len(loads); n > 0 && loads[n-1].server == l.server &&
			loads[n-1].lengths() == l.lengths() && loads[n-1].clients == l.clients {
			l = loads[n-1]
		} else {
			loads = append(loads, l)
		}
		prompts[l] += r.Number("input")
		times[l] = [2][]float64{append(times[l][tpot], r.Number("tpot_ms")), append(times[l][ttft], r.Number("ttft_ms"))}
	}
	for l, own := range times {
		l.requests = len(own[tpot])
		l.input = prompts[l] / float64(l.requests) // a tenth below the nominal length
		l.ms, l.statistics = [2]float64{fit.Median(own[tpot]), fit.Median(own[ttft])}, [2]string{"median", "median"}
	}
	return loads
}

// sweep holds the loads of a server that have the same lengths, the lightest first, and some with other lengths.
type sweep struct{ loads, others []*load }

// sweeps returns the sweep with the shortest prompts of each server that has three loads or more. A hash of their
// names chooses among the servers of a publisher.
func sweeps() (all []sweep) {
	tables, benchmarks := externaldata.Folder(externaldata.MeasurementsVariable), externaldata.Folder(externaldata.BenchmarksVariable)
	if tables == "" || benchmarks == "" {
		log.Fatalf("want folders in %s and %s", externaldata.MeasurementsVariable, externaldata.BenchmarksVariable)
	}
	loads := benchmarkLoads(filepath.Join(benchmarks, "bench-requests.csv.gz"))
	paths := append(must(filepath.Glob(filepath.Join(tables, "*.csv"))), must(filepath.Glob(filepath.Join(tables, "more", "*.csv")))...)
	for _, c := range must(accuracy.ReadFiles(paths)) {
		if l := loadOf(c); l != nil {
			loads = append(loads, l)
		}
	}
	servers := map[string][]*load{}
	for _, l := range loads {
		servers[l.publisher+" "+l.server] = append(servers[l.publisher+" "+l.server], l)
	}
	byHash := func(a, b string) int {
		return cmp.Compare(crc32.ChecksumIEEE([]byte(a)), crc32.ChecksumIEEE([]byte(b)))
	}
	taken := map[string]int{}
	for _, name := range slices.SortedFunc(maps.Keys(servers), byHash) {
		publisher := servers[name][0].publisher
		if s := sweepOf(servers[name]); s.loads != nil && (*each == 0 || taken[publisher] < *each) {
			all = append(all, s)
			taken[publisher]++
		}
	}
	return all
}

func sweepOf(loads []*load) (s sweep) {
	const fewest, mostOthers = 3, 4
	order := func(a, b *load) int {
		return cmp.Or(
			cmp.Compare(a.input, b.input), cmp.Compare(a.output, b.output),
			cmp.Compare(a.clients, b.clients), cmp.Compare(a.rate, b.rate),
		)
	}
	slices.SortStableFunc(loads, order)
	loads = slices.CompactFunc(loads, func(a, b *load) bool { return order(a, b) == 0 })
	for _, first := range loads {
		s.loads = slices.DeleteFunc(slices.Clone(loads), func(l *load) bool {
			sameLoop := (l.clients > 0) == (first.clients > 0) // both closed or both open
			return l.lengths() != first.lengths() || !sameLoop
		})
		if len(s.loads) < fewest {
			continue
		}
		rest := slices.DeleteFunc(loads, func(l *load) bool { return l.lengths() == first.lengths() })
		for i := range min(mostOthers, len(rest)) {
			s.others = append(s.others, rest[(2*i+1)*len(rest)/(2*min(mostOthers, len(rest)))])
		}
		return s
	}
	return sweep{}
}
