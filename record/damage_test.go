package record_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/record"
)

// Damage anywhere loses at most that line's call, and is reported.
func TestDamageCostsOneLine(t *testing.T) {
	for _, u := range []*fakeUpstream{
		{answer: "hi", describes: true},
		{answer: "hi", tokenizes: true},
	} {
		s, texts := startRecorder(t, u), []string{"first"}
		const calls = 5
		for range calls {
			s.post(chatPath, chatOf(texts...))
			texts = append(texts, "hi", "more")
		}
		tasks, _, path := s.finish()
		longest := flattenIDs(tasks[0].Nodes[len(tasks[0].Nodes)-1].Input)
		whole, _ := os.ReadFile(s.journal)

		random := rand.New(rand.NewPCG(1, 2))
		for range 60 {
			text, at := bytes.Clone(whole), random.IntN(len(whole)-1)
			text[at] ^= 1 << random.IntN(5)
			if err := os.WriteFile(s.journal, text, 0o600); err != nil {
				t.Fatal(err)
			}

			r, err := record.Finish(s.journal, path, "")

			named := fmt.Sprint(": line ", 1+bytes.Count(whole[:at], []byte("\n")))
			if err != nil || r.WithIDs < calls-1 || r.Tasks != 1 || !strings.Contains(fmt.Sprint(r.Incomplete), named) {
				t.Fatalf("byte %d%s: %+v, %v", at, named, r, err)
			}
			for _, n := range tasksOf(t, path)[0].Nodes {
				if n.Details.Recorded.IDs != "" && !slices.Equal(flattenIDs(n.Input), longest[:n.InputTokens]) {
					t.Fatalf("byte %d: %s has other ids", at, n.ID)
				}
			}
		}
	}
}

func TestCallsThatHangAtTheEndAreCancelled(t *testing.T) {
	u := &fakeUpstream{answer: "hi", describes: true, stall: make(chan struct{})}
	defer close(u.stall)
	s := startRecorder(t, u)

	resp, err := http.Post(s.url+chatPath, "application/json", strings.NewReader(fmt.Sprintf(helloRequestFormat, `,"stream":true`)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	// The server stalls after the last token of "hi".
	for lines := bufio.NewScanner(resp.Body); lines.Scan() && !strings.Contains(lines.Text(), `"i"`); {
	}

	over, cancel := context.WithCancel(t.Context())
	cancel()
	s.stop = func() { err = s.recorder.Close(over) }

	if tasks, r, _ := s.finish(); err != nil || onlyNode(t, tasks).Details.Finish != "cancelled" || r.Incomplete != nil {
		t.Errorf("%+v, %v", r, err)
	}
}
