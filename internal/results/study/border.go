package study

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// BucketsAt begins the label of a [Border].
const BucketsAt = "buckets at "

// Border divides the prompts into a short and a long bucket.
type Border struct {
	Tokens int `json:"tokens"` // of the longest short prompt
	// Routing is "strict" or "scored", or "" if the user has chosen the bucket router.
	Routing string `json:"routing,omitempty"`
}

// Label returns the border's value on the axis of pools.
func (b Border) Label() string {
	return human.Join(", ", fmt.Sprint(BucketsAt, b.Tokens), b.Routing)
}

// RestoreBorders gives the alternatives of a stored answer their borders. Up to version 0.6.0 they had only labels.
func (r *Recommendation) RestoreBorders() {
	for i, a := range r.Alternatives {
		var b Border
		numParsed, _ := fmt.Sscanf(strings.Trim(string(a.Value), `"`), BucketsAt+"%d, %s", &b.Tokens, &b.Routing) // the routing may be absent
		if numParsed > 0 && a.Border == nil {
			r.Alternatives[i].Border = &b
		}
	}
}
