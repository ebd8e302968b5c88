package work

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// ResumeState holds the choices with which a folder of replays began. A resumed folder keeps them, so that all its runs
// do the same work.
type ResumeState struct {
	PromptSalt  string // see [rundir.Live]
	ThinkSpread *float64

	replays []storedReplay
}

// storedReplay says what a replay in a resumed folder was asked for, and how it then played that.
type storedReplay struct {
	dir          string
	workloadJSON string // its [Sections]
	hasWarmUp    bool
	warmUpS      float64
	startsAtPart bool    // it has a part of a log, and sent nothing before that
	sentFromS    float64 // the time of the log at which it began to send
}

// specOn returns the work that the replay was asked for, on a trace. ok is false if the stored sections are damaged.
func (r *storedReplay) specOn(t trace.Trace) (spec Spec, ok bool) {
	spec = Spec{Trace: t, Arrival: workload.Defaults()}
	sections := struct{ Arrival, Limits, Metrics, SLA, Seed any }{
		&spec.Arrival, &spec.Limits, &spec.Window, &spec.SLA, &spec.Seed,
	}
	err := json.Unmarshal([]byte(r.workloadJSON), &sections)
	return spec, cmp.Or(err, spec.Arrival.Validate(), spec.Window.Validate()) == nil
}

// FindResumeState reads the replays in the given run folders, even a killed one. It returns nil if they hold none,
// and an error if any of them cannot be continued. Damaged files are left to the code that resumes them.
func FindResumeState(dirs ...string) (first *ResumeState, err error) {
	for _, dir := range dirs {
		info := readInfo(dir)
		if !info.Get("live").IsObject() {
			continue
		}
		if err := checkSameRequests(dir, info); err != nil {
			return nil, err
		}

		state := &ResumeState{PromptSalt: info.Get("live.prompt_salt").Str}
		if spread := info.Get("config.arrival.think_spread"); spread.Exists() {
			state.ThinkSpread = &spread.Num
		}
		first = cmp.Or(first, state)

		askedFrom := info.Get("live.workload.arrival.from_s")
		sentFromS := info.Get("config.arrival.from_s").Num
		first.replays = append(first.replays, storedReplay{
			dir:          dir,
			workloadJSON: info.Get("live.workload").Raw,
			hasWarmUp:    info.Get("config.metrics.warm_up").IsObject(),
			warmUpS:      info.Get("config.metrics.warm_up.seconds").Num,
			startsAtPart: askedFrom.Exists() && askedFrom.Num == sentFromS,
			sentFromS:    sentFromS,
		})
	}
	return first, nil
}

// checkSameRequests refuses a stored replay whose requests this version may not send again. info is its run.json. A
// change to what some replays send must refuse those replays, and no others: here, or in [ResumeState.Continue] if
// that depends on the trace.
func checkSameRequests(dir string, info gjson.Result) error {
	const firstResumableMinor = 17

	var minor int
	_, err := fmt.Sscanf(info.Get("tool.version").Str, "0.%d", &minor)
	isOlder := err == nil && minor < firstResumableMinor

	// Versions 0.17.0 and 0.18.0 continued a folder of 0.11.0 or earlier under their own name, with its unsalted prompts.
	continuesOlder := !info.Get("live.prompt_salt").Exists()

	switch {
	case isOlder || continuesOlder:
		return cannotResumeError(dir,
			fmt.Sprintf("it was begun before Reprise 0.%d.0, and this version may send other requests", firstResumableMinor))
	case hasTimedClientsWithoutWarmUp(info):
		return cannotResumeError(dir, "its clients had no warm-up, and this version would start them at other times")
	}
	return nil
}

// hasTimedClientsWithoutWarmUp reports whether a stored replay has measured generated clients with varied lengths from
// their start, for a fixed time. Versions up to 0.18.0 did so. info is its run.json.
func hasTimedClientsWithoutWarmUp(info gjson.Result) bool {
	traffic, arrival := info.Get("live.workload.trace"), info.Get("config.arrival")
	spread := traffic.Get("spread")

	hasVariedLengths := traffic.Get("input").Num > 0 && (spread.Type != gjson.Number || spread.Num > 0)
	hasClients := arrival.Get("concurrency").Num > 0 && arrival.Get("rate").Num == 0 && arrival.Get("users").Num == 0
	isTimed := arrival.Get("profile.duration_s").Num > 0
	return hasVariedLengths && hasClients && isTimed && !info.Get("config.metrics.warm_up").IsObject()
}

