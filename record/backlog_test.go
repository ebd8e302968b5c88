package record_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/record"
	"github.com/reprise-sim/reprise/trace/formats"
)

const burst = 100 // more calls than wait in memory

// startBackloggedRecorder records a burst of streams without usage while /tokenize hangs. open lets it answer.
func startBackloggedRecorder(t *testing.T, change ...func(*record.Options)) (s *recordingSession, open func()) {
	u, gate := &fakeUpstream{answer: "hi", tokenizes: true}, make(chan struct{})
	s = startRecorder(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/tokenize" {
			<-gate
		}
		u.ServeHTTP(w, req)
	}), change...)

	for i := range burst {
		s.post(chatPath, fmt.Sprintf(`{"model":"m","stream":true,"messages":[{"role":"user","content":"private %d"}]}`, i))
	}
	return s, func() { close(gate) }
}

func TestABurstWaitsInTheJournal(t *testing.T) {
	for _, redact := range []bool{false, true} {
		s, open := startBackloggedRecorder(t, func(o *record.Options) { o.Redact = redact })
		if blobs, _ := os.ReadFile(s.journal + ".blobs"); len(blobs) == 0 || bytes.Contains(blobs, []byte("private")) == redact {
			t.Errorf("redact %t: %d bytes wait", redact, len(blobs))
		}

		open()
		tasks, r, _ := s.finish()

		if r.WithIDs != burst || r.Loss() || r.Incomplete != nil {
			t.Fatalf("%+v", r)
		}
		for i, task := range tasks {
			wantIDs(t, &task.Nodes[0], tokenizeRendered(fmt.Sprintf("<user>private %d<assistant>", i)), withEnd("hi"), "tokenize")
		}
	}
}

func TestCallsThatAreGivenUpCountAsLostUntilTheyAreLookedUp(t *testing.T) {
	slow.Skip(t)
	s, open := startBackloggedRecorder(t)
	defer open()

	over, cancel := context.WithCancel(t.Context())
	cancel()
	s.stop = func() {}
	if err := s.recorder.Close(over); err != nil {
		t.Fatal(err)
	}

	_, r, path := s.finish()
	header, _ := os.ReadFile(path)
	if r.Missing != burst || r.Waiting != burst || !r.Loss() || !bytes.Contains(header, []byte(`"incomplete":"100 answered calls lost`)) {
		t.Fatalf("%+v\n%s", r, header)
	}

	server := httptest.NewServer(&fakeUpstream{tokenizes: true})
	defer server.Close()
	root, _ := url.Parse(server.URL)
	if err := record.LookUp(t.Context(), record.Options{Journal: s.journal, Upstream: root}, nil); err != nil {
		t.Fatal(err)
	}

	tasks, r, _ := s.finish()
	if r.WithIDs != burst || r.Loss() || r.Incomplete != nil {
		t.Fatalf("%+v", r)
	}
	wantIDs(t, &tasks[burst-1].Nodes[0], tokenizeRendered("<user>private 99<assistant>"), withEnd("hi"), "tokenize")
}

func TestEveryAnsweredCallIsKeptOrLost(t *testing.T) {
	s := startRecorder(t, &fakeUpstream{answer: "hi"}, func(o *record.Options) { o.MaxCallBytes = 2000 })
	s.post(chatPath, fmt.Sprintf(helloRequestFormat, ""))
	s.post(chatPath, fmt.Sprintf(helloRequestFormat, `,"stream":true`))
	s.post(chatPath, chatOf(strings.Repeat("x", 3000)))

	_, r, _ := s.finish()
	want := "[1 answered call lost: too_large 1 call without token counts can be played (reprise record play), but not simulated or replayed]"
	if r.Calls != 1 || r.Missing != 2 || r.PlayOnly != 1 || !r.Loss() || fmt.Sprint(r.Incomplete) != want {
		t.Errorf("%+v", r)
	}
}

func TestACallWithoutLengthsIsLostOnlyIfItCannotBePlayed(t *testing.T) {
	for _, redact := range []bool{false, true} {
		s := startRecorder(t, &fakeUpstream{answer: "hi"}, func(o *record.Options) { o.Redact = redact })
		s.post(chatPath, fmt.Sprintf(helloRequestFormat, `,"stream":true`))

		_, r, path := s.finish()
		_, err := record.NewPlayer(path)

		if r.Loss() != redact || (err != nil) != redact || r.Incomplete == nil {
			t.Errorf("redact %t: %+v; the player: %v", redact, r, err)
		}
	}
}

// No cut and no flipped bit of an uncompressed recording goes unnoticed. Other line ends do no harm.
func TestADamagedRecordingSaysSo(t *testing.T) {
	s := startRecorder(t, &fakeUpstream{answer: "hi", describes: true})
	for i := range 5 {
		s.post(chatPath, chatOf(fmt.Sprint("call ", i)))
	}
	_, _, path := s.finish()
	whole, _ := os.ReadFile(path)

	silent := func(text []byte) bool {
		other := filepath.Join(filepath.Dir(path), "other.jsonl")
		os.WriteFile(other, text, 0o600)
		tr, err := formats.Open([]string{other}, formats.Options{})
		return err == nil && (tr.Report().Files[0].Altered == "" || tr.Report().Notes == nil)
	}
	if !silent(whole) || !silent(bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n"))) {
		t.Fatal("a whole recording gives a warning")
	}

	for end, c := range whole[:len(whole)-1] {
		if c == '\n' && silent(whole[:end+1]) {
			t.Errorf("cut at byte %d", end)
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		text, at := bytes.Clone(whole), random.IntN(len(whole))
		text[at] ^= 1 << random.IntN(8)
		if silent(text) {
			t.Errorf("byte %d of\n%s", at, text)
		}
	}

	log, _ := os.ReadFile(path + record.CallsSuffix)
	for want, text := range map[string][]byte{"[]": log, "checksum": bytes.Replace(log, []byte("call 3"), []byte("call 7"), 1)} {
		os.WriteFile(path+record.CallsSuffix, text, 0o600)
		if p, err := record.NewPlayer(path); err != nil || !strings.Contains(fmt.Sprint(p.Notes()), want) {
			t.Errorf("the call log: %v, want %s", err, want)
		}
	}
}
