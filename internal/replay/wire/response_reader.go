package wire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"

	"github.com/reprise-sim/reprise/internal/base/sse"
	"github.com/reprise-sim/reprise/internal/metrics"
)

type responseReader struct {
	answer  *Answer
	request *Request
	now     func() float64
	chunk   message // most recent message
	sawDone bool    // [DONE] was received
}

// errMalformed marks a response that cannot be parsed.
var errMalformed = errors.New("the response makes no sense")

// receive reads a response into the answer, and returns its failure or nil. The Content-Type decides whether the body
// is read as a stream.
func (r *responseReader) receive(ctx context.Context, response *http.Response) *Failure {
	r.answer.Status = response.StatusCode
	if response.StatusCode != http.StatusOK {
		return responseFailure(ctx, response)
	}

	read := r.readNonStreaming
	if kind, _, err := mime.ParseMediaType(response.Header.Get("Content-Type")); err == nil &&
		kind == "text/event-stream" {
		read = r.readStream
	}
	return r.finalFailure(ctx, read(response.Body))
}

// readStream reads events until [DONE] or EOF.
func (r *responseReader) readStream(body io.Reader) error {
	events := sse.NewReader(body, sse.MaxEvent)
	for {
		text, err := events.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if string(text) == "[DONE]" {
			r.sawDone = true
			return nil
		}
		if err := r.handleMessage(text); err != nil {
			return err
		}
	}
}

func (r *responseReader) readNonStreaming(body io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(body, sse.MaxEvent))
	if err != nil {
		return err
	}
	return r.handleMessage(text)
}

// handleMessage adds one JSON object to the answer, and reports new tokens to Request.Tokens.
func (r *responseReader) handleMessage(text []byte) error {
	atMs, chunksBefore := r.now(), len(r.answer.Chunks)
	idsBefore := len(r.answer.IDs)
	if err := cmp.Or(r.chunk.parse(text), r.chunk.addCompletion(idsBefore)); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	if f := r.answer.addMessage(&r.chunk, atMs); f != nil {
		return f
	}

	// A message without output, such as the final usage, adds no chunk and reports no progress.
	if len(r.answer.Chunks) == chunksBefore {
		return nil
	}
	n := max(int32(len(r.answer.IDs)), int32(len(r.answer.Chunks))) // without ids, a chunk counts as one token
	limitedTokens := int(n) - min(r.answer.shape.Reasoning.Chunks, maxUnlimitedReasoning)
	if asked := r.request.Most; asked > 0 && limitedTokens > 2*asked+runawaySlack {
		return &Failure{
			Kind:   metrics.BrokenStream,
			Status: r.answer.Status,
			Detail: fmt.Sprintf("the output goes on after %d tokens, %d were asked for", n, asked),
		}
	}

	if r.request.Output != nil {
		r.request.Output(r.answer.IDs[idsBefore:], r.chunk.completionText())
	}
	if r.request.Tokens != nil {
		r.request.Tokens(n, atMs)
	}
	return nil
}

// A response is aborted once it exceeds twice the requested tokens plus runawaySlack, because it
// might never end.
const runawaySlack = 1000

// maxUnlimitedReasoning is the number of chunks of reasoning that do not count towards that length. xAI's reference
// applies the limit to visible tokens only.
const maxUnlimitedReasoning = 1 << 18

// finalFailure returns the response's failure, if any. err is the error that stopped reading.
func (r *responseReader) finalFailure(ctx context.Context, err error) *Failure {
	a := r.answer
	failure, isFailure := errors.AsType[*Failure](err)
	switch {
	case isFailure:
		return failure
	case errors.Is(err, errMalformed):
		return &Failure{Kind: metrics.BrokenStream, Status: a.Status, Detail: err.Error()}
	case err != nil:
		return networkFailure(ctx, err, metrics.BrokenStream, a.Status)
	}
	if a.Finish == "" {
		return &Failure{Kind: metrics.BrokenStream, Status: a.Status,
			Detail: fmt.Sprintf("the output ended after %d tokens without a finish_reason", a.Tokens())}
	}
	return nil
}
