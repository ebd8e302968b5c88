package explain

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// WriteText prints the explanation, wrapped at 100 columns.
func (s *Story) WriteText(w io.Writer) error {
	b := page{width: screen.Within(w, math.MaxInt32)}
	s.arrival(&b)
	s.choices(&b)
	s.outcome(&b)
	_, err := io.WriteString(w, b.String())
	return err
}

// arrival describes the request and its arrival.
func (s *Story) arrival(b *page) {
	d := &s.Decision
	say(b, "Request %s arrived at %s ms with %s%s.", human.Printable(d.RequestID), exact(d.TimeMs), human.Plural(d.InputLength, "prompt token"), s.inBlocks())
	if d.SessionID != "" && d.SessionID != d.RequestID {
		say(b, "It belongs to session %s.", human.Printable(d.SessionID))
	}
}

// inBlocks formats the prompt length in blocks.
func (s *Story) inBlocks() string {
	if s.blockSize() < 1 {
		return ""
	}
	return fmt.Sprintf(", %s of %d", human.Plural(s.fullBlocks(), "full block"), s.blockSize())
}

// fullBlocks returns the number of full blocks of the prompt.
func (s *Story) fullBlocks() int32 {
	return s.Decision.InputLength / max(s.blockSize(), 1)
}

// bucketChoice describes the global router's decision, if there is more than one bucket.
func (s *Story) bucketChoice(b *page) {
	d := &s.Decision
	if d.ChosenBucket == nil || d.ChosenBucketName == nil {
		b.WriteByte('\n')
		say(b, "No bucket: %s sends a request only to a bucket whose range contains its length (%s).", d.GlobalMode, d.GlobalReason)
		bucketTable(b, d)
		return
	}
	if len(d.Buckets) == 1 && d.BucketsTotal == 0 {
		return
	}
	r := why(bucketReasons, d.GlobalMode, d.GlobalReason)
	b.WriteByte('\n')
	say(b, "Bucket %s, by %s, because %s.", *d.ChosenBucketName, d.GlobalMode, r.words)
	won, others := split(d.Buckets, func(c *bucket) bool { return c.ID == *d.ChosenBucket })
	say(b, "%s", human.Capital(r.margin(won, others, func(c *bucket) string { return c.Name })))
	s.match(b)
	bucketTable(b, d)
	switch g := &s.settings.Cluster.GlobalRouter; d.GlobalMode {
	case "bucket_score":
		fmt.Fprintf(b, "  score = %s × penalty + %s × load + %s × miss\n", number(g.LengthPenaltyWeight), number(g.LoadWeight), number(g.CacheWeight))
	case "spill":
		fmt.Fprintf(b, "  too busy: a load above %s\n", number(g.SpillLoad))
	}
	if d.ViewAgeMs > 0 {
		fmt.Fprintf(b, "  The table shows the policy's view, which was %s ms old.\n", number(d.ViewAgeMs))
	}
}

// match adds a note if the chosen bucket does not match the prompt length.
func (s *Story) match(b *page) {
	d := &s.Decision
	switch {
	case d.LengthBucketMatch == nil:
		say(b, "No bucket's range contains the length.")
	case !*d.LengthBucketMatch:
		home := slices.IndexFunc(d.Buckets, func(c bucket) bool {
			return c.Min <= d.InputLength && (c.Max == nil || d.InputLength <= *c.Max)
		})
		if home >= 0 {
			say(b, "Its length would have sent it to %s.", d.Buckets[home].Name)
		}
	}
}

