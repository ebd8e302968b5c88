//go:build unix

package serve_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// turn is a call of a conversation, with the worker that computed its prompt.
type turn struct {
	name                    string
	worker                  int
	arrival                 time.Duration
	newTokens, outputTokens int
}

// readConversations returns the turns of each task of a simulated run.
func readConversations(t *testing.T, runFolder string) (conversations [][]turn) {
	text, err := os.ReadFile(filepath.Join(runFolder, "per_request.csv"))
	expect.NoError(t, err)
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	expect.NoError(t, err)

	header := rows[0]
	workerColumn := "instance"
	if slices.Contains(header, "prefill_instance") {
		workerColumn = "prefill_instance"
	}

	var tasks []string
	historyTokensByTask := map[string]int{}
	for _, row := range rows[1:] {
		number := func(column string) int {
			value, err := strconv.ParseFloat(row[slices.Index(header, column)], 64)
			expect.NoError(t, err)
			return int(value)
		}
		task := row[slices.Index(header, "task_id")]
		if !slices.Contains(tasks, task) {
			tasks = append(tasks, task)
			conversations = append(conversations, nil)
		}

		i := slices.Index(tasks, task)
		conversations[i] = append(conversations[i], turn{
			name:         fmt.Sprintf("[%d.%d]", i, len(conversations[i])),
			worker:       number(workerColumn),
			arrival:      time.Duration(number("arrival_ms")) * time.Millisecond,
			newTokens:    number("input_tokens") - historyTokensByTask[task],
			outputTokens: number("output_tokens"),
		})
		historyTokensByTask[task] = number("input_tokens") + number("output_tokens")
	}
	return conversations
}

// turnNames matches what the text of each turn begins with.
var turnNames = regexp.MustCompile(`\[\d+\.\d+\]`)

// returnShare returns the share of the later turns that have the worker of the turn before.
func returnShare(conversations [][]turn) float64 {
	var numReturns, numLaterTurns float64
	for _, turns := range conversations {
		for i := 1; i < len(turns); i++ {
			numLaterTurns++
			if turns[i].worker == turns[i-1].worker {
				numReturns++
			}
		}
	}
	return numReturns / numLaterTurns
}

// sendAsText plays the conversations as an application would, no earlier than they were simulated. They take turns at
// being chats, chats with tools, and plain texts, because routers read each form in another way.
func (s *loopbackRig) sendAsText(router string, conversations [][]turn) {
	start := time.Now()
	var clients sync.WaitGroup
	for i, turns := range conversations {
		clients.Go(func() {
			conversation := &textConversation{isChat: i%3 != 2, hasTools: i%3 == 1}
			for _, next := range turns {
				time.Sleep(time.Until(start.Add(next.arrival)))
				if err := conversation.send(router, s.key, next); err != nil {
					s.Errorf("turn %s: %v", next.name, err)
					return
				}
			}
		})
	}
	clients.Wait()
}

type textConversation struct {
	isChat, hasTools bool
	messages         []map[string]string
	text             string
}

func (c *textConversation) add(role, content string) {
	c.messages = append(c.messages, map[string]string{"role": role, "content": content})
	c.text += content
}

// send adds a turn and its answer. The simulated servers count a token for each byte.
func (c *textConversation) send(router, key string, next turn) error {
	c.add("user", strings.Repeat(next.name+" ", max(1, next.newTokens/len(next.name+" "))))

	path, answerField := "/v1/completions", "choices.0.text"
	fields := map[string]any{"model": "tiny", "max_tokens": next.outputTokens}
	if c.isChat {
		path, answerField = "/v1/chat/completions", "choices.0.message.content"
		fields["messages"] = c.messages
	} else {
		fields["prompt"] = c.text
	}
	if c.hasTools {
		fields["tools"] = json.RawMessage(`[{"type":"function","function":{"name":"f","parameters":{}}}]`)
	}
	body, _ := json.Marshal(fields)

	request, _ := http.NewRequest(http.MethodPost, router+path, bytes.NewReader(body))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + key}}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d, %v: %s", response.StatusCode, err, answer)
	}
	c.add("assistant", gjson.GetBytes(answer, answerField).Str)
	return nil
}

// workerTap stands between a router and its workers, and notes which worker gets each turn. It demands the API key
// below /v1, as the real engines do and reprise serve does not.
type workerTap struct {
	// isOpen is set once all workers have started, because SGLang's routers are ready after the first.
	isOpen atomic.Bool

	mutex        sync.Mutex
	workerByTurn map[string]int
	usedWorkers  map[int]bool
}

// listenBefore forwards a port, which it returns, to that of a worker.
func (w *workerTap) listenBefore(rig *loopbackRig, worker int, workerPort string) string {
	proxy := httputil.NewSingleHostReverseProxy(&neturl.URL{Scheme: "http", Host: "127.0.0.1:" + workerPort})

	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		if !w.isOpen.Load() {
			response.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if strings.HasPrefix(r.URL.Path, "/v1/") && r.Header.Get("Authorization") != "Bearer "+rig.key {
			response.WriteHeader(http.StatusUnauthorized)
			return
		}

		body, _ := io.ReadAll(r.Body)
		if strings.HasSuffix(r.URL.Path, "/completions") {
			w.noteRequest(worker, body)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(response, r)
	}))
	rig.Cleanup(server.Close)
	return fmt.Sprint(server.Listener.Addr().(*net.TCPAddr).Port)
}

// noteRequest keeps the first worker of a turn, which is the prefill worker if there are two pools.
func (w *workerTap) noteRequest(worker int, body []byte) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.usedWorkers[worker] = true

	if names := turnNames.FindAll(body, -1); names != nil {
		lastTurn := string(names[len(names)-1])
		if _, isNoted := w.workerByTurn[lastTurn]; !isNoted {
			w.workerByTurn[lastTurn] = worker
		}
	}
}

func newWorkerTap() *workerTap {
	return &workerTap{workerByTurn: map[string]int{}, usedWorkers: map[int]bool{}}
}

// placed returns the conversations with the workers that really got their turns.
func (w *workerTap) placed(t *testing.T, conversations [][]turn) (placed [][]turn) {
	w.mutex.Lock()
	defer w.mutex.Unlock()

	for _, turns := range conversations {
		turns = slices.Clone(turns)
		for i := range turns {
			worker, isNoted := w.workerByTurn[turns[i].name]
			expect.Equal(t, "a worker got turn "+turns[i].name, isNoted, true)
			turns[i].worker = worker
		}
		placed = append(placed, turns)
	}
	return placed
}

func (w *workerTap) numUsedWorkers() int {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return len(w.usedWorkers)
}
