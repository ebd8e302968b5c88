//go:build linux

package suite

import (
	"errors"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strconv"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/experts"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// An expertChoice fills ids with the experts of one token of a call in one layer.
type expertChoice func(ids []uint16, call, layer int)

// recordingMaker makes up recordings for one model. They are the same in every run.
type recordingMaker struct {
	model  *arch.Model
	random *rand.Rand
}

func newRecordingMaker(model *arch.Model) *recordingMaker {
	return &recordingMaker{model: model, random: rand.New(rand.NewPCG(1, 1))}
}

// tokens draws ids other than the last, which ends an output.
func (m *recordingMaker) tokens(n int) *token.Seq {
	ids := make([]uint32, n)
	for i := range ids {
		ids[i] = uint32(m.random.IntN(m.model.Vocab - 1))
	}
	return token.IDs(ids)
}

// call returns a call with the given prompt and a random output.
func (m *recordingMaker) call(id string, prompt *token.Seq, outputTokens int) trace.Node {
	return trace.Node{
		ID:           id,
		Kind:         trace.LLM,
		Input:        prompt,
		InputTokens:  int32(prompt.Len()),
		Output:       m.tokens(outputTokens),
		OutputTokens: int32(outputTokens),
		Extends:      -1,
	}
}

// evenChoice draws each token's experts with equal chances.
func (m *recordingMaker) evenChoice() expertChoice {
	routed := m.model.Routed()
	if routed == nil {
		return nil
	}

	order := m.random.Perm(routed.Experts)
	return func(ids []uint16, _, _ int) {
		for i := range ids {
			j := i + m.random.IntN(len(order)-i)
			order[i], order[j] = order[j], order[i]
			ids[i] = uint16(order[i])
		}
	}
}

// touchingChoice spreads a batch over exactly that many experts of each layer. A call keeps its experts from token to
// token, so that the number also holds if the calls begin in different steps.
func (m *recordingMaker) touchingChoice(touchedExperts int) expertChoice {
	ordersByLayer := make([][]int, m.model.Depth())
	for layer := range ordersByLayer {
		ordersByLayer[layer] = m.random.Perm(m.model.Routed().Experts)
	}

	return func(ids []uint16, call, layer int) {
		for i := range ids {
			ids[i] = uint16(ordersByLayer[layer][(call*len(ids)+i)%touchedExperts])
		}
	}
}

// spreadLengths returns n lengths from longest down to 8, in equal ratios.
func spreadLengths(n, longest int) []int {
	lengths := make([]int, n)
	for i := range lengths {
		fraction := float64(i) / float64(n-1)
		lengths[i] = int(math.Round(float64(longest) * math.Pow(8/float64(longest), fraction)))
	}
	return lengths
}

// writeBurst writes calls that all start at once. If choose is not nil, they have recorded experts.
func (m *recordingMaker) writeBurst(path string, promptLengths []int, outputTokens int, choose expertChoice) error {
	tasks := make([]*trace.Task, len(promptLengths))
	for i, length := range promptLengths {
		id := strconv.Itoa(i)
		tasks[i] = &trace.Task{ID: id, Nodes: []trace.Node{m.call(id, m.tokens(length), outputTokens)}}
	}

	if choose != nil {
		if err := m.writeExperts(experts.Path(path), tasks, choose); err != nil {
			return err
		}
	}
	return m.writeTasks(path, tasks)
}

// writeExperts chooses the experts of tasks of one call each, and points the calls to them.
func (m *recordingMaker) writeExperts(path string, tasks []*trace.Task, choose expertChoice) error {
	writer, err := experts.Create(path)
	if err != nil {
		return err
	}

	depth := m.model.Depth()
	for call, task := range tasks {
		node := &task.Nodes[0]
		node.Details = &trace.Details{Experts: &trace.Experts{Key: node.ID}}

		table := experts.NewTable(experts.Positions(node), depth, m.model.Routed().TopK)
		layer := 0
		for ids := range table.Choices() {
			choose(ids, call, layer)
			layer = (layer + 1) % depth
		}

		if err := writer.Add(node.ID, table); err != nil {
			return errors.Join(err, writer.Abort())
		}
	}
	return writer.Close()
}

// writeAgent writes one task of calls and tools. Each prompt holds the call before it, and its tool's result.
func (m *recordingMaker) writeAgent(path string, load AgentLoad) error {
	nodes := []trace.Node{m.call("call-0", m.tokens(load.FirstPrompt), load.Output)}

	for turn := 1; turn < load.Turns; turn++ {
		previousIndex := int32(len(nodes) - 1)
		previous := nodes[previousIndex]
		tool := trace.Node{
			ID:         "tool-" + strconv.Itoa(turn),
			Kind:       trace.Tool,
			Name:       "tool",
			DurationMs: load.ToolMs,
			After:      []trace.Edge{{From: previousIndex}},
			Extends:    -1,
		}

		history := previous.Input.Extend(previous.Input.Len(), previous.Output)
		prompt := history.Extend(history.Len(), m.tokens(load.ToolResult))
		call := m.call("call-"+strconv.Itoa(turn), prompt, load.Output)
		call.After = []trace.Edge{{From: previousIndex + 1}}
		call.Extends = previousIndex
		call.Keep = int32(history.Len())

		nodes = append(nodes, tool, call)
	}
	return m.writeTasks(path, []*trace.Task{{ID: "agent", Nodes: nodes}})
}

func (m *recordingMaker) writeTasks(path string, tasks []*trace.Task) error {
	writer, err := trace.Create(path, trace.Header{Model: m.model.Name})
	if err != nil {
		return err
	}

	for _, task := range tasks {
		if err := writer.Write(task); err != nil {
			return errors.Join(err, writer.Abort())
		}
	}
	return writer.Close()
}

// tracePath returns the path of a recording in a server's folder.
func (s *server) tracePath(name string) string { return filepath.Join(s.dir, name+".jsonl") }
