package traffic

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
)

// total is the tokens of all requests that a server had finished at a scrape.
type total struct {
	atMs             int64
	prompts, outputs float64
}

func (t total) isWithin(other total) bool {
	return t.prompts <= other.prompts && t.outputs <= other.outputs
}

// agreement returns the share of a server's new totals that another's could have passed through at that time.
func agreement(own, other []total) float64 {
	var compared, agreed float64
	for i := 1; i < len(own); i++ {
		next, isSameTime := slices.BinarySearchFunc(other, own[i].atMs, func(t total, atMs int64) int { return cmp.Compare(t.atMs, atMs) })
		last := next - 1
		if isSameTime {
			last = next
		}
		isCovered := last >= 0 && next < len(other) && other[last].isWithin(other[next])
		if !isCovered || own[i].isWithin(own[i-1]) {
			continue
		}
		compared++
		if other[last].isWithin(own[i]) && own[i].isWithin(other[next]) {
			agreed++
		}
	}
	return agreed / max(1, compared)
}

// isCopyOf reports whether a server is another one, as a second scraper has seen it. Servers that start together under
// an even load have similar counts too, so those at different addresses must have the very same, of unequal requests.
func (s *server) isCopyOf(other *server) (bool, error) {
	const nearlyAll, most = 0.9, 0.5
	if s.address != other.address {
		isUneven := func(step frommetrics.Step) bool { return step.Finished > 0 && int(step.Prompts.Sum)%step.Finished != 0 }
		return slices.Equal(s.totals, other.totals) && slices.ContainsFunc(s.Steps, isUneven), nil
	}
	share := agreement(s.totals, other.totals)
	if share > most && share < nearlyAll {
		return false, askForOneMatch(usererr.New("the samples cannot be assigned to servers").
			Because("%s have the same address and mostly the same counts", differences(s, other)))
	}
	return share >= nearlyAll, nil
}

// differences names the labels that tell two servers apart.
func differences(a, b *server) string {
	values := labelValues{}
	for name := range a.labels.Merge(b.labels) {
		values.addValue(name, a.labels[name])
		values.addValue(name, b.labels[name])
	}
	return values.list(2)
}

// dropCopies leaves of each copy of a server only the time after the last scrape of the original. It returns the labels
// that tell one such pair apart, or "" if there is none.
func dropCopies(servers []*server) (example string, err error) {
	byAge := slices.SortedStableFunc(slices.Values(servers), func(a, b *server) int { return cmp.Compare(a.first.ToMs, b.first.ToMs) })
	for i, s := range byAge {
		for _, original := range byAge[:i] {
			isCopy, err := s.isCopyOf(original)
			if err != nil {
				return "", err
			}
			if isCopy {
				example = differences(s, original)
				s.dropUntil(original.lastMs)
			}
		}
	}
	return example, nil
}

func (s *server) dropUntil(endMs int64) {
	s.Steps = slices.DeleteFunc(s.Steps, func(step frommetrics.Step) bool { return step.FromMs < endMs })
	s.Seen = slices.DeleteFunc(s.Seen, func(span frommetrics.Span) bool { return span.ToMs <= endMs })
	if len(s.Seen) > 0 {
		s.Seen[0].FromMs = max(s.Seen[0].FromMs, endMs)
	}
}
