package replay

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/replay/probe"
	"github.com/reprise-sim/reprise/internal/servers/patience"
	"github.com/reprise-sim/reprise/internal/simulate/policy"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// checkRouter refuses a router that needs inputs which a client cannot observe. If there is a policy program (the
// user's own router process, from --policy), checkRouter also selects it in the settings and stores its digest.
func (r *Replay) checkRouter() error {
	s, program := &r.settings, r.options.Program
	if program == nil {
		var problems setting.Problems
		if s.Router.Mode == routing.Program {
			noProgram := usererr.Needs(usererr.This.To(routing.Program), "a policy program").
				Remedy("Add its command, such as --policy 'python3 my_router.py'.")
			problems.Add(setting.Invalid("router", s.Router.Mode, noProgram))
		} else {
			problems.Under("router", s.Router.Without(unobservableInputs))
		}
		return problems.Err()
	}

	switch unmetNeeds := program.Lacks(unobservableInputs); {
	case !program.Plays(policy.Router):
		return usererr.New("the program of --policy is no router, and a replay has no buckets and does not scale").
			Remedy("Use a program with the role router, or remove --policy.")
	case program.Keeps():
		return usererr.New("the program of --policy says what to keep, but a replay cannot affect what a server evicts").
			Remedy("Remove keep from the program, or run it with reprise simulate.")
	case len(unmetNeeds) > 0:
		return usererr.New("the program of --policy needs %s, which a client cannot know of a live server",
			usererr.And(unmetNeeds)).
			Remedy("Declare only the needs events, hold, priority or keys.")
	case program.Prioritizes() && !s.Priority:
		return usererr.New("the program of --policy gives priorities, which are sent only with --priority").
			Remedy("Add --priority, and let the server schedule by them " +
				"(vLLM: --scheduling-policy priority; SGLang: --enable-priority-scheduling).")
	case !s.Stream && program.Needs()&routing.FirstToken != 0:
		r.addNotes("with --no-stream, the policy program learns of a first token only when the call ends")
	}
	if len(program.Roles) > 1 {
		r.addNotes("the policy program only routes: a replay has no buckets and does not scale")
	}

	s.Router.Mode = routing.Program
	if s.Policy == nil {
		s.Policy = program.DefaultKeys()
	}

	digest, err := program.Digest()
	if err != nil {
		return fmt.Errorf("--policy: %w", err)
	}
	r.policy = &rundir.Policy{Name: program.Name, Digest: digest}
	return nil
}

// prioritizes reports whether a policy program gives the calls their priorities.
func (r *Replay) prioritizes() bool {
	return r.options.Program != nil && r.options.Program.Prioritizes()
}

// learnPriorityOrder finds out whether each target serves the largest or the smallest priority first. A gateway has the
// order of its workers.
func (r *Replay) learnPriorityOrder(ctx context.Context) error {
	if !r.prioritizes() {
		return nil
	}

	engines := r.servers
	if r.workers != nil {
		engines = r.workers
	}
	for _, c := range engines {
		largestFirst, err := r.priorityOrderOf(ctx, c)
		if err != nil {
			return usererr.New("the program of --policy gives priorities, but %s %w", c.URL, err)
		}
		r.largestFirst = append(r.largestFirst, largestFirst)
	}
	if r.workers == nil {
		return nil
	}

	// Any worker may serve a call, so all must have the same order, which then holds for every target.
	if slices.Contains(r.largestFirst, !r.largestFirst[0]) {
		return usererr.New(
			"the program of --policy gives priorities, but the workers count them in different directions").
			Remedy("Start all workers with the same order. With --schedule-low-priority-values-first, SGLang counts as vLLM does.")
	}
	r.largestFirst = slices.Repeat(r.largestFirst[:1], len(r.servers))
	return nil
}

// priorityOrderOf reads from a server's description whether it serves the largest priority first.
func (r *Replay) priorityOrderOf(ctx context.Context, c *probe.Capabilities) (largestFirst bool, err error) {
	if c.Dialect.PriorityOrder == nil {
		return false, usererr.New("is not known to schedule by them").
			Remedy("Use vLLM or SGLang. If they are behind a gateway, name each with --worker URL.")
	}

	var page gjson.Result
	for _, path := range c.Dialect.Pages {
		if text, status, err := r.client.Get(patience.Allow(ctx), c.URL+path, r.header); err == nil && status == http.StatusOK {
			page = laxjson.Parse(text)
			break
		}
	}
	return c.Dialect.PriorityOrder(page)
}

// startRouter gives a loop its router. A policy program gets a new process for each loop, which starts before the run's
// clock does.
func (r *Replay) startRouter(l *eventLoop) error {
	if r.options.Program == nil {
		l.targets = newTargetPool(r.servers, l.Router, routing.New(l.Router, uint64(l.Seed)))
		return nil
	}

	l.program = r.options.Program.NewProcess(l.Policy, l.Seed, r.options.ProgramLog)
	l.program.SetAuxiliary(l.repetition == 0) // the warm-up, or the tasks alone
	pool := policy.Pool{Outside: true, LargestFirst: func(target int) bool { return r.largestFirst[target] }}
	l.targets = newTargetPool(r.servers, l.Router, l.program.Placement(pool))
	return l.program.Start()
}
