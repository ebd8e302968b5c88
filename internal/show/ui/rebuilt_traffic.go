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
	command     command
	file        upload
	sourceSetup string // the letter of the setup that it was checked against, if any
}

func (cf *checkedForm) needsRebuilding() bool {
	return slices.ContainsFunc(cf.filesBySlot[logFile], func(file upload) bool {
		return file.isPrometheus || file.hasRequests
	})
}

// needsMatch reports whether the command failed only because the user must choose a service in matchField.
func (e *commandError) needsMatch() bool {
	return len(e.Problems) == 1 && matchField.setsKey(e.Problems[0].Advice.Key)
}

// trafficSource returns the setup that stands for the servers which counted the traffic, and the fields that describe
// those.
func (cf *checkedForm) trafficSource() (setupLetter string, fields []formField) {
	isTraffic := func(id string) bool { return slices.Contains(cf.uploadIDs(logSlot), id) }
	for _, setupLetter := range cf.setupLetters() {
		if slices.ContainsFunc(cf.uploadIDs(serverSlot.forSetup(setupLetter)), isTraffic) { // the other fields are changes to try
			return setupLetter, []formField{gpuField, workloadField}
		}
	}
	return allSetupLetters[0], withoutFields(setupFields, priceField, instancesField)
}

// withRebuildArgs adds the logs to a simulation, with all that says how to read them. The limit does not cut the file
// of rebuilt traffic.
func (cf *checkedForm) withRebuildArgs(cmd command) command {
	for _, setupLetter := range cf.setupLetters() {
		for _, file := range cf.filesBySlot[settingsSlot.forSetup(setupLetter).name] {
			for _, setting := range file.settings {
				if keys.Within(setting.Key, "trace") {
					cmd = cmd.withArgs("--set=" + setting.Key + "=" + string(setting.Value))
				}
			}
		}
	}
	return cf.withRequests(cmd).withArgs("--limit=1")
}

// rebuildTraffic gives a form its traffic. If the setup that counted it cannot run, its card says why, and the traffic
// is unchecked.
func (s *Server) rebuildTraffic(ctx context.Context, form *checkedForm) *commandError {
	setupLetter, fields := form.trafficSource()
	traffic, err := s.runRebuild(ctx,
		form.withRebuildArgs(form.withFit(form.serverCommand("simulate", setupLetter, fields...), setupLetter)))
	traffic.sourceSetup = setupLetter
	if err != nil {
		traffic, err = s.runRebuild(ctx, form.withRebuildArgs(command{args: []string{"simulate"}}))
	}
	if err == nil {
		form.rebuiltTraffic = &traffic
		return nil
	}

	cmdErr := asCommandError(err)
	if cmdErr.needsMatch() {
		return missingInputError(matchField.name, "%s", form.errorText(setupLetter, cmdErr))
	}
	return fieldError("", "%s", form.errorText(setupLetter, cmdErr))
}

// runRebuild runs a command that rebuilds traffic, unless its result is cached. Only the traffic's file is kept.
func (s *Server) runRebuild(ctx context.Context, cmd command) (rebuiltTraffic, error) {
	traffic, isCached := s.rebuilds.get(cmd.cacheKey())
	if isCached {
		return traffic, nil
	}

	traffic.command = cmd.withArgs("--out=" + rebuiltFolder)
	traffic.file = upload{
		name: rebuiltFolder + "/" + tasks.RebuiltFile,
		path: filepath.Join(s.tempDir, rand.Text()),
	}
	cmd.outPath = filepath.Join(s.tempDir, rand.Text())
	defer os.RemoveAll(cmd.outPath)

	_, err := s.executor.runCommand(ctx, cmd.withArgs("--out="+cmd.outPath, "--json"), nil)
	if err == nil {
		err = os.Rename(filepath.Join(cmd.outPath, tasks.RebuiltFile), traffic.file.path)
	}
	if err == nil {
		s.rebuilds.put(cmd.cacheKey(), traffic, 1)
	}
	return traffic, err
}
