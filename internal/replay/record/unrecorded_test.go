package record_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/replay/record"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// remarkLog collects what a recorder logs.
type remarkLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *remarkLog) attach(options *record.Options) {
	options.Log = func(line string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.lines = append(l.lines, line)
	}
}

func (l *remarkLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

func TestOnlyUnrecordedRequestsThatGenerateTextAreLost(t *testing.T) {
	for path, numLost := range map[string]int{
		"/v1/responses/compact":                    1,
		"/v1beta/models/gemini:generateContent":    1,
		"/model/claude/converse-stream":            1,
		"/v1/chat/completions/batch":               1,
		"/model/llama/invoke-with-response-stream": 1,
		"/model/us.anthropic.claude-v1:0/invoke":   1,
		"/model/arn:aws:profile/claude/invoke":     1,
		"/v1/models/claude:streamRawPredict":       1,
		"/v1/models/claude:rawPredict":             1,
		"/v1/models/count-tokens:rawPredict":       0,
		"/model/amazon.titan-embed/invoke":         0,
		"/v1/responses/input_tokens":               0,
		"/v1/messages/count_tokens":                0,
		"/v1/embeddings":                           0,
		"/v1beta/models/gemini:countTokens":        0,
		"/v1/responses/resp_1/cancel":              0,
	} {
		var remarks remarkLog
		server := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
		session := startRecorder(t, server, remarks.attach)

		session.post(path, `{"model":"m","input":"a"}`)

		_, result, _ := session.finish()
		expect.Equal(t, path, result.Missing, numLost)
		expect.Equal(t, path+" is named", strings.Contains(remarks.String(), path), numLost > 0)
	}
}

func TestAResponseInTheBackgroundIsLostForThatReason(t *testing.T) {
	var remarks remarkLog
	server := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"id":"resp_1","object":"response","status":"queued","output":[],"usage":null}`)
	})
	session := startRecorder(t, server, remarks.attach)

	session.post("/v1/responses", `{"model":"m","input":"a","background":true}`)
	session.finish()

	expect.Says(t, "the remarks", remarks.String(), "runs in the background")
}

// echoAfterUpgrade accepts an upgrade, and sends back what it receives.
func echoAfterUpgrade(w http.ResponseWriter, req *http.Request) {
	if req.Header.Get("Upgrade") == "" {
		http.NotFound(w, req)
		return
	}

	connection, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	defer connection.Close()

	fmt.Fprint(connection, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	io.Copy(connection, buffered)
}

func TestAWebSocketPassesAndCountsAsLostWhileItIsOpen(t *testing.T) {
	var remarks remarkLog
	session := startRecorder(t, http.HandlerFunc(echoAfterUpgrade), remarks.attach)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, session.url+"/v1/responses", nil)
	expect.NoError(t, err)
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}

	response, err := http.DefaultClient.Do(request)
	expect.NoError(t, err)
	defer response.Body.Close()
	fmt.Fprintln(response.Body.(io.Writer), "a message")
	echo, err := bufio.NewReader(response.Body).ReadString('\n')
	expect.NoError(t, err)

	expect.Equal(t, "echo", echo, "a message\n")
	expect.Equal(t, "calls in flight", session.recorder.Counts().InFlight, 0)
	_, result, _ := session.finish()
	expect.Equal(t, "lost calls", result.Missing, 1)
	expect.Says(t, "the recorder", remarks.String(), "HTTP transport")
}

func TestACallThatIsSentAgainAfterAResetIsRecordedAndNamed(t *testing.T) {
	var numCalls atomic.Int32
	upstream := &fakeUpstream{answer: "hi", tokenizes: true}
	server := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == chatPath && numCalls.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		upstream.ServeHTTP(w, req)
	})
	var remarks remarkLog
	session := startRecorder(t, server, remarks.attach, func(options *record.Options) { options.IDs = record.IDsAnswer })

	session.post(chatPath, chatOf("a"))
	session.post(chatPath, chatOf("b"))

	_, result, _ := session.finish()
	expect.Equal(t, "recorded calls", result.Calls, 2)
	expect.Says(t, "the recorder", remarks.String(), "sent the call again")
}

func TestAStreamThatItsClientLeftSaysNothingOfLaterCalls(t *testing.T) {
	server := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != chatPath {
			http.NotFound(w, req)
			return
		}

		io.Copy(io.Discard, req.Body)
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, `data: {"choices":[{"delta":{"content":"Hel"}}]}`+"\n\n")
		w.(http.Flusher).Flush()
		<-req.Context().Done()
	})
	var remarks remarkLog
	session := startRecorder(t, server, remarks.attach)

	const body = `{"model":"m","stream":true,"messages":[{"role":"user","content":"a"}]}`
	response, err := http.Post(session.url+chatPath, "application/json", strings.NewReader(body))
	expect.NoError(t, err)
	_, err = bufio.NewReader(response.Body).ReadString('\n')
	expect.NoError(t, err)
	response.Body.Close()

	for !strings.Contains(remarks.String(), "will lack") {
		time.Sleep(time.Millisecond)
	}
	expect.Says(t, "the recorder", remarks.String(), "its client left")
}
