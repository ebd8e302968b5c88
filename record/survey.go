package record

import (
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

// survey fetches the server's engine and configuration in the background.
type survey struct {
	r       *Recorder
	running sync.WaitGroup
	down    atomic.Bool // the server was not up at the start
}

func newSurvey(r *Recorder) *survey {
	s := &survey{r: r}
	if r.opts.DescribeServer {
		s.running.Go(func() { s.down.Store(!s.fetch()) })
	}
	return s
}

// serverIsUp retries the survey if the server started after the recorder.
func (s *survey) serverIsUp() {
	if s.down.Swap(false) {
		s.running.Go(func() { s.fetch() })
	}
}

// fetch reads the server's pages and reports whether it was up. It writes to the journal after each
// page, since the next may be slow.
func (s *survey) fetch() bool {
	var info serverinfo.Info
	for i, page := range serverinfo.Pages {
		text, status, err := s.r.get(page)
		if err != nil || status == http.StatusServiceUnavailable {
			return false
		}
		info.Read(page, text)
		if page == "/metrics" {
			s.r.drafts.start(text)
		}
		if text != nil || i == 0 {
			s.r.append(&journal.Entry{Server: info.Server()})
		}
	}
	return true
}
