package ui

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

const (
	maxRebuilds   = 8
	rebuiltFolder = "traffic" // in the commands that are shown
)

// rebuiltTraffic holds the requests that one command has rebuilt from the counts of servers. Their lengths and
// prefixes depend on the server of that command, so all other commands read its file.
type rebuiltTraffic struct {
	command command
	file    upload
	today   string // the setup that has checked it, if any
}

func (q *checkedForm) needsRebuilding() bool {
	return slices.ContainsFunc(q.files[logFile], func(u upload) bool { return u.hasLabels || u.hasRequests })
}

func (r *commandError) needsMatch() bool {
	return len(r.Problems) == 1 && matchField.sets(r.Problems[0].Advice.Key)
}

// today returns the setup that stands for the servers which counted the traffic, and the fields that describe those.
func (q *checkedForm) today() (setupLetter string, fields []formField) {
	isTraffic := func(id string) bool { return slices.Contains(q.ids(logSlot), id) }
	for _, setupLetter := range q.letters() {
		if slices.ContainsFunc(q.ids(serverSlot.forSetup(setupLetter)), isTraffic) { // the other fields are changes to try
			return setupLetter, []formField{gpuField, workloadField}
		}
	}
	return letters[0], except(setupFields, priceField, instancesField)
}

// rebuilding adds the logs to a simulation, with all that says how to read them. The limit does not cut the kept file.
func (q *checkedForm) rebuilding(c command) command {
	for _, setupLetter := range q.letters() {
		for _, file := range q.files[settingsSlot.forSetup(setupLetter).name] {
			for _, m := range file.settings {
				if keys.Within(m.Key, "trace") {
					c = c.with("--set=" + m.Key + "=" + string(m.Value))
				}
			}
		}
	}
	return q.withRequests(c).with("--limit=1")
}

// rebuild gives a form its traffic. If today's server cannot run, its card says why, and the traffic is unchecked.
func (s *Server) rebuild(ctx context.Context, q *checkedForm) *commandError {
	setupLetter, fields := q.today()
	t, err := s.keepTraffic(ctx, q.rebuilding(q.withFit(q.server("simulate", setupLetter, fields...), setupLetter)))
	t.today = setupLetter
	if err != nil {
		t, err = s.keepTraffic(ctx, q.rebuilding(command{args: []string{"simulate"}}))
	}
	if err == nil {
		q.rebuilt = &t
		return nil
	}
	r := asRefusal(err)
	if r.needsMatch() {
		return ask(matchField.name, "%s", q.errorText(setupLetter, r))
	}
	return refuse("", "%s", q.errorText(setupLetter, r))
}

func (s *Server) keepTraffic(ctx context.Context, c command) (rebuiltTraffic, error) {
	t, isKept := s.rebuilds.get(c.key())
	if isKept {
		return t, nil
	}
	t.command = c.with("--out=" + rebuiltFolder)
	t.file = upload{name: rebuiltFolder + "/" + tasks.RebuiltFile, path: filepath.Join(s.dir, rand.Text())}
	c.out = filepath.Join(s.dir, rand.Text())
	defer os.RemoveAll(c.out)
	_, err := s.program.output(ctx, c.with("--out="+c.out, "--json"), nil)
	if err == nil {
		err = os.Rename(filepath.Join(c.out, tasks.RebuiltFile), t.file.path)
	}
	if err == nil {
		s.rebuilds.put(c.key(), t, 1)
	}
	return t, err
}
