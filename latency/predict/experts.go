package predict

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/setting"
)

// placeExperts applies the routing and placement settings, if any, to d. hostLink is the
// GPU-to-host bandwidth in bytes/s.
func placeExperts(d *work.Deployment, e *latency.Experts, hostLink float64) error {
	if e == nil || *e == (latency.Experts{IDs: e.IDs}) {
		return nil
	}
	x, ranks := work.MixtureOf(d.Model), d.Layout.ExpertEP
	if x.Layers == 0 {
		dense := usererr.New("%s applies only to a mixture of experts, but %s is a dense model", usererr.This, d.Model.Name)
		return invalid.Setting("experts", "set", dense.Remedy("Remove the setting."))
	}
	var p setting.Problems
	p.Check(e.InHost <= x.Experts, "experts.in_host", e.InHost, fmt.Sprintf("at most the %d experts of a layer", x.Experts))
	p.Check(e.Redundant <= x.Experts*(ranks-1), "experts.redundant", e.Redundant, fmt.Sprintf("at most %d with expert_parallel_size %d", x.Experts*(ranks-1), ranks))
	if err := p.Err(); err != nil {
		return err
	}
	shares, err := readShares(x, e.Profile, cmp.Or(e.Recorded(), x.Curve(d.Routing)))
	if err != nil {
		return settingError("experts.profile", e.Profile, invalid.InFile(e.Profile, err))
	}
	use, err := readShares(x, e.PlacementProfile, shares)
	if err != nil {
		return settingError("experts.placement_profile", e.PlacementProfile, invalid.InFile(e.PlacementProfile, err))
	}
	var file struct {
		Layers []work.LayerPlacement `json:"layers"`
	}
	if e.Listed() {
		err = readJSON(e.Placement, &file, `{"layers": [{"ranks": [[0, 1], [2, 3]], "host": [3]}]}`)
	} else {
		file.Layers = x.Arrange(e, ranks, use)
	}
	if err == nil {
		d.Placement, err = x.Place(file.Layers, ranks, shares)
	}
	if err != nil {
		return settingError("experts.placement", e.Placement, invalid.InFile(e.Placement, err))
	}
	d.Placement.About, d.Placement.Host = aboutExperts(e, d.Routing), cmp.Or(e.HostGBps*1e9, hostLink)
	if d.Placement.Host == 0 && slices.ContainsFunc(file.Layers, func(l work.LayerPlacement) bool { return len(l.Host) > 0 }) {
		unknownLink := usererr.New("experts in host memory need the speed of the host link, which is not known for this GPU").
			Remedy("Give it in GB/s, such as %s.", usererr.This.To(25))
		return invalid.Setting("experts.host_gbps", notSet, unknownLink)
	}
	return nil
}

func aboutExperts(e *latency.Experts, curve work.Routing) string {
	text := "the routing curve " + curve.String()
	if e.Recorded() != nil {
		text = "the recorded ids"
	} else if e.Profile != "" {
		text = "the profile " + filepath.Base(e.Profile)
	}
	text += ", placement " + filepath.Base(cmp.Or(e.Placement, "linear"))
	if e.InHost > 0 {
		text += fmt.Sprintf(", %d of each layer in host memory", e.InHost)
	}
	return text
}

// readShares returns the routing probabilities from a profile file, or from others if path is "".
func readShares(x work.Mixture, path string, others *latency.RoutingProfile) (*latency.RoutingProfile, error) {
	if path == "" {
		return x.Probabilities(others)
	}
	var s latency.RoutingProfile
	if err := readJSON(path, &s, `{"prefill": [[5, 3, 1, 1]], "decode": [[4, 4, 2, 0]]}`); err != nil {
		return nil, err
	}
	return x.Probabilities(&s)
}

// nullInList matches null array elements, which encoding/json silently reads as 0.
var nullInList = regexp.MustCompile(`[\[,]\s*null`)

// readJSON strictly decodes a file. Errors show example as the expected shape.
func readJSON(path string, into any, example string) error {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return err
	}
	text = textfile.JSON(text)
	if len(bytes.TrimSpace(text)) == 0 {
		return usererr.New("the file is empty").Remedy("Write JSON such as %s", example)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	withExample := func(err error) error { return usererr.Of(err).Remedy("Write JSON such as %s", example) }
	atOffset := func(offset int64, err error) error {
		line := 1 + bytes.Count(text[:min(int(offset), len(text))], []byte("\n"))
		return invalid.OnLine(line, withExample(err))
	}

	err = jsonfield.Named(d.Decode(into), text, into)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return atOffset(e.Offset, usererr.New("%s cannot be a JSON %s", cmp.Or(e.Field, "the file"), e.Value))
	}
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return atOffset(e.Offset, jsonfield.Explain(err))
	}
	if err != nil {
		return withExample(jsonfield.Explain(err))
	}

	if at := nullInList.FindIndex(text); at != nil {
		return atOffset(int64(at[1]), usererr.New("a list has null in it"))
	}
	return nil
}
