package fleetcmd

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Fleet is one pool of servers, or a prefill and a decode pool, with their router.
type Fleet struct {
	Pools  []servercmd.Pool
	Router *Router // nil if there is none
	// RouterReplicas counts the running copies of the router. [Fleet.MarshalJSON] does not store it.
	RouterReplicas int
	// SharesDevices is [Script.SharesDevices] for a pasted text. It is not stored either.
	SharesDevices bool
}

// ParseFleet reads a pasted command line, or a script with the commands of a fleet. read returns the
// file that --config names.
func ParseFleet(text string, read func(path string) ([]byte, error)) (*Fleet, error) {
	parsed := Script{isPasted: true}
	pools, err := servercmd.ParsePools(text, read, parsed.addRouter)
	if err != nil {
		return nil, err
	}

	parsed.Pools = pools
	f := &Fleet{Pools: pools, RouterReplicas: parsed.RunningRouters(), SharesDevices: parsed.SharesDevices()}
	for _, r := range parsed.Routers {
		if f.Router != nil && !f.Router.Equal(r) {
			return nil, usererr.New("the command starts two routers with different settings").
				Remedy("Keep only the router in front of these servers.")
		}
		f.Router = r
	}

	f.resolveServerCounts()
	return f, nil
}

// resolveServerCounts settles the number of servers in each pool. A router's list of servers is more reliable than the
// script, which may run on several machines.
func (f *Fleet) resolveServerCounts() {
	for i := range f.Pools {
		p := &f.Pools[i]
		switch {
		case f.Router != nil && f.Router.Workers(p.Role) > 0 && !p.ListsRanks():
			p.Servers = f.Router.Workers(p.Role)
			p.Uncounted = false
		case f.Router == nil && len(f.Pools) == 1 && p.Servers == 1:
			// A single command without a router says nothing about the size of the fleet.
			p.Servers = 0
		}
	}
}

// PoolFor returns the pool whose command starts the servers of a role: the one in that role, or else the one that decodes.
func (f *Fleet) PoolFor(role string) servercmd.Pool {
	for _, p := range f.Pools {
		if p.Role == role {
			return p
		}
	}
	return f.Pools[len(f.Pools)-1]
}

// Without is [servercmd.Command.Without] for each pool. The fleet may be nil.
func (f *Fleet) Without(shouldDrop func(role, flag, key string) bool) *Fleet {
	if f == nil {
		return nil
	}

	next := &Fleet{Router: f.Router}
	for _, p := range f.Pools {
		p.Commands = []*servercmd.Command{
			p.Command().Without(func(flag, key string) bool { return shouldDrop(p.Role, flag, key) }),
		}
		next.Pools = append(next.Pools, p)
	}
	return next
}

// Extended is [servercmd.Command.Extended] for each command of each pool.
func (f *Fleet) Extended(args ...string) (_ *Fleet, err error) {
	next := *f
	next.Pools = slices.Clone(f.Pools)
	for i := range next.Pools {
		commands := slices.Clone(next.Pools[i].Commands)
		for j, command := range commands {
			commands[j], err = command.Extended(args...)
			if err != nil {
				return nil, err
			}
		}
		next.Pools[i].Commands = commands
	}
	return &next, nil
}

// Parse is [ParseFleet] for a text whose servers are all equal.
func Parse(text string, read func(path string) ([]byte, error)) (*servercmd.Command, error) {
	f, err := ParseFleet(text, read)
	if err != nil {
		return nil, err
	}

	if len(f.Pools) > 1 {
		return nil, servercmd.ErrTwoServers
	}
	return f.Pools[0].Command(), nil
}

// Script holds the servers and routers that a script starts.
type Script struct {
	// Pools holds the servers, grouped by role. It is empty if the script starts no server.
	Pools   []servercmd.Pool
	Routers []*Router

	routerCalls, otherCalls []script.Call
	isPasted                bool // and so may run on several machines, unlike the command of a container
}

// RunningRouters counts the routers that the script runs at the same time.
func (s *Script) RunningRouters() (n int) {
	for _, runs := range script.RunTogether(s.routerCalls) {
		if runs {
			n++
		}
	}
	return n
}

// Find reads the command of a container. read returns the file that --config names.
func Find(words []script.Word, env script.Environment, read func(path string) ([]byte, error)) (*Script, error) {
	var parsed Script
	pools, err := servercmd.FindPools(words, env, read, parsed.addRouter)
	parsed.Pools = pools
	return &parsed, err
}

// addRouter adds the router that a call starts, and reports whether there is one.
func (s *Script) addRouter(call script.Call) bool {
	r := parseRouter(call)
	if r != nil {
		for _, earlier := range s.otherCalls { // such as pip install
			if !r.HasVersion() {
				r.readVersion(earlier.Words)
			}
		}
		s.Routers = append(s.Routers, r)
		s.routerCalls = append(s.routerCalls, call)
	} else {
		s.otherCalls = append(s.otherCalls, call)
	}
	return r != nil
}
