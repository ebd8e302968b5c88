package livefit

import (
	"fmt"
	"math"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/plan/fit"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// LoadKind says how the requests of a load are sent.
type LoadKind string

const (
	// closedLoop has clients that each send their next request when the last one has ended. Its lengths vary.
	closedLoop LoadKind = ""
	// lone has one client, whose requests are equal. A TTFT is then the time per request and the prompt's passes.
	lone LoadKind = "lone"
	// burst has one request for each client. They are equal, and decode together.
	burst LoadKind = "burst"
	// stream has equal requests at equal gaps, so that most passes have a prompt. Its TPOT shows what such a pass costs,
	// which a lone TTFT cannot tell from the time per request.
	stream LoadKind = "stream"
	// openLoop has Poisson arrivals. Its lengths vary.
	openLoop LoadKind = "open"
)

// Load is a short load test. Where its lengths vary, they are means.
type Load struct {
	Name     string   `json:"name"`
	Kind     LoadKind `json:"kind,omitempty"`
	Input    int      `json:"input_tokens"`
	Output   int      `json:"output_tokens"`
	Clients  int      `json:"clients"` // the most requests that are open at once
	Requests int      `json:"requests"`
	Rate     float64  `json:"rate,omitempty"`    // requests per second, of a stream or an open loop
	RampMs   float64  `json:"ramp_ms,omitempty"` // the time over which the clients start
}

// lengthSpread is the fraction by which lengths vary, up and down. Equal lengths would keep clients in lockstep.
const lengthSpread = 0.3

func (l Load) variesLengths() bool { return l.Kind == closedLoop || l.Kind == openLoop }

// showsTTFT is false for a burst of short prompts, whose TTFT is mostly the time that the client and the server's front
// end take for so many requests. It is also false for a stream, whose TTFT jumps with the phase between its equal gaps and
// the passes.
func (l Load) showsTTFT() bool {
	return l.Kind != stream && (l.Kind != burst || l.Input > shortInputTokens)
}

// replayIn returns the run of a load in the folder of a measurement.
func (l Load) replayIn(dir string) fit.Replay {
	replay := fit.Replay{Dir: filepath.Join(dir, l.Name), IgnoresTTFT: !l.showsTTFT()}
	if l.Kind != openLoop {
		replay.Clients, replay.Rate = l.Clients, l.Rate
	}
	return replay
}

// Pace says how many requests a load sends at a time or in a second.
func (l Load) Pace() string {
	if l.Rate > 0 {
		return "up to " + human.Short(l.Rate) + " a second"
	}
	return fmt.Sprintf("%d at a time", l.Clients)
}

// arrival returns the settings by which a load is sent and simulated.
func (l Load) arrival() workload.Settings {
	settings := workload.Defaults()
	settings.Mode = workload.ModeConcurrency
	settings.Concurrency = &l.Clients
	settings.RampS = l.RampMs / 1000

	if l.Rate > 0 {
		settings.Rate = &l.Rate
	}
	if l.Kind == stream {
		settings.Process = "constant"
	}
	return settings
}

// trace returns the requests of a load. A replay derives each prompt from its request's id, so another run name gives
// other prompts. The lengths are spread evenly by taking the fractional parts of multiples of an irrational number.
func (l Load) trace(runName string) trace.Trace {
	length := func(mean int, multiple float64) int32 {
		if !l.variesLengths() {
			return int32(mean)
		}
		_, fraction := math.Modf(0.5 + multiple)
		return int32(max(1, float64(mean)*(1-lengthSpread+float64(2*lengthSpread*fraction))))
	}

	tasks := make([]*trace.Task, l.Requests)
	for i := range tasks {
		n := trace.Node{ID: fmt.Sprint(runName, "-", i+1), Line: int32(i + 1), Extends: -1}
		n.InputTokens = length(l.Input, float64(float64(i)*math.Phi))
		n.OutputTokens = length(l.Output, float64(float64(i)*math.Sqrt2))
		tasks[i] = &trace.Task{ID: n.ID, ReleaseMs: trace.Untimed(), Nodes: []trace.Node{n}}
	}
	return trace.Of(trace.Header{}, tasks...)
}
