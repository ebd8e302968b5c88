package formats

import (
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readers/aiperf"
	"github.com/reprise-sim/reprise/trace/internal/readers/batch"
	"github.com/reprise-sim/reprise/trace/internal/readers/chat"
	"github.com/reprise-sim/reprise/trace/internal/readers/trajectory"
)

// Formats with messages in place of token counts. In the patterns of signs.has, "a|b" is either field, and ".a" a
// nested one.
func init() {
	// Mooncake rows may carry their text in additional fields.
	counted := func(s *leadingFields) bool {
		return s.has("input_length|input_tokens|hash_ids", "output_length|output_tokens")
	}
	registerReader(Format{
		Name:  trajectory.SWEAgent,
		About: "SWE-agent trajectories: messages and durations of tools",
		Looks: "an object with history or trajectory",
		signs: func(s *leadingFields) bool {
			return s.has("history|trajectory", ".role|.observation") && !s.has("messages") && !counted(s)
		},
	}, trajectory.OpenSWEAgent)
	registerReader(Format{
		Name: trajectory.MiniSWEAgent, Over: []string{chat.Name},
		About: "mini-SWE-agent trajectories: messages with shell commands",
		Looks: "a list of role and content, or an object with trajectory_format",
		signs: func(s *leadingFields) bool {
			return (s.has("role", "content") || s.has("trajectory_format|.mini_version")) && !counted(s)
		},
	}, trajectory.OpenMiniSWEAgent)
	registerReader(Format{
		Name:  chat.Name,
		About: "chat logs: conversations as OpenAI messages or in ShareGPT's form",
		Looks: "rows with messages or conversations",
		signs: func(s *leadingFields) bool {
			isConversation := s.has("messages|conversations|conversation", ".role|.from") && !counted(s)
			isBareList := len(s.top) == 0 && s.has(".role", ".content")
			return isConversation || isBareList
		},
	}, chat.Open)
	registerReader(Format{
		Name: batch.Name, Needs: []string{"custom_id", "body"}, takes: outputTokens,
		About: "input files of OpenAI's Batch API",
		Looks: "rows with custom_id and body",
	}, batch.Open)
	registerReader(Format{
		Name: aiperf.Name, Over: []string{chat.Name}, takes: outputTokens,
		Create: toFile(aiperf.NewWriter), Write: toStream(aiperf.NewWriter),
		About: "AIPerf's multi-turn and single-turn data sets",
		Looks: "rows with turns, text_input, or messages and output_length",
		signs: func(s *leadingFields) bool {
			isMultiTurn := s.has("turns", ".text|.texts|.messages")
			isSingleTurn := s.has("text_input") || s.has("messages|text|texts", "output_length|message_mode")
			isPayload := s.has("payload", ".messages")
			return !counted(s) && (isMultiTurn || isSingleTurn || isPayload)
		},
	}, aiperf.Open)
	registerReader(Format{
		Name: aiperf.DAG, Over: []string{aiperf.Name}, takes: outputTokens,
		Create: toFile(aiperf.NewDAGWriter), Write: toStream(aiperf.NewDAGWriter),
		About: "AIPerf's dag_jsonl: conversations that fork and spawn others",
		Looks: "rows whose turns have forks or spawns",
		signs: func(s *leadingFields) bool {
			return s.has("session_id", "turns|orchestrator", ".forks|.spawns|spawns|pre_session_spawns")
		},
	}, aiperf.OpenDAG)
}

// hasLengths reports whether an AIPerf file has token counts in place of text. AIPerf adds each such
// row to the context of its session.
func hasLengths(in *trace.Input) bool {
	head, _ := in.Head() // validation reports an unreadable file
	s := signsOf(head)
	return s.has("input_length") && !s.has("turns|text|texts|text_input|messages|payload")
}
