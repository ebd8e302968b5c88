package llamacpp

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// nameable returns the tokens that the grammar names: all but a final end token, which is the only kind
// that can follow a finished grammar. It refuses what llama_grammar_apply_impl never allows.
func nameable(tokens []token) ([]token, error) {
	if n := len(tokens); n > 0 && tokens[n-1].isEnd {
		tokens = tokens[:n-1]
	}
	for _, t := range tokens {
		switch {
		case t.isEnd:
			return nil, Refusal(fmt.Sprintf("that goes on after the end token %d", t.id))
		case t.piece == "" || strings.Contains(t.piece, "\x00"):
			return nil, Refusal(fmt.Sprintf("with the id %d, which is empty or has a NUL", t.id))
		}
	}
	if !utf8.ValidString(textOf(tokens)) {
		return nil, Refusal("with invalid or cut UTF-8")
	}
	return tokens, nil
}

// run is the tokens [from, to), of which the first completes no character. A grammar rejects such
// a token even if it names it, so it also gets the characters that the run completes.
type run struct {
	from, to int
	text     string
}

// splitRuns finds the runs of an output. Each ends between two characters, and before a token that is safe to name.
func splitRuns(tokens []token) (runs []run) {
	pending := ""   // the first bytes of a character
	isOpen := false // the last run may take more tokens
	for i, t := range tokens {
		completed, rest := cutCharacters(pending + t.piece)
		if isOpen {
			isOpen = pending != "" || completed == "" || overlaps(runs[len(runs)-1].text, t.piece)
		} else if completed == "" {
			isOpen = true
			runs = append(runs, run{from: i})
		}
		if isOpen {
			runs[len(runs)-1].to = i + 1
			runs[len(runs)-1].text += completed
		}
		pending = rest
	}
	return runs
}

// cutCharacters cuts bytes after their last whole character.
func cutCharacters(bytes string) (whole, rest string) {
	n := 0
	for utf8.FullRuneInString(bytes[n:]) {
		_, size := utf8.DecodeRuneInString(bytes[n:])
		n += size
	}
	return bytes[:n], bytes[n:]
}

// overlaps reports whether piece starts with an end of text. If the grammar named that token after the
// text, the server could sample it too early, and would then abort as it cannot accept it.
func overlaps(text, piece string) bool {
	for n := 1; n <= len(piece); n++ {
		if strings.HasSuffix(text, piece[:n]) {
			return true
		}
	}
	return false
}

// grammar returns the GBNF that allows the tokens, and in a run any others with the same bytes.
func grammar(tokens []token, runs []run) string {
	var b strings.Builder
	b.WriteString(`root ::= ""`)
	for i, t := range tokens {
		if len(runs) > 0 && runs[0].from == i {
			b.WriteString(" (")
		}
		fmt.Fprintf(&b, " <[%d]>", t.id)
		if len(runs) > 0 && runs[0].to == i+1 {
			b.WriteString(` | "`)
			for _, c := range runs[0].text {
				fmt.Fprintf(&b, `\U%08X`, c)
			}
			b.WriteString(`" )`)
			runs = runs[1:]
		}
	}
	return b.String()
}

// baseBias exceeds the differences between a model's logits.
const baseBias = 100

// biases returns the logit biases that choose where the grammar does not: among end tokens, and in runs. Of the
// output's tokens that fit a place in a run, the longest wins. If that is wrong among the first sampled
// tokens, the output is refused.
func biases(tokens []token, runs []run, sampled int) (map[uint32]int, error) {
	bias := map[uint32]int{}
	var distinct []token
	for _, t := range tokens {
		if bias[t.id] == 0 && !t.isEnd {
			distinct = append(distinct, t)
		}
		bias[t.id] = baseBias
	}
	for _, r := range runs {
		ahead := textOf(tokens[r.from:r.to])
		for i := r.from; i < min(r.to, sampled); i++ {
			t := tokens[i]
			for _, rival := range distinct {
				if rival.id == t.id || !strings.HasPrefix(ahead, rival.piece) {
					continue
				}
				if len(rival.piece) >= len(t.piece) {
					return nil, Refusal(fmt.Sprintf("in which the id %d could take the place of %d", rival.id, t.id))
				}
				bias[t.id] = baseBias * len(t.piece)
			}
			ahead = ahead[len(t.piece):]
		}
	}
	return bias, nil
}