// instanceChoice describes the local router's decision.
func (s *Story) instanceChoice(b *page) {
	d := &s.Decision
	if d.ChosenInstance == nil || d.LocalReason == nil {
		return
	}
	r := why(instanceReasons, d.LocalMode, *d.LocalReason)
	b.WriteByte('\n')
	say(b, "%s %s, by %s, because %s.", human.Capital(strings.TrimSpace(d.Pool+" "+targetHeading(d))), target(d, *d.ChosenInstance), d.LocalMode, r.words)
	if d.Priority != nil {
		say(b, "The program gave it the priority %d; smaller ones are served first.", *d.Priority)
	}
	won, others := split(d.Instances, func(c *instance) bool { return c.ID == *d.ChosenInstance })
	others = slices.DeleteFunc(others, func(c instance) bool { return len(d.Considered) > 0 && !slices.Contains(d.Considered, c.ID) })
	say(b, "%s", human.Capital(r.margin(won, others, func(c *instance) string { return "instance " + target(d, c.ID) })))
	if len(d.Considered) > 0 && len(d.Considered) < max(len(d.Instances), d.InstancesTotal) {
		say(b, "The choice was among %s.", list(d.Considered))
	}
	if hasCosts(d) {
		costTable(b, d, s.router())
		return
	}
	if slices.ContainsFunc(d.Instances, func(c instance) bool { return c.Observed != nil }) {
		observedTable(b, d, s.router())
		return
	}
	instanceTable(b, d)
	switch d.LocalMode {
	case "cache_score", "cache_affinity":
		l := s.router()
		fmt.Fprintf(b, "  score = %s × load + %s × missing share of the prompt's blocks\n", number(l.ScoreAlpha), number(l.ScoreBeta))
	}
	if d.ProbeMs > 0 {
		probed := int32(0)
		for i := range d.Instances {
			if d.Instances[i].Probed != nil {
				probed++
			}
		}
		fmt.Fprintf(b, "  %s probed, which took %s ms.\n", was(probed, "instance"), number(d.ProbeMs))
	}
}

// prefixes describes the regret of the decision, according to the meta stores.
func (s *Story) prefixes(b *page) {
	d := &s.Decision
	if d.Regret == nil {
		return
	}
	b.WriteByte('\n')
	held := "nothing"
	if n := d.BestAvailable - *d.Regret; n > 0 {
		held = "the first " + human.Plural(n, "block")
	}
	switch {
	case hasCosts(d):
		say(b, "According to the KV events that the router had received, the instance held %s of the prompt. The best overlap was %d, so the regret is %s.",
			held, d.BestAvailable, human.Plural(*d.Regret, "block"))
	case d.BestAvailable == 0:
		say(b, "No instance held the beginning of the prompt, according to the meta stores.")
	case *d.Regret == 0:
		say(b, "The instance held %s of the prompt, according to the meta store; no other instance held more.", held)
	default:
		say(b, "The instance held %s of the prompt, according to the meta store; the best instance held %d. The regret of the decision is %s (%s).",
			held, d.BestAvailable, human.Plural(*d.Regret, "block"), human.Plural(*d.Regret*s.blockSize(), "token"))
	}
}

// outcome describes the request's cache hits, crashes and latencies.
func (s *Story) outcome(b *page) {
	b.WriteByte('\n')
	if s.Record == nil {
		say(b, "Its outcome is unknown: the run wrote no per_request.csv.")
		return
	}
	s.blocks(b, &s.Record.Tiers)
	loss(b, s.Record)
	s.times(b, s.Record)
}

// blocks describes the prompt's cache hits by tier.
func (s *Story) blocks(b *page, t *metrics.Tiers) {
	if t.Miss < 0 {
		return
	}
	var found []string
	came := "came "
	for _, source := range tier.Shown(s.settings.Cluster.Cache.Storage != nil) {
		found = append(found, fmt.Sprintf("%d %sfrom %s", *t.From(source), came, source.Place()))
		came = ""
	}
	say(b, "Of its %s %s, and %d had to be computed.", human.Plural(s.fullBlocks(), "full block"), strings.Join(found, ", "), t.Miss)
	if saved := t.Found(); saved > 0 {
		say(b, "That saved the prefill of %s.", human.Plural(saved*s.blockSize(), "token"))
	}
	if t.RemoteStale > 0 {
		say(b, "%s listed on other instances but evicted before the fetch.", was(t.RemoteStale, "block"))
	}
	if t.PrefetchMs > 0 {
		say(b, "Reading from the shared store into the CPU offload cache took %s ms, which count as routing.", number(t.PrefetchMs))
	}
	if ms := t.LoadWaitMs - t.ReloadWaitMs - t.PrefetchMs; ms > 0 {
		say(b, "Loading took %s ms, part of its wait.", number(ms))
	}
	if t.ReloadWaitMs > 0 {
		say(b, "Because it lost its blocks, it spent %s ms on loads outside that wait.", number(t.ReloadWaitMs))
	}
	b.WriteByte('\n')
}

