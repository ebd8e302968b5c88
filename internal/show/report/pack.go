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

// timeUnit is the resolution of drawn times, in ms. Printed figures do not come from these columns.
const timeUnit = 0.01

type packer struct {
	data    []byte
	columns []packedColumn // columns of the current run
}

func (p *packer) numbers(c packedColumn, values []float64) {
	raw := make([]uint64, len(values))
	var previous int64
	var most uint64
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
		most = max(most, raw[i])
	}
	c.Width = 1
	c.Offset = len(p.data)
	c.N = len(values)
	for c.Width < 8 && most >= 1<<(8*c.Width)-1 {
		c.Width *= 2
	}
	for plane := range c.Width {
		for _, u := range raw {
			p.data = append(p.data, byte(u>>(8*plane)))
		}
	}
	p.columns = append(p.columns, c)
}

func (p *packer) texts(name string, n int, at func(int) string) {
	offset := len(p.data)
	for i := range n {
		p.data = append(append(p.data, strings.ReplaceAll(at(i), "\n", " ")...), '\n')
	}
	p.columns = append(p.columns, packedColumn{Name: name, Offset: offset, N: len(p.data) - offset})
}

// coded stores a dictionary-encoded text column and returns each row's code.
func (p *packer) coded(name string, n int, at func(int) string) []float64 {
	var distinct []string
	codes, index := make([]float64, n), map[string]int{}
	for i := range codes {
		text := at(i)
		k, ok := index[text]
		if !ok {
			k = len(distinct)
			index[text], distinct = k, append(distinct, text)
		}
		codes[i] = float64(k)
	}
	p.texts(name, len(distinct), func(i int) string { return distinct[i] })
	p.numbers(packedColumn{Name: name, Unit: 1, Delta: len(distinct) > 1000}, codes)
	return codes
}

// run packs every request and every sample of a run.
func (p *packer) run(r *run, latencies []*compare.Latency, tailQuantile float64) []packedColumn {
	p.columns = nil
	p.numbers(packedColumn{Name: "tail", Unit: 0.01}, []float64{tailQuantile})
	q := &r.Requests
	arrival, end := q.Numbers("arrival_ms"), q.Numbers("end_ms")
	admitted, life := slices.Clone(q.Numbers("queue_ms")), slices.Clone(end)
	for i, submit := range q.Numbers("submit_ms") {
		admitted[i] += submit - arrival[i]
		life[i] -= arrival[i]
	}
	p.numbers(packedColumn{Name: "arrival", Unit: timeUnit, Delta: true}, arrival)
	p.numbers(packedColumn{Name: "admitted", Unit: timeUnit}, admitted)
	for _, l := range latencies {
		p.numbers(packedColumn{Name: l.Key, Unit: timeUnit}, q.Numbers(l.Column))
	}
	p.numbers(packedColumn{Name: "life", Unit: timeUnit}, life)
	for _, name := range []string{"input", "cached", "output"} {
		p.numbers(packedColumn{Name: name, Unit: 1}, q.Numbers(name+"_tokens"))
	}
	p.texts("id", q.Len, q.Texts("request_id").At)
	p.coded("failure", q.Len, func(i int) string {
		if r.Completed[i] {
			return ""
		}
		return "not completed: " + q.Texts("reason").At(i)
	})
	names := instanceNames(q)
	instances := p.coded("instance", q.Len, func(i int) string { return names[i] })
	p.numbers(packedColumn{Name: "lane", Unit: 1}, lanesIn(instances, arrival, end))
	if r.tasks != nil {
		p.tasks(p.coded("task", q.Len, q.Texts("task_id").At), arrival, end)
	}
	p.numbers(packedColumn{Name: "time", Unit: timeUnit, Delta: true}, r.fleet.TimeMs)
	for _, s := range allTimeSeries {
		if s.unit == "share" {
			p.numbers(packedColumn{Name: s.key, Unit: 1e-6}, s.samples(r))
		} else if s.samples != nil {
			p.numbers(packedColumn{Name: s.key, Unit: 1}, s.samples(r))
		}
	}
	return p.columns
}

// tasks packs the span and the lane of each task. Tasks are numbered in order of their starts.
func (p *packer) tasks(taskOf, arrival, end []float64) {
	var starts, ends []float64
	for i, task := range taskOf {
		if int(task) == len(starts) {
			starts, ends = append(starts, arrival[i]), append(ends, end[i])
		}
		ends[int(task)] = max(ends[int(task)], end[i])
	}
	p.numbers(packedColumn{Name: "taskStart", Unit: timeUnit, Delta: true}, starts)
	p.numbers(packedColumn{Name: "taskEnd", Unit: timeUnit, Delta: true}, ends)
	p.numbers(packedColumn{Name: "taskLane", Unit: 1}, lanesIn(make([]float64, len(starts)), starts, ends))
}

// lanesIn gives each interval the first free lane of its group.
func lanesIn(groups, starts, ends []float64) []float64 {
	lanes, of := make([]float64, len(groups)), map[float64]*timeline.Lanes{}
	for i, g := range groups {
		if of[g] == nil {
			of[g] = &timeline.Lanes{}
		}
		lanes[i] = float64(of[g].Take(starts[i], ends[i]))
	}
	return lanes
}

// encode returns all data as one gzip stream in base64.
func (p *packer) encode() (string, error) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(p.data)
	err = errors.Join(err, z.Close())
	return base64.StdEncoding.EncodeToString(packed.Bytes()), err
}
