package sheet

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/trace"
)

// measure is what a column says about how a request was served. Such columns change no simulation,
// so a cell that cannot be read is unknown instead of a fault.
type measure int

const (
	ttft       measure = iota // a duration
	latency                   // a duration, to the end of the answer
	tpot                      // a duration
	firstToken                // a time on the clock of the arrivals
	end                       // likewise
	instance
	status    // a word or an HTTP status
	errorText // anything but nothing means a failure
	succeeded // true or false
	cancelled // true or false
	measures  // number of measures
)

// measureNames lists the known column names of each measure, best first. They come from benchmark
// tools, OpenTelemetry's GenAI conventions, LiteLLM's spend tables, and the access logs of nginx and Envoy.
var measureNames = [measures][]string{
	ttft: keys(`ttft time_to_first_token time_to_first_chunk first_token_latency first_token_duration`),
	latency: keys(`e2e e2el e2e_latency end_to_end_latency e2e_request_latency total_latency latency total_duration duration
		response_time total_time elapsed elapsed_time time_to_last_token`),
	tpot:       keys(`tpot time_per_output_token inter_token_latency`),
	firstToken: keys(`completion_start_time first_token_time first_token_at first_token_timestamp`),
	end:        keys(`end_time ended_at end_timestamp finished_at finish_time completed_at`),
	instance:   keys(`instance instance_id instance_name pod pod_name upstream upstream_addr upstream_host replica`),
	status:     keys(`status status_code http_status http_status_code response_code outcome finish_reason`),
	errorText:  keys(`error error_type error_code error_message`),
	succeeded:  keys(`success succeeded`),
	cancelled:  keys(`cancelled canceled was_cancelled aborted`),
}

var measureNamespace = regexp.MustCompile(`^(` + exporters + `|server|client|gateway|upstream|http|k8s|timings?)*$`)

// measureOf returns the measure of a column's key, the rank of its name or else -1, and the unit that
// the key states.
func measureOf(key string) (m measure, rank int, stated *unit) {
	for m := range measures {
		for rank, name := range measureNames[m] {
			before, after, found := strings.Cut(key, name)
			if !found || !measureNamespace.MatchString(before) {
				continue
			}
			stated := unitNamed(strings.TrimPrefix(after, "in"))
			if after == "" || stated != nil && m <= end {
				return m, rank, stated
			}
		}
	}
	return 0, -1, nil
}

func isMeasure(key string) bool {
	_, rank, _ := measureOf(key)
	return rank >= 0
}

// measuring holds the columns of a file's measures. It is nil for a file without measured times and outcomes.
type measuring struct {
	columns [measures][]int // best first
	units   [tpot + 1]*unit // units of the durations
	guessed []measure       // the durations whose unit is not stated

	mayStampEnds bool    // no column says whether the arrival column holds starts or ends
	fromEnds     bool    // it holds ends, from which the latencies are subtracted
	stepMs       float64 // the step of its clock, or 0
}

func (m *measuring) has(what measure) bool { return len(m.columns[what]) > 0 }

func (m *measuring) isTimed() bool {
	return m.has(ttft) || m.has(latency) || m.has(firstToken) || m.has(end)
}

// mentions reports whether a row has a value for one of some measures. m may be nil.
func (m *measuring) mentions(cells []string, some ...measure) bool {
	isFilled := func(column int) bool { return !isMissing(cells[column]) && cells[column] != "0" }
	return m != nil && slices.ContainsFunc(some, func(what measure) bool { return slices.ContainsFunc(m.columns[what], isFilled) })
}

// measureColumns finds the columns of measures by their names.
func (c *columns) measureColumns() *measuring {
	m, ranks := &measuring{}, make([]int, len(c.Keys))
	for i, key := range c.Keys {
		what, rank, _ := measureOf(key)
		isArrival := c.has(arrival) && i == c.at(arrival)
		if rank >= 0 && !isArrival && c.hasCells(i) && !matches(c.exporter.misleads, key) {
			m.columns[what] = append(m.columns[what], i)
			ranks[i] = rank
		}
	}
	for what := range measures {
		slices.SortStableFunc(m.columns[what], func(a, b int) int { return cmp.Or(cmp.Compare(c.origins[a], c.origins[b]), ranks[a]-ranks[b]) })
		if what == latency && c.elapsed >= 0 {
			m.columns[what] = slices.Insert(m.columns[what], 0, c.elapsed)
		}
		m.columns[what] = c.choose(measureWords[what], append(c.exported(measureWords[what]), m.columns[what]...))
	}
	if c.options.guesses() {
		m.columns[status] = append(m.columns[status], c.exported("status")...)
	}
	return m
}

