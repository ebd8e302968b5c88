package keepalive_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-sim/reprise/keepalive"
	"github.com/reprise-sim/reprise/live/livetest"
)

// The client sends three requests. The server aborts one or more attempts, starting with the second.
func TestOnlyUnreadRequestsAreRetried(t *testing.T) {
	for _, c := range []struct {
		what string
		ends int           // attempts to abort
		took time.Duration // delay before aborting
		body io.Reader
		want []string // the attempt number that served each request
	}{
		{"the old connection closes", 1, 0, strings.NewReader("x"), []string{"1", "3", "4"}},
		{"the new one, too", 2, 0, strings.NewReader("x"), []string{"1", "gone", "4"}},
		{"the server aborts mid-request", 1, 2 * time.Second, strings.NewReader("x"), []string{"1", "gone", "3"}},
		{"the body cannot be rewound", 1, 0, io.MultiReader(strings.NewReader("x")), []string{"1", "gone", "3"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := 0
			network := livetest.NewNetwork()
			defer network.Serve("server", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				if n++; n > 1 && n <= 1+c.ends {
					time.Sleep(c.took)
					panic(http.ErrAbortHandler)
				}
				fmt.Fprint(w, n)
			}))()

			client := &http.Client{Transport: keepalive.Transport{Transport: &http.Transport{DialContext: network.Dial}}}
			defer client.CloseIdleConnections()

			var got []string
			for range 3 {
				got = append(got, postAndRead(t, client, c.body))
				synctest.Wait() // until the connection is free
			}

			if !slices.Equal(got, c.want) {
				t.Errorf("%s: %q, want %q", c.what, got, c.want)
			}
		})
	}
}

// postAndRead returns the response body, or "gone" if the connection closed.
func postAndRead(t *testing.T, client *http.Client, body io.Reader) string {
	response, err := client.Post("http://server", "text/plain", body)
	if errors.Is(err, io.EOF) {
		return "gone"
	}
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
