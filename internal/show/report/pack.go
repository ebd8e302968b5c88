package report

import (
	"bytes"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/timeline"
)

// packedColumn locates a column in the page's data; assets/data.js reads it. Values are integers × Unit,
// stored byte plane by byte plane, and the largest value of the width is "missing". Width 0 means N
// bytes of text, one line per value.
type packedColumn struct {
	Name   string  `json:"name"`
	Width  int     `json:"width"`
	Unit   float64 `json:"unit"`
	Delta  bool    `json:"delta"` // zigzag differences between neighbours
	Offset int     `json:"offset"`
	N      int     `json:"n"`
}

// timeUnitMs is the resolution of drawn times, in ms. Numbers in the text do not come from packed columns.
const timeUnitMs = 0.01

type columnPacker struct {
	data    []byte
	columns []packedColumn // columns of the current run
}

func (p *columnPacker) packNumbers(c packedColumn, values []float64) {
	raw := make([]uint64, len(values))
	var previous int64
	var maxRaw uint64
	for i, v := range values {
		raw[i] = math.MaxUint64
		if math.IsNaN(v) {
			continue
		}

		n := int64(math.Round(min(max(0, v/c.Unit), 1<<52)))
		raw[i] = uint64(n)
		if c.Delta {
			d := n - previous
			raw[i], previous = uint64(d<<1^d>>63), n
		}
		maxRaw = max(maxRaw, raw[i])
	}

	// Choose the smallest width whose largest value stays free to mean "missing".
	c.Width = 1
	c.Offset = len(p.data)
	c.N = len(values)
	for c.Width < 8 && maxRaw >= 1<<(8*c.Width)-1 {
		c.Width *= 2
	}

	for plane := range c.Width {
		for _, u := range raw {
			p.data = append(p.data, byte(u>>(8*plane)))
		}
	}
	p.columns = append(p.columns, c)
}

func (p *columnPacker) packTexts(name string, n int, textAt func(int) string) {
	offset := len(p.data)
	for i := range n {
		p.data = append(append(p.data, strings.ReplaceAll(textAt(i), "\n", " ")...), '\n')
	}
	p.columns = append(p.columns, packedColumn{Name: name, Offset: offset, N: len(p.data) - offset})
}

// packDictionary stores a dictionary-encoded text column and returns each row's code.
func (p *columnPacker) packDictionary(name string, n int, textAt func(int) string) []float64 {
	var distinct []string
	codes, codeByText := make([]float64, n), map[string]int{}
	for i := range codes {
		text := textAt(i)
		k, ok := codeByText[text]
		if !ok {
			k = len(distinct)
			codeByText[text], distinct = k, append(distinct, text)
		}
		codes[i] = float64(k)
	}

	p.packTexts(name, len(distinct), func(i int) string { return distinct[i] })
	p.packNumbers(packedColumn{Name: name, Unit: 1, Delta: len(distinct) > 1000}, codes)
	return codes
}

// packRun packs every request and every sample of a run.
func (p *columnPacker) packRun(r *run, latencies []*compare.Latency, tailQuantile float64) []packedColumn {
	p.columns = nil
	p.packNumbers(packedColumn{Name: "tail", Unit: 0.01}, []float64{tailQuantile})
	requests := &r.Requests
	arrival, end := requests.Numbers("arrival_ms"), requests.Numbers("end_ms")

	// The admission and the end of a request are stored relative to its arrival.
	admitted, lifetime := slices.Clone(requests.Numbers("queue_ms")), slices.Clone(end)
	for i, submit := range requests.Numbers("submit_ms") {
		admitted[i] += submit - arrival[i]
		lifetime[i] -= arrival[i]
	}

	p.packNumbers(packedColumn{Name: "arrival", Unit: timeUnitMs, Delta: true}, arrival)
	p.packNumbers(packedColumn{Name: "admitted", Unit: timeUnitMs}, admitted)
	for _, l := range latencies {
		p.packNumbers(packedColumn{Name: l.Key, Unit: timeUnitMs}, requests.Numbers(l.Column))
	}
	p.packNumbers(packedColumn{Name: "life", Unit: timeUnitMs}, lifetime)
	for _, name := range []string{"input", "cached", "output"} {
		p.packNumbers(packedColumn{Name: name, Unit: 1}, requests.Numbers(name+"_tokens"))
	}

	p.packTexts("id", requests.Len, requests.Texts("request_id").At)
	p.packDictionary("failure", requests.Len, func(i int) string {
		if r.Completed[i] {
			return ""
		}
		return "not completed: " + requests.Texts("reason").At(i)
	})

	names := instanceNames(requests)
	instances := p.packDictionary("instance", requests.Len, func(i int) string { return names[i] })
	p.packNumbers(packedColumn{Name: "lane", Unit: 1}, assignLanes(instances, arrival, end))
	if r.tasks != nil {
		p.packTasks(p.packDictionary("task", requests.Len, requests.Texts("task_id").At), arrival, end)
	}

	p.packNumbers(packedColumn{Name: "time", Unit: timeUnitMs, Delta: true}, r.fleetSamples.TimeMs)
	for _, s := range allTimeSeries {
		if s.unit == "share" {
			p.packNumbers(packedColumn{Name: s.key, Unit: 1e-6}, s.samples(r))
		} else if s.samples != nil {
			p.packNumbers(packedColumn{Name: s.key, Unit: 1}, s.samples(r))
		}
	}
	p.packTriggers(r.triggers)
	return p.columns
}

// packTasks packs the span and the lane of each task. Tasks are numbered in order of their starts.
func (p *columnPacker) packTasks(taskOf, arrival, end []float64) {
	var starts, ends []float64
	for i, task := range taskOf {
		if int(task) == len(starts) {
			starts, ends = append(starts, arrival[i]), append(ends, end[i])
		}
		ends[int(task)] = max(ends[int(task)], end[i])
	}
	p.packNumbers(packedColumn{Name: "taskStart", Unit: timeUnitMs, Delta: true}, starts)
	p.packNumbers(packedColumn{Name: "taskEnd", Unit: timeUnitMs, Delta: true}, ends)
	p.packNumbers(packedColumn{Name: "taskLane", Unit: 1}, assignLanes(make([]float64, len(starts)), starts, ends))
}

// assignLanes gives each interval the first free lane of its group.
func assignLanes(groups, starts, ends []float64) []float64 {
	lanes, lanesByGroup := make([]float64, len(groups)), map[float64]*timeline.Lanes{}
	for i, g := range groups {
		if lanesByGroup[g] == nil {
			lanesByGroup[g] = &timeline.Lanes{}
		}
		lanes[i] = float64(lanesByGroup[g].Take(starts[i], ends[i]))
	}
	return lanes
}

// encode returns all data as one gzip stream in base64.
func (p *columnPacker) encode() (string, error) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(p.data)
	err = errors.Join(err, z.Close())
	return base64.StdEncoding.EncodeToString(packed.Bytes()), err
}
