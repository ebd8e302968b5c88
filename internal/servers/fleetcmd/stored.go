package fleetcmd

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// storedFleet is the JSON form of a [Fleet].
type storedFleet struct {
	Pools  []storedPool  `json:"pools"`
	Router *storedRouter `json:"router,omitempty"`
}

type storedPool struct {
	Role    string `json:"role,omitempty"`
	Servers int    `json:"servers,omitempty"`
	servercmd.Stored
}

type storedRouter struct {
	Name      string   `json:"name"`
	Mode      string   `json:"mode,omitempty"` // of the program's default policy
	Version   string   `json:"version,omitempty"`
	Arguments []string `json:"arguments,omitempty"`
	Guarded   bool     `json:"guarded_by_variable,omitempty"`
}

// MarshalJSON writes the fleet without its secrets.
func (f *Fleet) MarshalJSON() ([]byte, error) {
	var v servercmd.Variables

	// The first pass only collects the secrets, which an earlier word may repeat.
	f.toStored(&v)
	return json.Marshal(f.toStored(&v))
}

func (f *Fleet) toStored(v *servercmd.Variables) (s storedFleet) {
	for _, p := range f.Pools {
		s.Pools = append(s.Pools, storedPool{p.Role, p.Servers, v.Store(p.Command())})
	}

	if r := f.Router; r != nil {
		s.Router = &storedRouter{
			Name:    r.Name(),
			Mode:    r.program.modeByPolicy[r.program.defaultPolicy],
			Version: r.version,
			Guarded: r.guardedByVariable,
		}
		for _, name := range slices.Sorted(maps.Keys(r.flags)) {
			s.Router.Arguments = append(s.Router.Arguments, "--"+name)
			for _, w := range r.flags[name] {
				s.Router.Arguments = append(s.Router.Arguments, v.StoredWord(v.Hide("--"+name, w.Text())))
			}
		}
	}
	return s
}

// UnmarshalJSON reads what [Fleet.MarshalJSON] wrote.
func (f *Fleet) UnmarshalJSON(text []byte) error {
	var stored storedFleet
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}

	var roles []string
	for _, p := range stored.Pools {
		c, err := p.Restore()
		if err != nil {
			return err
		}
		roles = append(roles, p.Role)
		f.Pools = append(f.Pools, servercmd.Pool{
			Role:     p.Role,
			Servers:  p.Servers,
			Commands: []*servercmd.Command{c},
		})
	}
	if !slices.Equal(roles, []string{""}) && !slices.Equal(roles, []string{servercmd.Prefill, servercmd.Decode}) {
		return usererr.New(
			"pools must hold one pool without a role, or a prefill and a decode pool, but has the roles %q",
			roles)
	}

	// A router that is not in routerPrograms, such as a proxy, is restored from its name and mode alone.
	if r := stored.Router; r != nil {
		f.Router = Proxy(r.Name, r.Mode, script.Word{})
		if i := slices.IndexFunc(routerPrograms, func(p *routerProgram) bool { return p.name == r.Name }); i >= 0 {
			f.Router = &Router{
				program:           routerPrograms[i],
				flags:             map[string][]script.Word{},
				workersByRole:     map[string][]script.Word{},
				guardedByVariable: r.Guarded,
				version:           r.Version,
			}
			f.Router.parseArgs(servercmd.RestoredWords(r.Arguments...))
		}
	}
	return nil
}