// times describes the request's latencies and final status.
func (s *Story) times(b *page, r *rundir.Record) {
	switch {
	case r.Handoff != nil:
		handoff(b, r)
	case math.IsNaN(r.TTFTMs):
	case math.IsNaN(r.QueueMs): // the server does not report queue time
		say(b, "First token after %s ms, %s of them routing.", number(r.TTFTMs), number(r.SubmitMs-r.ArrivalMs))
	default:
		say(b, "First token after %s ms: %s routing, %s waiting, %s prefill.",
			number(r.TTFTMs), number(r.SubmitMs-r.ArrivalMs), number(r.QueueMs), number(r.PrefillMs))
	}
	end := "It ended as " + r.Status.String()
	if r.Reason != "" {
		end += " (" + r.Reason + ")"
	}
	end += fmt.Sprintf(" %s ms after arrival, with %s", number(r.EndMs-r.ArrivalMs), human.Plural(r.OutputTokens, "token"))
	if r.Status == metrics.Completed && !math.IsNaN(r.TPOTMs) {
		end += fmt.Sprintf(", one every %s ms", number(r.TPOTMs))
	}
	if r.Preemptions > 0 {
		end += ", and " + human.Plural(r.Preemptions, "preemption")
	}
	say(b, "%s.", end)
	if r.Status == metrics.Completed {
		parts(b, r)
	}
}

// parts divides the latencies of a request. That of a hand-off has its TTFT divided already.
func parts(b *page, r *rundir.Record) {
	first, later := misses.OfRequest(r)
	if r.Handoff != nil {
		first = nil
	}
	if lines := slices.Concat(first, later); lines != nil {
		fmt.Fprintf(b, "\n%s\n", strings.Join(lines, "\n"))
	}
}

// split separates the winner from the other candidates.
func split[C any](all []C, won func(*C) bool) (*C, []C) {
	at := slices.IndexFunc(all, func(c C) bool { return won(&c) })
	if at < 0 {
		return nil, nil
	}
	return &all[at], slices.Delete(slices.Clone(all), at, at+1)
}

// widest is the width of paragraphs, unless the screen is narrower.
const widest = 100

// page collects the text of an explanation.
type page struct {
	strings.Builder
	width int // screen width in columns
}

// say writes a word-wrapped paragraph, or nothing if the text is empty.
func say(b *page, format string, args ...any) {
	for _, line := range human.Wrap(fmt.Sprintf(format, args...), min(b.width, widest)) {
		fmt.Fprintln(b, line)
	}
}

// table writes a table, indented.
func (b *page) table(t *screen.Table) {
	for _, line := range t.Lines(max(b.width-2, 1)) {
		fmt.Fprintln(b, strings.TrimRight("  "+line, " "))
	}
}

// number formats v with about four significant digits.
func number(v float64) string {
	if math.Abs(v) >= 1000 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}

// exact formats a time in ms, to the nanosecond.
func exact(ms float64) string { return strconv.FormatFloat(math.Round(ms*1e6)/1e6, 'f', -1, 64) }

// was formats a count followed by "was" or "were".
func was(n int32, thing string) string {
	if n == 1 {
		return "1 " + thing + " was"
	}
	return human.Plural(n, thing) + " were"
}

// list formats instance ids.
func list(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	if len(words) == 1 {
		return "instance " + words[0]
	}
	return "instances " + strings.Join(words, ", ")
}
