package study

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// Sweep is sweep.json.
type Sweep struct {
	Schema   string           `json:"schema"`
	Version  int              `json:"version"`
	Live     bool             `json:"live"`            // the trials were replays on real servers
	System   string           `json:"system"`          // of the first trial that ran
	Trace    string           `json:"trace,omitempty"` // how that trial read its request log
	Target   Target           `json:"target"`
	Axes     []string         `json:"axes"`
	Rows     Results          `json:"rows"`
	Knees    []Knee           `json:"knees"` // nil unless the last axis is a load
	Findings metrics.Findings `json:"findings"`

	Deployments []metrics.Deployment `json:"deployments,omitempty"` // the pools of System
	Load        *metrics.Load        `json:"load,omitempty"`        // of that trial, unless the load varies
	// Unfinished says that a live sweep ended before its last load.
	Unfinished bool `json:"unfinished,omitempty"`
}

// WriteJSON writes sweep.json, row by row.
func (s *Sweep) WriteJSON(to io.Writer) error {
	frame := *s
	frame.Rows = Results{}
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	if err := e.Encode(&frame); err != nil {
		return err
	}
	const opening = "\n  \"rows\": ["
	head, tail, _ := strings.Cut(text.String(), opening)
	w := bufio.NewWriter(to) // it keeps the first error
	w.WriteString(head + opening)
	for i := range s.Rows.Rows {
		row, err := json.Marshal(s.Rows.whole(&s.Rows.Rows[i]))
		if err != nil {
			return err
		}
		text.Reset()
		_ = json.Indent(&text, row, "    ", "  ") // row is valid
		end := ","
		if i == len(s.Rows.Rows)-1 {
			end = "\n  "
		}
		fmt.Fprintf(w, "\n    %s%s", text.Bytes(), end)
	}
	w.WriteString(tail)
	return w.Flush()
}

// Knee is the load at which a series of trials stops meeting the target.
type Knee struct {
	Labels   []string `json:"labels"` // of the other axes
	Settings Object   `json:"settings"`
	Fails    *float64 `json:"fails"` // the lowest load that fails; nil if none does
	Meets    *float64 `json:"meets"` // the load before it; nil if there is none
	// Unreached is the load that ended the series because its trial did not reach it. Fails is then nil.
	Unreached *float64 `json:"not_reached,omitempty"`
	Searched  bool     `json:"searched,omitempty"` // the loads come from a search for the highest one
}

// Recommendation is recommendation.json. A fleet that does not exist is nil.
type Recommendation struct {
	Schema  string `json:"schema"`
	Version int    `json:"version"`
	Target  Target `json:"target"`
	Trace   string `json:"trace,omitempty"` // how the request log was read

	Best         *Fleet `json:"best"`
	BestMeasured *Fleet `json:"best_measured"` // the best inside the measured region, if Best is outside
	OneFewer     *Fleet `json:"one_fewer"`
	Baseline     *Fleet `json:"baseline"`
	Closest      *Fleet `json:"closest"` // if there is no Best

	Router string `json:"router,omitempty"` // the real one that launch.sh starts before Best

	Sensitivity  Sensitivity      `json:"sensitivity"`
	Headroom     *float64         `json:"headroom"`
	Loads        []Load           `json:"loads"` // the trials that found the headroom
	Alternatives []Alternative    `json:"alternatives"`
	Deployment   *Edit            `json:"deployment,omitempty"` // nil without --deployment or Best
	Search       Search           `json:"search"`
	Findings     metrics.Findings `json:"findings"`
}

// Fleet is a candidate that ran whole.
type Fleet struct {
	Settings      Object   `json:"settings"`
	System        string   `json:"system"`
	Instances     int      `json:"instances"`
	GPUs          float64  `json:"gpus"`
	USDPerHour    *float64 `json:"usd_per_hour"`
	USDPerMillion *float64 `json:"usd_per_million_output_tokens"`
	Attainment    *float64 `json:"attainment"`
	Meets         bool     `json:"meets"`
	Saturated     bool     `json:"saturated"`
	WorstWindow   *Window  `json:"worst_window"`
	LongPrompts   *float64 `json:"long_prompt_attainment"`
	Misses        Misses   `json:"misses"`
	Digest        string   `json:"digest"`

	Load *metrics.Load `json:"load,omitempty"`

	Deployments []metrics.Deployment `json:"deployments,omitempty"` // the pools of System
}

// Sensitivity holds the best fleet's shape, sized again for other pass times.
type Sensitivity struct {
	Factor       float64 `json:"factor"`
	Faster       *Fleet  `json:"faster"`
	Slower       *Fleet  `json:"slower"`
	Uncalibrated *Fleet  `json:"uncalibrated"`
}

// Load is the best fleet under a multiple of the load.
type Load struct {
	Factor     float64  `json:"factor"`
	Attainment *float64 `json:"attainment"`
	Meets      bool     `json:"meets"`
	Percentile string   `json:"percentile"` // of the latencies
	TTFTMs     *float64 `json:"ttft_ms"`
	TPOTMs     *float64 `json:"tpot_ms"`
	E2EMs      *float64 `json:"e2e_ms"`
}

// Alternative is the best fleet with one axis changed, sized again.
type Alternative struct {
	Axis  string          `json:"axis"`
	Value json.RawMessage `json:"value"`
	Fleet *Fleet          `json:"fleet"`
	// Excluded tells a shape that cannot run from one of which no size meets the target.
	Excluded bool `json:"excluded"`
	// Advisory reports that it cannot win, because the user would have to bring its router.
	Advisory bool `json:"advisory,omitempty"`
}

// Search says what was searched.
type Search struct {
	Shapes   int         `json:"shapes"` // those that were not excluded
	Trials   int         `json:"trials"`
	Proven   bool        `json:"proven"` // every candidate that costs no more than the best was tried
	MaxGPUs  int         `json:"max_gpus"`
	Excluded []Exclusion `json:"excluded"`
}

// Exclusion counts the shapes that cannot run for one reason.
type Exclusion struct {
	Reason string `json:"reason"`
	Shapes int    `json:"shapes"`
}

// Read reads the JSON file of a schema into v.
func Read(path, schema string, v any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var head struct {
		Schema  string
		Version int
	}
	if err = json.Unmarshal(text, &head); err == nil && (head.Schema != schema || head.Version != Version) {
		err = fmt.Errorf("schema %q version %d: want %q version %d", head.Schema, head.Version, schema, Version)
	}
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Unfinished is the error for a folder that has trials, but no results yet.
func Unfinished(dir string) error {
	return fmt.Errorf("%s: holds trials, but no results: repeat the sweep or the search without --shard to finish it", dir)
}

// BucketsAt begins the value of an [Alternative] that --borders has added.
const BucketsAt = "buckets at "

// Edit says how the user's deployment files become the best fleet. It holds nothing of their text.
type Edit struct {
	Files   []string `json:"files"`
	Written string   `json:"written,omitempty"` // the edited file
	Lines   int      `json:"lines"`             // in which that differs
	Changes []string `json:"changes"`
	ByHand  []string `json:"by_hand"`
}
