package dialect

import (
	"math"

	"github.com/tidwall/gjson"
)

// Reply holds what one response or stream event says in server-specific members. The caller must read the members that
// OpenAI defines, and vLLM's token_ids, which other servers have adopted.
type Reply struct {
	From                 *Dialect     // nil if no such member was seen
	PromptIDs, OutputIDs gjson.Result // lists
	Experts              string       // base64 of int32, without a shape
	Finish               string
	// Failure and Status are the message and the HTTP status that come with an abort, if any; see [AbortMessage].
	Failure string
	Status  int

	// Counted is set if there are counts. They cover the response so far; −1 is unknown.
	Counted                bool
	Prompt, Output, Cached int32
	// Drafted is set if the server says how many output tokens were accepted drafts.
	Drafted  bool
	Accepted int32
	// Timed is set if there are times; NaN is unknown.
	Timed                        bool
	QueueMs, PrefillMs, DecodeMs float64
}

type memberReader struct {
	dialect *Dialect
	read    func(gjson.Result, *Reply)
}

// readersByMember has the members of all servers, since a gateway may hide which one answers.
var readersByMember = func() map[string]memberReader {
	byMember := map[string]memberReader{}
	for _, d := range All {
		for name, read := range d.memberReaders {
			byMember[name] = memberReader{d, read}
		}
	}
	return byMember
}()

// Read adds a member of a response or of its choice. It ignores those that no server defines.
func (r *Reply) Read(name string, v gjson.Result) {
	// Server-specific members are all lists or objects, so most members need no lookup.
	if v.Type != gjson.JSON {
		return
	}
	if reader, known := readersByMember[name]; known {
		r.From = reader.dialect
		reader.read(v, r)
	}
}

// tokenCount returns a count that fits an int32, or −1 for any other value.
func tokenCount(v gjson.Result) int32 {
	if v.Type != gjson.Number || v.Num < 0 || v.Num > math.MaxInt32 {
		return -1
	}
	return int32(v.Num)
}

// intOrZero is like tokenCount, but returns 0 for an invalid value.
func intOrZero(v gjson.Result) int { return int(max(0, tokenCount(v))) }

func numberOrNaN(v gjson.Result) float64 {
	if v.Type != gjson.Number {
		return math.NaN()
	}
	return v.Num
}
