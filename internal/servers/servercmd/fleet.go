package servercmd

import (
	"errors"
	"slices"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Fleet is one pool of servers, or a prefill and a decode pool, with their router.
type Fleet struct {
	Pools  []Pool
	Router *Router // nil if there is none
}

// ParseFleet reads a pasted command line, or a script with the commands of a fleet. read returns the
// file that --config names.
func ParseFleet(text string, read func(path string) ([]byte, error)) (*Fleet, error) {
	calls, err := pastedCalls(text)
	if err != nil {
		return nil, err
	}
	found, err := find(calls, Command{pasted: true, read: read})
	if err != nil {
		return nil, err
	}
	f := &Fleet{Pools: found.Pools}
	slices.SortStableFunc(f.Pools, func(a, b Pool) int { return len(b.Role) - len(a.Role) }) // prefill, decode, none
	switch {
	case len(f.Pools) == 0 && yamlLine.MatchString(text):
		return nil, ErrYAML
	case len(f.Pools) == 0:
		return nil, errors.New("it starts no known server: want vllm serve, python -m vllm.entrypoints.openai.api_server, " +
			"sglang serve or python -m sglang.launch_server, in quotes with its arguments")
	case len(f.Pools) == 1:
		f.Pools[0].Role = ""
	case len(f.Pools) > 2 || f.Pools[1].Role == "":
		return nil, errTwoServers
	}
	for _, r := range found.Routers {
		if f.Router != nil && !f.Router.Equal(r) {
			return nil, errors.New("it starts two routers that differ: want one")
		}
		f.Router = r
	}
	f.count()
	return f, nil
}

// count settles the numbers of a script's servers. A router's list of them is more certain than the
// script, which may run on several machines.
func (f *Fleet) count() {
	for i := range f.Pools {
		p := &f.Pools[i]
		listsRanks := slices.ContainsFunc(p.Commands, func(c *Command) bool {
			return c.values["data-parallel-rank"] != "" || c.values["data-parallel-hybrid-lb"] == "true"
		})
		switch {
		case f.Router != nil && f.Router.Workers(p.Role) > 0 && !listsRanks:
			p.Servers = f.Router.Workers(p.Role)
			p.Uncounted = false
		case f.Router == nil && len(f.Pools) == 1 && p.Servers == 1:
			p.Servers = 0
		}
	}
}

// Parse is [ParseFleet] for a text whose servers are all equal.
func Parse(text string, read func(path string) ([]byte, error)) (*Command, error) {
	f, err := ParseFleet(text, read)
	if err != nil {
		return nil, err
	}
	if len(f.Pools) > 1 {
		return nil, errTwoServers
	}
	return f.Pools[0].Command(), nil
}

// Script holds the servers and routers that a script starts.
type Script struct {
	// Pools holds the servers by role. Only routers and other programs leave it empty.
	Pools   []Pool
	Routers []*Router
}

// Find reads the command of a container. read returns the file that --config names.
func Find(words []script.Word, env script.Environment, read func(path string) ([]byte, error)) (*Script, error) {
	calls, err := script.Run(words, env)
	if err != nil {
		return nil, err
	}
	for i, call := range calls {
		if i == 0 || !isFlag(call.Words[0]) {
			continue
		}
		if s, _ := start(calls[i-1].Words); s != nil {
			return nil, &Error{call.Words[0], errors.New("a flag begins a command of the script, so the server does not get it: want a backslash at the end of the line before, and no comment between them")}
		}
	}
	return find(calls, Command{read: read})
}
