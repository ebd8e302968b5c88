package rundir

import (
	"slices"

	"github.com/reprise-sim/reprise/metrics"
)

// Routing supplies the routing columns of per_request.csv and selects the optional ones.
type Routing struct {
	Buckets                   []string // names, in order of their ids
	BucketPolicy, LocalPolicy string
	Parts                     bool     // [Draft.Requests] also writes the columns of [RequestParts]
	Handoffs, Speculation     bool     // write the hand-off and speculation columns
	LocalPolicies             []string // by bucket, in place of LocalPolicy; may be nil
	Fleet, Faults             bool     // write the wait and retry columns, and those of the first loss
	Tiers                     bool     // write the time of reloads
	Store                     bool     // write the columns of a shared store
	Images                    bool     // write the columns of images
	Classes                   bool     // write the class
}

// Requests writes per_request.csv.
type Requests struct {
	lines   orderedWriter[Record]
	routing Routing
}

// Requests starts per_request.csv.
func (d *Draft) Requests(r Routing) (*Requests, error) {
	all := slices.Clip(columns)
	if r.Parts {
		all = append(all, partColumns...)
	}
	if r.Handoffs {
		all = append(all, handoffColumns...)
	}
	if r.Speculation {
		all = append(all, speculationColumns...)
	}
	if r.Fleet {
		all = append(all, fleetColumns...)
	}
	if r.Faults {
		all = append(all, faultColumns...)
	}
	if r.Tiers {
		all = append(all, tierColumns...)
	}
	if r.Store {
		all = append(all, storeColumns...)
	}
	if r.Images {
		all = append(all, imageColumns...)
	}
	return d.requests(r, all)
}

// requests starts per_request.csv with the given columns.
func (d *Draft) requests(r Routing, columns []column) (*Requests, error) {
	if r.Classes {
		columns = slices.Concat(columns, classColumns)
	}
	f, err := d.File(RequestsFile)
	if err != nil {
		return nil, err
	}
	f.Write([]byte(header(columns)))
	w := &Requests{routing: r}
	w.lines = orderedWriter[Record]{file: f, format: func(text []byte, r *Record) []byte {
		c := cells{text: text}
		r.appendTo(&c, columns)
		return c.text
	}}
	d.flush = append(d.flush, w.lines.flush)
	return w, nil
}

// Add writes a copy of a finished row. It returns the file's first error, which may come from an
// earlier line.
func (w *Requests) Add(r *metrics.Row) error { return w.add(r, nil) }

// add writes the line of a row; live is nil in a simulation.
func (w *Requests) add(r *metrics.Row, live *LiveCall) error {
	record := w.lines.next()
	record.Row, record.Live = *r, live
	if w.routing.Parts && live == nil {
		record.split()
	}
	record.BucketPolicy = w.routing.BucketPolicy
	if r.Bucket >= 0 {
		record.BucketName = w.routing.Buckets[r.Bucket]
		record.LocalPolicy = w.routing.LocalPolicy
		if own := w.routing.LocalPolicies; own != nil {
			record.LocalPolicy = own[r.Bucket]
		}
	}
	return w.lines.file.err
}

// Tokens writes tokens.jsonl: each request's id and output token times.
type Tokens struct{ lines orderedWriter[tokenTimes] }

type tokenTimes struct {
	request string
	ms      []float64
}

// Tokens starts tokens.jsonl.
func (d *Draft) Tokens() (*Tokens, error) {
	f, err := d.File(TokensFile)
	if err != nil {
		return nil, err
	}
	w := &Tokens{orderedWriter[tokenTimes]{file: f, format: appendTokens}}
	d.flush = append(d.flush, w.lines.flush)
	return w, nil
}

// Add writes the line of an ended row. The caller must not modify its token times afterwards. It
// returns the file's first error.
func (w *Tokens) Add(r *metrics.Row) error {
	*w.lines.next() = tokenTimes{r.Request, r.TokenMs}
	return w.lines.file.err
}

// appendTokens appends {"request_id":…,"token_ms":[…]}.
func appendTokens(text []byte, t *tokenTimes) []byte {
	text = append(text, `{"request_id":`...)
	text = appendJSONString(text, t.request)
	text = append(text, `,"token_ms":[`...)
	for i, ms := range t.ms {
		if i > 0 {
			text = append(text, ',')
		}
		text = appendFloat(text, ms)
	}
	return append(text, "]}\n"...)
}

// Lines writes one line per item, formatting them concurrently.
type Lines[T any] struct{ lines orderedWriter[T] }

// NewLines starts a file. format appends the line of an item.
func NewLines[T any](d *Draft, name string, format func(text []byte, item *T) []byte) (*Lines[T], error) {
	f, err := d.File(name)
	if err != nil {
		return nil, err
	}
	w := &Lines[T]{orderedWriter[T]{file: f, format: format}}
	d.flush = append(d.flush, w.lines.flush)
	return w, nil
}

// Add writes the line of an item, which the caller must not modify afterwards. It returns the
// file's first error, perhaps from an earlier line.
func (w *Lines[T]) Add(item T) error {
	*w.lines.next() = item
	return w.lines.file.err
}

// Samples writes instances.csv.
type Samples struct {
	file    *File
	buckets []string
	line    cells
}

// Samples starts instances.csv.
func (d *Draft) Samples(buckets []string) (*Samples, error) {
	f, err := d.File(SamplesFile)
	if err != nil {
		return nil, err
	}
	_, err = f.Write([]byte("time_ms,bucket,instance,queue_len,running,kv_blocks_used,kv_blocks_total,l1_blocks_used,busy_fraction,pool,state\n"))
	return &Samples{file: f, buckets: buckets}, err
}

// Add writes the line of a sample.
func (w *Samples) Add(s metrics.Sample) error {
	c := &w.line
	c.text = c.text[:0]
	c.begin()
	for _, field := range [...]any{&s.TimeMs, &w.buckets[s.Bucket], &s.Instance, (*optional)(&s.Queue), (*optional)(&s.Running),
		(*optional)(&s.KVUsed), (*optional)(&s.KVTotal), (*optional)(&s.L1Used), &s.BusyFraction, &s.Pool, &s.State} {
		c.append(field)
	}
	c.end()
	_, err := w.file.Write(c.text)
	return err
}
