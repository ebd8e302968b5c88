package trace

import "github.com/reprise-sim/reprise/internal/base/text/usererr"

// LoadTest describes a request log in which a client has written the requests of one or several loads.
type LoadTest struct {
	Parts []LoadPart // in the order of the file
	// Conflict says why the rows cannot all run at their written times. It is nil if they can.
	Conflict *usererr.Error `json:"-"`
	// FirstUnixMs and LastUnixMs are the first and the last start. They are 0 unless the clock has dates or Unix times.
	FirstUnixMs, LastUnixMs float64
}

// LoadPart is a run of consecutive rows that state the same load, or one list of rows inside a JSON object.
type LoadPart struct {
	Concurrency int     // 0 if not stated
	Rate        float64 // requests per second; 0 if not stated, and +Inf for all at once
	NumRequests int
	NumFailed   int // those of the requests that ended without an answer
	// ClockDoubt says how the part's start times contradict its load, or is "". Such a part is read without them.
	ClockDoubt string
	// Open reads the part as a trace of its own. It is nil if all requests failed.
	Open func() (Trace, error) `json:"-"`
}
