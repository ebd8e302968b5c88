package sheet

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// clientClosed is the status that nginx and its imitators log for a client that has left.
const clientClosed = 499

var (
	cancelledWord = regexp.MustCompile(`(?i)cancel|abort|disconnect|unfinished`)
	failedWord    = regexp.MustCompile(`(?i)fail|error|time[d_ -]*out|reject|exceeded|unavailable`)
	overloadWord  = regexp.MustCompile(`(?i)time[d_ -]*out|deadline|throttl|rate.?limit`)
	invalidWord   = regexp.MustCompile(`(?i)bad.?request|invalid.?(request|argument)|validation|unauthori|authentication|denied`)
	noError       = []string{"0", "false", "f", "no", "none", "nil", "<nil>", "ok", "200", "{}", "[]"}
)

// finish returns why a row's request did not complete, or "".
func (m *measuring) finish(cells []string) (finish string) {
	for what := status; what < measures; what++ {
		for _, column := range m.columns[what] {
			switch one := finishOf(what, cells[column]); one {
			case trace.FinishCancelled:
				return one
			case trace.FinishFailed:
				finish = one
			}
		}
	}
	return finish
}

// failure is a request that the servers left without an answer.
type failure struct {
	at      trace.Place
	class   string
	input   int32
	clockMs float64
}

// leaveOutFailure leaves out a row that ended without an answer, and keeps it for the report if it is a miss.
func (r *reader) leaveOutFailure(f *fileLayout, w *row) error {
	if err := r.isRequest(f, w); err != nil {
		return err
	}
	reason := f.reasonFor(r.cells)
	isListed := reason == tasks.FailedRequest && f.options.guesses() && f.id < 0 && f.measuring.isTimed() && !math.IsNaN(w.timeMs)
	if isListed && r.isFirstPass {
		f.backdate(w, f.measuring.duration(f, latency, r.cells))
		r.format.failures = append(r.format.failures, failure{w.at, strings.Clone(w.class), w.input, r.clockMs(w)})
	}
	return trace.LeaveOut(reason)
}

// failedNodes returns the value of [trace.Report].Failed, once time 0 is known.
func (f *format) failedNodes() (nodes []trace.Node) {
	for _, one := range f.failures {
		times := &trace.Recorded{StartMs: one.clockMs - f.zeroMs(f.files[one.at.File]), FirstTokenMs: math.NaN(), EndMs: math.NaN()}
		nodes = append(nodes, trace.Node{ID: string(one.at.AppendTaskID(nil)), Line: one.at.Line, InputTokens: one.input, Extends: -1,
			Details: &trace.Details{Class: one.class, Finish: trace.FinishFailed, Recorded: times}})
	}
	return nodes
}

// reasonFor returns the reason for leaving out a request that ended without an answer. The servers are not to
// blame for a cancellation, nor for a 4xx status other than a timeout or a rate limit.
func (f *fileLayout) reasonFor(cells []string) string {
	const requestTimeout, tooManyRequests = 408, 429
	m := f.measuring
	if !f.options.guesses() || f.id >= 0 {
		return tasks.FailedRequest
	}
	isClients := m.finish(cells) == trace.FinishCancelled
	for _, column := range slices.Concat(m.columns[status], m.columns[errorText]) {
		code := codeIn(cells[column])
		if code == requestTimeout || code == tooManyRequests || code >= 500 || overloadWord.MatchString(cells[column]) {
			return tasks.FailedRequest
		}
		isClients = isClients || code >= 400 || invalidWord.MatchString(cells[column])
	}
	if isClients {
		return tasks.ClientError
	}
	return tasks.FailedRequest
}

// codeIn returns the HTTP status with which a cell starts, or 0.
func codeIn(cell string) int {
	code, _ := strconv.Atoi(cell[:min(len(cell), len("500"))])
	return code
}

// finishOf returns what one cell says of the end of its request.
func finishOf(what measure, cell string) string {
	switch {
	case slices.Contains(missing, cell), what == status && slices.Contains([]string{"200", "success", "completed", "stop", "length"}, cell):
	case what == cancelled && isTrue(cell):
		return trace.FinishCancelled
	case what == succeeded && !isTrue(cell):
		return trace.FinishFailed
	case what == errorText && slices.Contains(noError, strings.ToLower(table.Truth(cell))):
	case what == status || what == errorText:
		code := codeIn(cell)
		if code == clientClosed || cancelledWord.MatchString(cell) {
			return trace.FinishCancelled
		}
		if what == errorText || code >= 400 || failedWord.MatchString(cell) {
			return trace.FinishFailed
		}
	}
	return ""
}
