package metrics

import "math"

// production counts the tokens that are produced inside a window. The tokens of the calls that end there would be too
// few while a load builds up, because the short calls end first.
type production struct {
	input float64 // of the prompts whose first token falls inside
	whole float64 // output tokens with a known time: first ones, and responses that came in one piece

	ended      decodeTime // of the calls that end inside
	outlasting decodeTime // of those that go on after it
	lastMs     float64    // the latest token of any call
}

// decodeTime sums the time that calls decode inside a window, and their tokens if each call had an even pace.
type decodeTime struct{ ms, tokens float64 }

// add counts a call that has completed, or that the planned end of the run has cut off.
func (p *production) add(r *Row, window *interval) {
	if r.LastMs > p.lastMs {
		p.lastMs = r.LastMs
	}
	isStreamed := r.LastMs > r.FirstMs
	firstMs := r.FirstMs
	if math.IsNaN(firstMs) && r.Status == Completed {
		firstMs = r.EndMs
	}
	later := 0.0 // tokens
	if isStreamed {
		later = float64(r.OutputTokens - 1)
	}
	if window.contains(firstMs) {
		p.input += float64(r.InputTokens)
		p.whole += float64(r.OutputTokens) - later
	}
	insideMs := min(r.LastMs, window.endMs()) - max(r.FirstMs, window.startMs)
	if !(insideMs > 0) {
		return
	}
	d := &p.ended
	if r.LastMs > window.endMs() {
		d = &p.outlasting
	}
	d.ms += insideMs
	d.tokens += float64(later * (insideMs / (r.LastMs - r.FirstMs)))
}

// output returns the output tokens. If the load stops with the window, the calls that outlast it speed up. Inside it
// they therefore count as no faster than the others.
func (p *production) output() float64 {
	outlasting := p.outlasting.tokens
	if p.ended.ms > 0 {
		outlasting = min(outlasting, p.outlasting.ms*p.ended.tokens/p.ended.ms)
	}
	return p.whole + p.ended.tokens + outlasting
}

// tokenRates returns the tokens per second of a run whose last event of some kind was at lastMs.
func (m *measuring) tokenRates(lastMs float64) (input, output, total float64) {
	input = float64(m.inputTokens)
	output = float64(m.outputTokens)
	if m.window != nil {
		input = m.produced.input
		output = m.produced.output()
		lastMs = max(lastMs, m.produced.lastMs)
	}
	seconds := (m.until(lastMs) - m.StartMs) / 1000
	return ratio(input, seconds), ratio(output, seconds), ratio(input+output, seconds)
}
