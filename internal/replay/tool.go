package replay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// toolLine is a tool that was run: a line of tools.jsonl.
type toolLine struct {
	Node       string `json:"node_id"`
	Task       string `json:"task_id"`
	Name       string `json:"name"`
	DueMs      number `json:"due_ms"`
	StartMs    number `json:"start_ms"`
	EndMs      number `json:"end_ms"`
	RecordedMs number `json:"recorded_ms"`
	Exit       int    `json:"exit"`            // exit code, or notExited
	Error      string `json:"error,omitempty"` // why it did not exit
}

// notExited is the exit code of a command that could not start or was killed.
const notExited = -1

// anyTool is the key of the default tool command.
const anyTool = "*"

// toolCommand returns a tool's command, or "" if the replay waits for its recorded duration instead.
func (s *Settings) toolCommand(n *trace.Node) string {
	if s.Tools.Kind != PaceExecute || n.Kind != trace.Tool {
		return ""
	}
	if c, ok := s.ToolCommands[n.Name]; ok {
		return c
	}
	return s.ToolCommands[anyTool]
}

func (s *Settings) executesTool(n *trace.Node) bool { return s.toolCommand(n) != "" }

// checkTools rejects commands for tools that are not in the trace, and lists the tools without a
// command. inTrace holds the trace's tool names.
func (s *Settings) checkTools(inTrace map[string]bool) (withoutCommand []string, err error) {
	if s.Tools.Kind != PaceExecute {
		return nil, nil
	}

	names := slices.Sorted(maps.Keys(inTrace))
	for _, name := range slices.Sorted(maps.Keys(s.ToolCommands)) {
		if name != anyTool && !inTrace[name] {
			unknown := usererr.Unknown(usererr.This, "tool", name, names)
			if len(names) == 0 {
				unknown = usererr.New("%s names the tool %q, but the replayed part of the trace has no tools",
					usererr.This, name).
					Remedy("Remove %s and %s.", usererr.This, usererr.Key("tools").To(PaceExecute))
			}
			return nil, setting.Invalid("tool-command", name, unknown)
		}
	}

	return slices.DeleteFunc(names, func(name string) bool {
		return s.executesTool(&trace.Node{Kind: trace.Tool, Name: name})
	}), nil
}

// ToolRuns counts the tools that were run.
type ToolRuns struct {
	Run    int    `json:"run"`
	Failed int    `json:"failed"`            // non-zero exit code, or no normal exit
	Such   string `json:"such_as,omitempty"` // an example failure
	// Unfinished counts tools that were killed when the run stopped.
	Unfinished int `json:"unfinished"`
}

// add counts a tool that has ended, or was stopped.
func (r *ToolRuns) add(line *toolLine, stopped bool) {
	r.Run++
	switch {
	case stopped:
		r.Unfinished++
		return
	case line.Exit == 0:
		return
	}

	r.Failed++
	example := fmt.Sprintf("%s: %s", line.Node, cmp.Or(line.Error, fmt.Sprint("exit ", line.Exit)))
	if r.Such == "" || example < r.Such { // keep the smallest, so that the example does not depend on timing
		r.Such = example
	}
}

// addFindings warns if every tool that came to its end has failed. Some failures are a part of an agent's work.
func (r *ToolRuns) addFindings(findings *metrics.Findings) {
	if r.Failed > 0 && r.Failed == r.Run-r.Unfinished {
		findings.Add("tools_failed",
			"Every executed tool failed (such as %s), so the tasks may look faster than they are: check that each --tool-command works in a shell.",
			r.Such)
	}
}

// killAfter is how long a cancelled command may keep its pipes open.
const killAfter = 2 * time.Second

// runTool runs a tool's command in a shell, with the recorded arguments on stdin. Its output is
// discarded, since prompts come from the recording. A failed tool counts as completed, because
// agents continue after tool errors.
func (l *eventLoop) runTool(call workload.Call, node *trace.Node) {
	line := toolLine{
		Node:       node.ID,
		Task:       call.Task.ID,
		Name:       node.Name,
		DueMs:      number(call.ReadyMs),
		RecordedMs: number(node.DurationMs),
		Exit:       notExited,
	}
	cmd := shell.Command(l.sendCtx, l.toolCommand(node))
	cmd.WaitDelay = killAfter
	if node.Details != nil {
		cmd.Stdin = bytes.NewReader(node.Details.Args)
	}
	cmd.Env = append(os.Environ(),
		"REPRISE_TOOL="+node.Name,
		"REPRISE_NODE="+node.ID,
		"REPRISE_TASK="+call.Task.ID,
	)

	go func() {
		line.StartMs = number(l.clock.nowMs())
		err := shell.Run(cmd)
		line.EndMs = number(l.clock.nowMs())

		exit, hasExited := errors.AsType[*exec.ExitError](err)
		switch {
		case err == nil:
			line.Exit = 0
		case hasExited:
			line.Exit = exit.ExitCode()
		default:
			line.Error = err.Error()
		}
		l.events <- func() { l.toolEnded(call, line) }
	}()
}

func (l *eventLoop) toolEnded(c workload.Call, line toolLine) {
	l.numOpen--
	status := metrics.Completed
	if l.stopReason != "" {
		status = metrics.Unfinished
	}
	stopped := l.stopReason != "" && line.Exit == notExited
	if stopped {
		line.Error = string(l.stopReason)
	}

	l.collector.addTool(c.Task, line, stopped)
	l.driver.Done(c.Row, workload.Outcome{Status: status}, float64(line.EndMs))
}

// number is a float64 that encodes NaN and ±Inf as JSON null.
type number float64

// MarshalJSON implements [json.Marshaler].
func (n number) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(n)) || math.IsInf(float64(n), 0) {
		return []byte("null"), nil
	}
	return appendNumber(nil, float64(n)), nil
}

// UnmarshalJSON implements [json.Unmarshaler].
func (n *number) UnmarshalJSON(text []byte) error {
	*n = number(math.NaN())
	return json.Unmarshal(text, (*float64)(n))
}
