package fit

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/servers/passtime"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/simulate"
)

// LoggedServer is the server that wrote an engine's log, with the speed that the log shows.
type LoggedServer struct {
	Speed    *LogSpeed
	NoSpeed  error // why Speed is nil
	Findings metrics.Findings

	log     *enginelog.Log
	servers *measuredFleet
}

// MergeEngineLog is [MergeServerReport] for an engine's log. If the GPU or the model is still unknown afterwards, it
// returns an error that names the flags to add.
func MergeEngineLog(base *config.Base, log *enginelog.Log) (*config.Base, error) {
	namesModel := base.Fleet() != nil || base.Written().Latency.ModelName != ""
	base, err := MergeServerReport(base, serverinfo.OfLog(log))
	if err != nil {
		return nil, err
	}

	switch c := base.Written(); {
	case c.Cluster.Buckets != nil, c.Cluster.Prefill != nil: // each pool may name its own GPU and model
	case c.Latency.GPU == "":
		lacking := ""
		if !namesModel {
			lacking = MissingModelHint(log)
		}
		return nil, usererr.New("no GPU was given, and the server's log does not name it").OfFlag("--gpu").
			Remedy("Add the server's GPU, such as --gpu %s%s.", example.GPU, lacking)
	case c.Latency.ModelName == "" && log.Model() == "":
		return nil, usererr.New("%s lacks the start-up line with the server's arguments", log.Name).OfFlag("--model").
			Remedy("Describe the server with --server-command or --deployment, or at least add --model.")
	case c.Latency.ModelName == "":
		return nil, usererr.New("the model of %s is neither in the catalogue nor on this machine", log.Name).
			OfFlag("--model").
			Remedy(AddModelRemedy)
	}
	return base, nil
}

// MissingModelHint returns a clause to append to a message that asks for --gpu. The clause asks for the model too. It
// is "" if the log names a known model.
func MissingModelHint(log *enginelog.Log) string {
	if log.Model() == "" {
		return ", and --server-command or --deployment"
	}
	if _, err := arch.Find(log.Model()); err != nil {
		return ", and --model unless the logged one is on this machine"
	}
	return ""
}

// ReadLog compares an engine's log with the prediction for its server. base supplies the settings that the log lacks.
// ReadLog also reclassifies the log's samples in place, now that the size of the KV cache is known.
func ReadLog(base *config.Base, log *enginelog.Log) (*LoggedServer, error) {
	base, err := MergeEngineLog(base, log)
	if err != nil {
		return nil, err
	}
	servers, err := resolveFleet(base)
	if err != nil {
		return nil, err
	}

	logged := &LoggedServer{
		log:      log,
		servers:  servers,
		Findings: slices.Concat(servers.plan.Findings, LogFindings(log)),
	}
	if adapters := passtime.AdaptersOf(servers.plan); adapters.Times != nil && servers.plan.NumAdapters == nil {
		warnOfAssumedAdapters(log.Name, adapters.NumAdapters, &logged.Findings)
	}

	differences, err := servers.resolvedConfig.Differences(serverinfo.OfLog(log))
	WarnOfDifferences(log.Name, differences, &logged.Findings)
	if limit := logged.Pool().Stated().MaxNumSeqs; log.MostRunning > float64(limit) &&
		servers.featureHidingSpeed(log) == "" {
		logged.Findings.Add("description_in_doubt",
			"%s shows %.0f running requests, but the configuration allows %d%s.",
			log.Name, log.MostRunning, limit,
			advice.On(tunable.MaxNumSeqs, "check the GPU, and set engine.max_num_seqs").Tail())
	}

	log.Classify(cmp.Or(log.CacheTokens, float64(logged.Pool().Longest())), float64(logged.Pool().Engine.BlockSize))
	logged.Speed, logged.NoSpeed = servers.logSpeed(log)
	return logged, err
}

// LogFindings returns the caveats of a log: the parts that are not used, and what is missing and has to be assumed.
func LogFindings(log *enginelog.Log) (findings metrics.Findings) {
	for _, note := range serverinfo.OfLog(log).LeftOut() {
		findings.Add("deployment_reading", "%s", note)
	}
	if log.Arguments == "" && log.Model() != "" {
		findings.Add("deployment_reading",
			"%s states the model and its layout, but not the other flags, such as GPU memory utilization: those are assumed, unless --server-command or --deployment gives them.",
			log.Name)
	}

	if log.Mixed {
		findings.Add("deployment_reading",
			"%s mixes the throughput lines of several servers without their names, so each line is taken to cover 10 s, and their number is a guess: "+
				"start each line with its server's name, as kubectl logs --prefix does.", log.Name)
	}
	if log.MissingLines != "" {
		findings.Add("deployment_reading", "%s: %s.", log.Name, log.MissingLines)
	}
	if log.Deduplicated {
		findings.Add("thin_evidence",
			"Ray has dropped repeated lines of %s, so its counts are too low. Start Ray with RAY_DEDUP_LOGS=0.",
			log.Name)
	}
	if len(log.Recent) < log.Samples {
		findings.AddAtMost(metrics.Note, "deployment_reading",
			"Only the last %d logging intervals of %s count for its speed.",
			len(log.Recent), log.Name)
	}
	return findings
}