// namesMeasuredTimes reports whether a column is named like a duration that was measured.
func (c *columns) namesMeasuredTimes() bool {
	if !c.has(arrival) {
		return false
	}
	m := c.measureColumns()
	return m.has(ttft) || m.has(latency)
}

// findMeasures finds the measured times of a file, whose clock must be known.
func (f *fileLayout) findMeasures(head []byte) *measuring {
	m := f.measureColumns()
	if f.first == "" || !m.isTimed() {
		return f.outcomesOf(m)
	}
	var rows [][]string
	for cells := range f.sample(head) {
		rows = append(rows, slices.Clone(cells))
		if len(rows) == maxSample {
			break
		}
	}
	ends := slices.Clone(m.columns[end])
	for _, what := range []measure{firstToken, end} {
		m.columns[what] = slices.DeleteFunc(m.columns[what], func(column int) bool {
			return !(median(rows, func(cells []string) float64 { return f.sinceArrival(cells, column, f.sampleOrder()) }) >= 0)
		})
	}
	if !m.isTimed() {
		return f.outcomesOf(m)
	}
	f.findUnits(m, rows)
	m.fromEnds = f.options.guesses() && f.stampsEnds(m, rows, ends)
	m.mayStampEnds = !m.fromEnds && !m.has(firstToken) && !m.has(end) && !namesStart.MatchString(f.Keys[f.at(arrival)])
	m.stepMs = f.findStep(rows)
	return m
}

// sampleOrder returns the order in which the dates of the first rows can be read.
func (f *fileLayout) sampleOrder() table.DateOrder { return cmp.Or(f.order, table.DayFirst) }

// outcomesOf returns only the columns that say whether a request failed, or nil.
func (f *fileLayout) outcomesOf(m *measuring) *measuring {
	clear(m.columns[:status])
	if len(m.read()) == 0 || !f.options.guesses() {
		return nil
	}
	return m
}

// adoptOutcomes reads the instances and the outcomes that only later rows have. Times stay as they are, because the
// first rows decide their units.
func (f *fileLayout) adoptOutcomes() {
	found := f.measureColumns()
	if f.measuring == nil || !f.measuring.isTimed() {
		f.measuring = f.outcomesOf(found)
		return
	}
	copy(f.measuring.columns[instance:], found.columns[instance:])
}

