// Package dialect holds what Reprise knows about each inference server, one file per server: its
// endpoints and request fields, where its responses have ids and counts, its metrics, its limits and
// the advice for its users. Replay and the recorder read these tables. The package sends nothing,
// and nothing in it is trusted until a probe has seen it work.
package dialect

import (
	"slices"

	"github.com/tidwall/gjson"
)

// Dialect describes one kind of server.
type Dialect struct {
	Name     string // the name in messages
	Provider string // gen_ai.provider.name in OpenTelemetry
	Owner    string // owned_by in /v1/models; "" if that reveals nothing

	// The endpoints that force tokens natively, that pass them to Reprise's plug-in, and that take a
	// prompt of ids, each in the order in which to try them.
	Native, Plugin, Plain []*Endpoint
	// ByGrammar replaces Native on a server that is forced with a grammar.
	ByGrammar *Endpoint

	// Pages are the paths at which the server describes itself. The first that exists is read.
	Pages []string

	// describePage implements [Dialect.Describe]. It may be nil.
	describePage func(page gjson.Result, a *About) bool
	// ChecksIDs is set if the server rejects a prompt with an id outside the vocabulary. Other servers may crash.
	ChecksIDs bool
	// ReservesByLimit is set if the scheduler reserves memory by a request's output limit.
	ReservesByLimit bool
	// PriorityOrder says whether the server serves larger priorities first, given the first of Pages that exists. The
	// text of an error completes a sentence that begins with the server's name. PriorityOrder is nil if the server is
	// not known to schedule by priority.
	PriorityOrder func(page gjson.Result) (largestFirst bool, err error)

	// memberReaders read the server-specific members of a response or a choice, by the member's name.
	memberReaders map[string]func(gjson.Result, *Reply)
	// Ask returns the boolean request fields that make the server return token ids and experts.
	Ask func(chat, stream bool) []string
	// AskRefusal is part of the message with which the server rejects the fields that the Ask of [OpenAI] returns.
	AskRefusal string

	Metrics Metrics
	Advice  Advice
}

// All lists the known servers. [OpenAI] is used for any other, and for a gateway that hides its workers.
var All = []*Dialect{VLLM, SGLang, LlamaCpp, TensorRT}

// OwnedBy returns the server with this value of owned_by in /v1/models, or else [OpenAI].
func OwnedBy(owner string) *Dialect {
	for _, d := range All {
		if d.Owner == owner {
			return d
		}
	}
	return OpenAI
}

// Candidates returns the servers that may be answering: d alone, or [All] if d is [OpenAI].
func (d *Dialect) Candidates() []*Dialect {
	if d == OpenAI {
		return All
	}
	return []*Dialect{d}
}

// About is what a server says about itself. Zero values are unknown.
type About struct {
	Version    string
	Context    int // maximum tokens of prompt and output
	Prompt     int // maximum tokens of a prompt, if the context does not imply it
	Vocabulary int
	// SpellsBytes is set for the kinds of vocabulary that have tokens for single bytes.
	SpellsBytes bool
	// RoutesAsText is set by reprise serve, if it chooses experts as for text whatever its prompts are.
	RoutesAsText bool
}

// Describe fills in an [About] from one of Pages, or from the meta of a model in /v1/models. It returns true if the
// page comes from this kind of server.
func (d *Dialect) Describe(page gjson.Result, a *About) bool {
	return d.describePage != nil && d.describePage(page, a)
}

// Endpoint says where the parts of a call go in a request. Parameters have the names of vLLM's
// completions API unless they are renamed.
type Endpoint struct {
	Path   string
	Prompt string // member with the prompt
	Params string // object with the sampling parameters; "" is the request itself
	// Options are members that every request has, unless the server rejects them.
	Options []Member
	Usage   bool // streams need stream_options to report counts
	// Renamed maps a parameter to its name at this endpoint, or to "" if it is not sent.
	Renamed map[string]string
	// Values maps a parameter and its value in vLLM to the equivalent value at this endpoint.
	Values map[Member]string

	Arguments string // parameter that holds the plug-in's arguments
	Experts   string // member that asks for the experts used; "" if they come unasked
	// OpenLimit is set if the plug-in itself ends a request, so that the request can keep its recorded output limit.
	OpenLimit bool
	// Detokenize is the parameter that can turn the detokenizer off; "" if it always runs.
	Detokenize string
	// Cold replaces a cache salt: a request with this member reads nothing from the cache.
	Cold *Member
	// TemplateTokens is what a chat template adds to a message, as a probe has measured it.
	TemplateTokens int
}

// Member is a member of a JSON object, with its value as JSON.
type Member struct{ Name, Value string }

// AddTo returns a copy of a non-empty JSON object, with m appended.
func (m Member) AddTo(object []byte) []byte {
	return slices.Concat(object[:len(object)-1], []byte(`,"`+m.Name+`":`+m.Value+"}"))
}

// Metrics names a server's Prometheus metrics. A name is "" if the server lacks that metric.
type Metrics struct {
	Waiting, Running string
	Preemptions      string
	Outputs          string // counter of generated tokens
	// Usage is the fraction of the KV cache in use. The metric Blocks gives the size of the cache, in its label
	// BlocksLabel if that is set, and otherwise as its value.
	Usage, Blocks, BlocksLabel string
	// Copies are labels that do not identify a scheduler: series that differ only in these labels repeat or split one
	// scheduler's gauges and preemptions.
	Copies []string
	// Lazy is set if a counter has no line while it is 0.
	Lazy bool
}

// Advice tells a user how to enable features of a server. A field is empty if there is no way.
type Advice struct {
	Plugin  string // folder of the plug-in
	Cached  string // flag that reports cached tokens
	Cold    string // flag without which earlier runs stay in the cache
	Experts string // flag that returns the experts used
	// Incremental is the flag that keeps a stream from repeating its output in every chunk.
	Incremental string
	// Remedies enable a forcing mode. The first match wins.
	Remedies []Remedy
}

// Remedy maps a failed trial of a forcing mode to its fix.
type Remedy struct {
	Mode   string
	Status int    // 0 matches any status, and a response with the wrong output
	Text   string // substring of the server's message
	Advice string
}
