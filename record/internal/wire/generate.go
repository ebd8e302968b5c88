package wire

// generate is vLLM's tokens-in, tokens-out API.
var generate = dialect{
	path: "/inference/v1/generate",
	request: func(body object, r *Request) {
		r.IDs, _ = appendIDs(nil, body.get("token_ids").Raw)
		for _, hash := range body.get("features").Get("mm_hashes.image").Array() {
			r.Images = append(r.Images, imageDigest(hash, r.salt))
		}
		if n := body.get("sampling_params").Get("n"); n.Exists() {
			r.Choices = int(n.Int())
		}
	},
	parseResponse: generateChunk,
	event:         generateChunk,
}

// generateChunk parses a response or a stream event.
func generateChunk(body object, a *Reply) {
	a.promptIDs(body.get("prompt_token_ids"))
	setString(&a.ID, body.get("request_id"))
	completionChunk(body, a)
}