func cannotResumeError(dir, reason string) error {
	return usererr.New("--resume cannot continue the replay in %s", dir).Because("%s", reason).
		Remedy("Remove --resume and choose another --out. What was measured still opens in reprise report, after reprise replay finish if the replay was killed.")
}

// readInfo returns a folder's run.json, or else the copy with which its journal starts.
func readInfo(dir string) gjson.Result {
	if text, err := textfile.ReadFile(filepath.Join(dir, rundir.InfoFile)); err == nil {
		return gjson.ParseBytes(text)
	}

	journal, err := input.Open(filepath.Join(dir, rundir.JournalFile))
	if err != nil {
		return gjson.Result{}
	}
	defer journal.Close()

	firstLine, _ := bufio.NewReader(journal).ReadBytes('\n')
	return gjson.GetBytes(firstLine, "plan.Info")
}

// Continue returns spec as the resumed folder plays it. If its replays have measured their cold start, so do the new
// ones, since they would not be comparable otherwise. It refuses a folder whose replays would get other requests today.
// r is nil for a new folder.
func (r *ResumeState) Continue(spec Spec) (Spec, error) {
	if r == nil || spec.Generated != nil {
		return spec, nil
	}

	keepsColdStart := spec.KeepsColdStart
	for _, replay := range r.replays {
		asked, ok := replay.specOn(spec.Trace)
		switch {
		case !ok:
		case !replay.hasWarmUp && asked.CommonStartWarmUp() != nil:
			keepsColdStart = true
		case SkippedMs(asked.Arrival) > 0 && asked.isSlice() && spec.isSlice():
			if err := replay.checkSameSlice(asked); err != nil {
				return spec, err
			}
			keepsColdStart = keepsColdStart || (replay.startsAtPart && replay.warmUpS > 0)
		case replay.startsAtPart && asked.warmsUpBeforePart() && spec.warmsUpBeforePart():
			isMoved, err := replay.checkSamePart(asked, spec.Arrival.FromS)
			if err != nil {
				return spec, err
			}
			keepsColdStart = keepsColdStart || isMoved
		}
	}

	spec.KeepsColdStart = keepsColdStart
	return spec, nil
}

// checkSamePart refuses a replay that sent nothing before its part, unless it would get the same requests today, as
// after a silence. isMoved reports that it would then be measured over another time. from is the start as the user gives it
// now, since the replay has stored a peak as a number.
func (r *storedReplay) checkSamePart(asked Spec, from *setting.Start) (isMoved bool, err error) {
	began, today := asked, asked
	began.KeepsColdStart = true
	if from != nil && *from == setting.Peak {
		today.Arrival.FromS = from
	}
	today.Arrival.FromS, err = today.LocateStart()
	if err != nil {
		return false, err
	}

	sent, toSend := began.Selected().Report(), today.Selected().Report()
	if sent.Tasks != toSend.Tasks || sent.FirstMs != toSend.FirstMs {
		return false, cannotResumeError(r.dir, "it sent no warm-up before its part of the log, and this version would send other requests")
	}
	return today.earlyMs() > 0 || SkippedMs(today.Arrival) != SkippedMs(began.Arrival), nil
}

// checkSameSlice refuses a replay of the rest of a log that has sent earlier requests as its warm-up, as 0.19.0 did.
func (r *storedReplay) checkSameSlice(asked Spec) error {
	began := asked
	began.Arrival.FromS = new(setting.StartAt(r.sentFromS))

	if began.Selected().Report().Tasks != asked.Selected().Report().Tasks {
		return cannotResumeError(r.dir, "it sent the traffic before --from as a warm-up, and this version would leave that out")
	}
	return nil
}

// ThinkSpreadFor returns the spread of the think times of users who repeat a trace. requested is the user's setting, or
// nil. r is nil for a new folder.
func (r *ResumeState) ThinkSpreadFor(requested *float64) *float64 {
	if r != nil {
		requested = cmp.Or(requested, r.ThinkSpread)
	}
	return cmp.Or(requested, new(DefaultThinkSpread))
}
