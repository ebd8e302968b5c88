package kernel

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

func TestACollectiveTakesTheNextMeasuredCountOfRanksAndGrowsBeyondTheLast(t *testing.T) {
	measured := hardware.GPU{Name: "measured", Link: 100, Host: 10}
	for _, order := range [][]int{{2, 4, 8}, {8, 4, 2}, {4, 8, 2}} {
		var tables Tables
		for _, ranks := range order {
			tables.messages = append(tables.messages, messageRow{
				class: work.AllReduce,
				gpu:   measured,
				ranks: ranks,
				law:   Message{LaunchMs: float64(ranks)},
			})
		}

		for ranks, want := range map[int]string{2: "2 false", 3: "4 false", 4: "4 false", 8: "8 false", 9: "12 true", 16: "12 true", 17: "18 true"} {
			law, err := tables.Message(work.AllReduce, &measured, ranks, false)
			expect.NoError(t, err)
			expect.Same(t, fmt.Sprint(order, ranks), fmt.Sprint(law.LaunchMs, law.Borrowed), want)
		}
	}
}

func TestAGPUBorrowsCollectivesFromTheNearestLinkByRatio(t *testing.T) {
	var tables Tables
	for _, link := range []float64{100, 400} {
		name := fmt.Sprint(link)
		tables.messages = append(tables.messages, messageRow{
			class: work.AllReduce,
			gpu:   hardware.GPU{Name: name, Link: link},
			ranks: 2,
			law:   Message{Source: name},
		})
	}

	for link, want := range map[float64]string{50: "100", 200: "100", 201: "400", 900: "400"} {
		law, _ := tables.Message(work.AllReduce, &hardware.GPU{Link: link}, 2, false)
		expect.Same(t, link, law.Source, want)
	}
}

func TestAnAllReduceOverMoreThanFourPCIeCardsCrossesTheSockets(t *testing.T) {
	for _, c := range []struct {
		class         work.Class
		link          float64 // the host's is 10
		domain, ranks int
		wantMs        float64
	}{
		{work.AllReduce, 10, 8, 5, 8 * 0.0035},
		{work.AllReduce, 10, 8, 8, 14 * 0.0035},
		{work.AllReduce, 10, 8, 4, 0.001},
		{work.AllReduce, 11, 8, 8, 0.001},
		{work.AllReduce, 10, 9, 8, 0.001},
		{work.AllGather, 10, 8, 8, 0.001},
	} {
		g := hardware.GPU{Link: c.link, Host: 10, Domain: c.domain}
		tables := Tables{messages: []messageRow{{class: c.class, gpu: g, ranks: 8, law: Message{LaunchMs: 0.001}}}}

		law, _ := tables.Message(c.class, &g, c.ranks, false)

		expect.Near(t, c, law.LaunchMs, c.wantMs)
	}
}

func TestAKernelLosesTimeInProportionToTheBytesOfEachProcessor(t *testing.T) {
	// Against the best share of 0.97, this kernel loses as much time as the best one takes.
	lost := func(times float64) float64 { return 0.97 / (1 + times) }
	for _, c := range []struct {
		from            string
		bandwidth, peak float64 // as multiples of that GPU's
		memory, side    float64
	}{
		{"h100-sxm", 0.5, 1, lost(0.5), 1},
		{"h100-sxm", 1.5, 1, lost(1.5), 1 / 1.5},
		{"h100-sxm", 1, 0.25, lost(2), 1},
		{"l40s", 1, 2, lost(0.5), 1},
		{"l40s", 2, 1, lost(1), 1},
	} {
		g := mustFindGPU(t, c.from)
		g.Name = "another"
		g.Bandwidth *= c.bandwidth
		g.BF16 *= c.peak
		law := Law{Memory: lost(1), Side: 1}

		(&lawRow{gpu: c.from}).adaptMemoryEfficiency(&law, g)

		expect.Near(t, c, law.Memory, c.memory)
		expect.Near(t, c, law.Side, c.side)
	}
}

func TestTheINT8UnitShortensOnlyTheMultiplications(t *testing.T) {
	w8a8, err := precision.Find("w8a8")
	expect.NoError(t, err)

	// Of 5 ms, 4 multiply. At twice the peak, 2 of 3 do.
	for format, want := range map[precision.Format]float64{w8a8: 2.0 / 3, precision.FP8: 0.8} {
		law := Law{Compute: 0.8}
		(&lawRow{format: "bf16"}).adaptToINT8(&law, &hardware.GPU{BF16: 1, FP8: 2, INT8: 2}, format)
		expect.Near(t, format.Name, law.Compute, want)
	}
}

func TestAnEnginesOwnKernelServesOnlyThatEngine(t *testing.T) {
	tables := &Tables{laws: []lawRow{
		{gpu: "g", format: "bf16", engine: "sglang", law: Law{Source: "own"}},
		{gpu: "g", format: "bf16", law: Law{Source: "common"}},
	}}

	for engine, want := range map[string]string{"sglang": "own", "vllm": "common", "": "common"} {
		expect.Same(t, engine, tables.For(engine).findRow(0, "g", "bf16", "").law.Source, want)
	}

	expect.Same(t, "head sizes", []float64{familyDistance("d64", "d256-mha"), familyDistance("d256", "d64"), familyDistance("d64", "mla")}, "[4 4 0]")
}