// Pool returns the server's resolved configuration.
func (l *LoggedServer) Pool() *simulate.Pool { return &l.servers.plan.Pools[0] }

// Alone returns a configuration for simulating one of the log's engines as a single instance,
// at its logged speed if that is known.
func (l *LoggedServer) Alone(engine *enginelog.Source) (*config.Base, error) {
	speedup := cmp.Or(l.Pool().Latency.Speedup, 1)
	if l.Speed != nil {
		speedup /= l.Speed.Of(engine).Factor
	}

	base := l.servers.baseConfig.Without(
		"trace", "arrival", "limits", "metrics", "output", "sla", "seed", "cluster.faults", "cluster.scaling")
	assignments := []keys.Assignment{
		keys.Assign("the log", tunable.Instances, "1"),
		keys.Assign("the log", "latency.speedup", fmt.Sprint(speedup)),
	}

	// The logged requests have passed any router. Only the server's own choice among its ranks remains.
	if fleet := base.Fleet(); fleet != nil && l.Pool().Engine.DPSize > 1 && fleet.Pools[0].Command().BalancesRanks() {
		for _, s := range fleet.Pools[0].Command().Balancer(1) {
			assignments = append(assignments, keys.Assign("the log", s.Key, s.Value))
		}
	}
	return base.Without("cluster.router").With(assignments...)
}

// Check compares the logged TPOT with the range of real servers. If [LoggedServer.Slowest] finds a slow engine, it
// checks that engine's TPOT. The result has no loads if the log does not show the speed.
func (l *LoggedServer) Check() (*Check, error) {
	check := &Check{
		Server:       l.Pool().DescribeServer(),
		Loads:        []*Speed{},
		Alternatives: []Alternative{},
		Findings:     l.Findings,
	}
	if l.Speed == nil {
		return check, nil
	}

	speed := l.examinedSpeed().compareWithRange(l.servers)
	if speed == nil {
		return nil, errNoRange
	}
	check.Loads = append(check.Loads, speed)
	check.Findings.Join(simulate.Unmeasured(l.servers.plan, int64(l.Speed.meanContextTokens))...)

	if speed.TPOT.hasPosition(Within) || l.Slowest() != nil { // no other configuration explains a single slow engine
		return check, nil
	}

	check.Alternatives = l.examinedSpeed().alternativesAmong(l.servers, l.betterFittingConfigs())
	return check, nil
}

// examinedSpeed returns the speed of the engine that [LoggedServer.Slowest] finds, or else the overall speed.
func (l *LoggedServer) examinedSpeed() engineSpeed {
	logged := l.Speed.Of(l.Slowest())
	return engineSpeed{
		name:          l.log.Name,
		tpotMs:        logged.TPOTMs,
		factor:        logged.Factor,
		contextTokens: logged.meanContextTokens,
		isQueued:      l.log.HasQueue(),
	}
}

// betterFittingConfigs returns the alternative configurations that explain the speed better,
// and that the log does not rule out.
func (l *LoggedServer) betterFittingConfigs() []similarConfig {
	return l.servers.betterFittingConfigs(nil, l.Speed.Factor, func(other *measuredFleet) (float64, bool) {
		speed, err := other.logSpeed(l.log)
		// A log that names its model is assumed to state every setting but the GPU, so only the GPU can differ.
		ruledOut := l.log.Model() != "" && other.plan.Pools[0].GPU.Name == l.Pool().GPU.Name
		if err != nil || ruledOut {
			return 0, false
		}
		return speed.Factor, true
	})
}

// Fit returns a correction that has only the factor that the log shows.
func (l *LoggedServer) Fit() (*Outcome, error) {
	if l.Speed == nil {
		return nil, fmt.Errorf("%s: %w", l.log.Name, l.NoSpeed)
	}

	outcome := l.servers.outcomeOfFactor(l.Speed.modelFactor, l.examinedSpeed().isInRange(l.servers), l.betterFittingConfigs)
	if l.Speed.DecodeOnly {
		outcome.Findings.Add("thin_evidence",
			"%s shows only the decode speed, and the same correction is assumed for prefill. Check the TTFT with a benchmark.",
			l.log.Name)
	}
	outcome.Findings.Join(l.Findings...)

	logged := regression.Medians{TPOTMs: l.Speed.TPOTMs}
	outcome.Card.Requests.Points = []regression.PointCard{{
		Data: l.log.Name, Requests: l.log.Requests(), CachedMeasured: -1, CachedPredicted: -1,
		Measured: logged, Predicted: logged, Before: regression.Medians{TPOTMs: logged.TPOTMs / l.Speed.Factor},
	}}
	outcome.Card.Data = l.log.Name

	// The digest covers the log's numbers, so it does not depend on the format in which the lines were stored.
	outcome.Card.Digest = fmt.Sprintf("sha256:%x", sha256.Sum256(fmt.Append(nil, l.log.Counts, logged)))
	return outcome, l.servers.completeCard(outcome, regression.ChooseReferences(l.Speed.samplePasses()))
}
