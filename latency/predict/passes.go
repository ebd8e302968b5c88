package predict

import (
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/profile"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// newPassTable builds a model from measured passes. Outside their range it falls back to the roofline,
// if the settings name a GPU and a model, and latency.outside is neither clamp nor error.
func (l *Loader) newPassTable(s latency.Settings, d latency.Deployment) (latency.Model, error) {
	f, err := input.Open(s.Path)
	if err != nil {
		return nil, settingError("path", s.Path, err)
	}
	defer f.Close()

	options := profile.PassOptions{Strict: s.Outside == "error"}
	if Hardware(s) && s.Outside != "clamp" && s.Outside != "error" {
		setup, err := l.Setup(s, d)
		if err != nil {
			return nil, err
		}
		options.Else, err = roofline.New(setup)
		if err != nil {
			return nil, err
		}
	}

	m, err := profile.ReadPasses(s.Path, f, options)
	if err != nil {
		return nil, settingError("path", s.Path, err)
	}
	return m, nil
}