// median returns the median of a value of the rows, without NaN. It is NaN if none is left.
func median(rows [][]string, of func(cells []string) float64) float64 {
	var values []float64
	for _, cells := range rows {
		if v := of(cells); !math.IsNaN(v) {
			values = append(values, v)
		}
	}
	if values == nil {
		return math.NaN()
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// The shortest usual times. Each unit is a thousand times the next, so one unit puts a time between
// such a bound and its thousandfold.
const (
	usualTokenMs = 1
	usualFirstMs = 10
	leastFirstMs = 2
)

// unitFor returns the smallest unit in which a number is at least leastMs, or else seconds.
func unitFor(number, leastMs float64) *unit {
	for _, u := range slices.Backward(unixUnits) {
		if number*u.ms >= leastMs {
			return u
		}
	}
	return seconds
}

// findUnits gives each duration the unit that its name states, or else the one in which it is usual.
// A TTFT takes the unit of the latency if that is possible.
func (f *fileLayout) findUnits(m *measuring, rows [][]string) {
	typical := func(what measure, perToken bool) float64 {
		return median(rows, func(cells []string) float64 {
			number, ok := f.Number(cells[m.columns[what][0]])
			tokens, _ := f.Whole(cells[f.at(output)], f.at(output))
			switch {
			case !ok || number <= 0 || tokens <= 0:
				return math.NaN()
			case perToken:
				return number / float64(tokens)
			}
			return number
		})
	}
	for _, what := range []measure{latency, tpot, ttft} {
		if !m.has(what) {
			continue
		}
		column := m.columns[what][0]
		_, _, m.units[what] = measureOf(f.Keys[column])
		m.units[what] = cmp.Or(m.units[what], unitOfName(f.Names[column]), f.unitBelow(column))
		if m.units[what] != nil {
			continue
		}
		number := typical(what, what == latency)
		m.units[what] = unitFor(number, usualTokenMs)
		if !math.IsNaN(number) { // otherwise the cells have units, or nothing
			m.guessed = append(m.guessed, what)
		}
		if what != ttft {
			continue
		}
		m.units[ttft] = unitFor(number, usualFirstMs)
		if whole := m.units[latency]; whole != nil && number*whole.ms >= leastFirstMs && number <= typical(latency, false) {
			m.units[ttft] = whole
		}
	}
}

// sinceArrival returns the ms from a row's arrival to the time in a column, or NaN.
func (f *fileLayout) sinceArrival(cells []string, column int, order table.DateOrder) float64 {
	if !f.clock.date {
		from, _, _ := f.number(f.timeText(cells))
		to, k, ok := f.number(cells[column])
		if _, _, stated := measureOf(f.Keys[column]); stated != nil {
			return stated.inMs(f.Plain(cells[column])) - from
		}
		if !ok || k != f.clock {
			return math.NaN()
		}
		return to - from
	}
	from, _ := table.Date(f.timeText(cells), order)
	to, ok := table.Date(cells[column], order)
	if !ok {
		return math.NaN()
	}
	return float64(to.Sub(from)) / float64(time.Millisecond)
}

// duration reads a cell such as 72, "72 ms" or "1m3.5s" in ms. It is NaN for any other.
func (m *measuring) duration(f *fileLayout, what measure, cells []string) float64 {
	if !m.has(what) {
		return math.NaN()
	}
	cell := unlisted(cells[m.columns[what][0]])
	if !strings.HasSuffix(cell, "s") {
		return m.units[what].inMs(f.Plain(cell))
	}
	d, err := time.ParseDuration(strings.ReplaceAll(cell, " ", ""))
	if err != nil {
		return math.NaN()
	}
	return float64(d) / float64(time.Millisecond)
}

// servingResult is how a row's request was served.
type servingResult struct {
	ttftMs, latencyMs float64 // NaN if unknown
	instance          string
	finish            string // "" if it completed
}

// measure reads how a row's request was served.
func (r *reader) measure(f *fileLayout, w *row, slab *trace.Slab) {
	m := f.measuring
	if m == nil {
		return
	}
	known := func(what, at measure) float64 {
		ms := m.duration(f, what, r.cells)
		if !(ms > 0) && m.has(at) {
			ms = f.sinceArrival(r.cells, m.columns[at][0], r.format.order)
		}
		if !(ms > 0 && ms < maxOffsetMs) { // logs write 0 or -1 for a time that they lack
			return math.NaN()
		}
		return ms
	}
	s := &w.result
	s.ttftMs = known(ttft, firstToken)
	s.latencyMs = known(latency, end)
	if perToken := m.duration(f, tpot, r.cells); math.IsNaN(s.latencyMs) && perToken > 0 && perToken < maxOffsetMs {
		s.latencyMs = s.ttftMs + float64(perToken*float64(w.output-1))
	}
	f.backdate(w, s.latencyMs)
	if w.unsized { // the times are not those of the borrowed lengths
		s.ttftMs = math.NaN()
		s.latencyMs = math.NaN()
	}
	s.finish = m.finish(r.cells)
	if m.has(instance) && !slices.Contains(missing, r.cells[m.columns[instance][0]]) {
		s.instance = slab.Text(textfile.UTF8([]byte(lastTried(r.cells[m.columns[instance][0]]))))
	}
}

// lastTried returns the server that answered. nginx's $upstream_addr lists all that it tried, with commas
// between those of one group and " : " between groups.
func lastTried(cell string) string {
	cell = strings.ReplaceAll(cell, " : ", ",")
	return strings.TrimSpace(cell[strings.LastIndexByte(cell, ',')+1:])
}

// record gives a call its outcome, and in a timed log the times that its row measured.
func (w *row) record(n *trace.Node, isTimed bool, slab *trace.Slab) {
	if !isTimed && w.result.finish == "" {
		return
	}
	if n.Details == nil {
		n.Details = slab.Details()
	}
	n.Details.Finish = w.result.finish
	if !isTimed {
		return
	}
	s, r := &w.result, slab.Recorded()
	*r = trace.Recorded{
		StartMs: w.timeMs, FirstTokenMs: w.timeMs + s.ttftMs, EndMs: w.timeMs + s.latencyMs,
		Instance: s.instance, CachedTokens: max(0, min(w.cached, w.input)),
	}
	n.Details.Recorded = r
}

// read returns the columns of the measures that are read.
func (m *measuring) read() (columns []int) {
	if m == nil {
		return nil
	}
	for what, list := range m.columns {
		if measure(what) < status {
			list = list[:min(1, len(list))]
		}
		columns = append(columns, list...)
	}
	return columns
}

// noteMeasures says which columns hold the measured times, and which units were assumed.
func (f *fileLayout) noteMeasures(report *trace.Report) {
	m := f.measuring
	if m == nil || !m.isTimed() {
		return
	}
	var names []string
	for what := range instance {
		if !m.has(what) {
			continue
		}
		name := human.Printable(f.Names[m.columns[what][0]])
		if slices.Contains(m.guessed, what) {
			name += fmt.Sprintf(" (without a unit: read as %s)", m.units[what].words[0])
		}
		names = append(names, name)
	}
	addNote(report, &report.Minor, "measured times: "+strings.Join(names, ", "))
}
