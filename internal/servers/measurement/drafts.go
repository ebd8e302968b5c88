package measurement

import (
	"cmp"
	"math"

	"github.com/tidwall/gjson"
)

// Drafts is what a result says of speculative decoding. Zero values are unknown.
type Drafts struct {
	Used   bool // the result says that its server drafted
	Tokens int  // drafts that a pass verifies
	// AcceptanceLength is the mean number of tokens that a pass gave a request: one, and the accepted drafts.
	AcceptanceLength float64
	// ChunkTokens is the mean number of tokens in a chunk of the stream, which holds those of a pass.
	ChunkTokens float64
}

// SpeculativeChunkTokens is the mean number of tokens in a chunk above which a stream suggests speculative decoding. It
// is above 1 because chunks merge now and then, and the means of TPOT and ITL weigh the requests differently.
const SpeculativeChunkTokens = 1.2

// AllowStreamInterval forgets the size of the chunks if the server's stream interval, in tokens, explains it.
func (d *Drafts) AllowStreamInterval(tokens int) {
	if tokens > 1 && d.ChunkTokens <= SpeculativeChunkTokens*float64(tokens) {
		d.ChunkTokens = 0
	}
}

// newDrafts drops the values that no benchmark can have measured.
func newDrafts(acceptanceLength, chunkTokens float64) (d Drafts) {
	if acceptanceLength >= 1 && !math.IsInf(acceptanceLength, 0) {
		d.Used = true
		d.AcceptanceLength = acceptanceLength
	}
	if chunkTokens > 0 && !math.IsInf(chunkTokens, 0) {
		d.ChunkTokens = chunkTokens
	}
	return d
}

// draftsOfServingBenchmark reads what vLLM's benchmark takes from the server's metrics, and SGLang's from
// its /get_server_info. vLLM's ITL is the gap between chunks; SGLang's divides that by their tokens.
func draftsOfServingBenchmark(v gjson.Result) Drafts {
	d := newDrafts(
		positiveNumber(v, "spec_decode_acceptance_length", "accept_length"),
		positiveNumber(v, "mean_itl_ms")/positiveNumber(v, "mean_tpot_ms"),
	)
	d.AllowStreamInterval(positiveInt(v, "server_info.stream_interval", "server_info.decode.0.stream_interval"))
	d.Tokens = positiveInt(v, "spec_decode_per_position_acceptance_rates.#")
	d.Used = d.Used ||
		cmp.Or(
			v.Get("server_info.speculative_algorithm").Str,
			v.Get("server_info.decode.0.speculative_algorithm").Str,
		) != ""
	return d
}

// draftsOfAIPerf reads the metrics of AIPerf's summary.
func draftsOfAIPerf(v gjson.Result) Drafts {
	return newDrafts(positiveNumber(
		v, "spec_decode_token_weighted_acceptance_length.avg", "spec_decode_acceptance_length.avg"),
		positiveNumber(v, "inter_chunk_latency.avg")/positiveNumber(v, "inter_token_latency.avg"))
}

// draftsOfAIPerfRecords reads the same metrics of the first lines of profile_export.jsonl.
func draftsOfAIPerfRecords(text []byte) Drafts {
	const maxLines = 1000
	var lengthSum, numWithDrafts, tokens, chunks float64
	lines := 0
	gjson.ForEachLine(string(text), func(line gjson.Result) bool {
		m := line.Get("metrics")
		if length := positiveNumber(m, "spec_decode_acceptance_length.value"); length > 0 {
			lengthSum += length
			numWithDrafts++
		}
		if gaps := positiveNumber(m, "inter_chunk_latency.value.#"); gaps > 0 {
			tokens += positiveNumber(m, "output_sequence_length.value") - 1
			chunks += gaps
		}
		lines++
		return lines < maxLines
	})
	return newDrafts(lengthSum/numWithDrafts, tokens/chunks)
}
