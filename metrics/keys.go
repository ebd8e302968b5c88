package metrics

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// MarshalJSON writes the keys of summary.json, always in the same order.
func (s *Summary) MarshalJSON() ([]byte, error) { return writeFields(s.fields()) }

// UnmarshalJSON is the inverse of MarshalJSON.
func (s *Summary) UnmarshalJSON(b []byte) error {
	head := struct {
		Schema   string
		Version  int
		SLA      *SLA
		Elapsed  json.RawMessage `json:"elapsed_ms"`
		Measured json.RawMessage
		Buckets  []struct {
			WorstPeriod json.RawMessage `json:"worst_period"`
		} `json:"per_bucket"`
	}{}
	if err := json.Unmarshal(b, &head); err != nil {
		return err
	}
	if head.Schema != SummarySchema || head.Version != SummaryVersion {
		return usererr.New("a summary must have the schema %q version %d, but this has %q version %d",
			SummarySchema, SummaryVersion, head.Schema, head.Version).
			Remedy("Name the summary.json of a run, and use the release of Reprise that wrote it, or a later one.")
	}
	*s = (Summary{})
	if head.SLA != nil {
		s.Goodput = new(Goodput)
	}
	if head.Elapsed != nil {
		nan := math.NaN()
		s.Elapsed = &Elapsed{TPOT: Percentiles{nan, nan, nan, nan, nan}} // older versions lack it
	}
	err := readFields(b, s.fields())
	if head.Measured == nil { // older versions measured the whole run
		good := int64(-1)
		if s.Goodput != nil {
			good = s.Goodput.Completed
		}
		s.Measured = s.Accounting.WholeRun(good, s.DurationMs, s.Tasks != nil && s.Tasks.Profile != nil)
	}
	if err == nil && len(head.Buckets) > 0 && head.Buckets[0].WorstPeriod == nil {
		s.interpretOlderStrain()
	}
	return err
}

// fields lists the JSON keys of a summary in order, with pointers to their values. Keys without a
// struct field are derived.
func (s *Summary) fields() []field {
	return slices.Concat(s.headFields(), s.totalFields(), s.costFields(), s.goodputFields(), s.reuseFields(),
		s.Latencies.fields(), s.Elapsed.fields(), s.detailFields())
}

func (s *Summary) headFields() []field {
	return []field{
		{"schema", new(SummarySchema)},
		{"version", new(SummaryVersion)},
		{"system", ifSet{&s.System}},
		{"deployments", ifSet{&s.Deployments}},
		{"latency_model", &s.LatencyModel},
		{"trace", ifSet{&s.Trace}},
		{"not_read", ifSet{&s.NotRead}},
		{"findings", added{&s.Findings}},
		{"load", ifSet{&s.Load}},
		{"accounting", &s.Accounting},
		{"measured", added{&s.Measured}},
	}
}

func (s *Summary) totalFields() []field {
	return []field{
		{"num_requests", new(s.Accounting.Offered)},
		{"completed_requests", new(s.Accounting.Completed)},
		{"rejected_no_bucket", new(s.Accounting.Reasons[Rejected.String()][NoBucket])},
		{"total_input_tokens", &s.InputTokens},
		{"total_output_tokens", &s.OutputTokens},
		{"processed_tokens", new(s.InputTokens + s.OutputTokens)},
		{"duration_ms", &s.DurationMs},
		{"request_throughput_rps", &s.RequestRate},
		{"input_throughput_tok_s", &s.InputRate},
		{"output_throughput_tok_s", &s.OutputRate},
		{"total_throughput_tok_s", &s.TotalRate},
		{"prefill_worker_seconds", &s.PrefillFleet.WorkerSeconds},
		{"decode_worker_seconds", &s.DecodeFleet.WorkerSeconds},
		{"prefill_gpus_per_worker", &s.PrefillFleet.GPUs},
		{"decode_gpus_per_worker", &s.DecodeFleet.GPUs},
		{"gpu_hours", new(s.GPUHours())},
	}
}

func (s *Summary) costFields() []field {
	c := s.Scaling
	if c == nil || c.USD == nil {
		return nil
	}
	var perMillion *float64
	if c.PerMillionOutputTokens != nil {
		perMillion = c.PerMillionOutputTokens.USD
	}
	return []field{{"usd", added{new(*c.USD)}}, {"usd_per_million_output_tokens", ifSet{&perMillion}}}
}

func (s *Summary) goodputFields() []field {
	g := s.Goodput
	if g == nil {
		return nil
	}
	return []field{
		{"sla", &g.SLA},
		{"attainment", added{new(s.Attainment())}},
		{"goodput_completed_requests", &g.Completed},
		{"goodput_request_throughput_rps", &g.RequestRate},
		{"goodput_output_throughput_tok_s", &g.OutputRate},
	}
}

func (s *Summary) reuseFields() []field {
	return []field{
		{"prefix_cache_reused_ratio", &s.ReuseRatio},
		{"first_admission_prefix_cache_reused_ratio", &s.FirstReuse},
		{"recorded_prefix_cache_reused_ratio", ifSet{&s.RecordedReuse}},
		{"replayed_prefix_cache_reused_ratio", ifSet{&s.ReplayedReuse}},
	}
}

func (s *Summary) detailFields() []field {
	return []field{
		{"preemptions", &s.Preemptions},
		{"saturated", &s.Saturation},
		{"saturation_rule", new(SaturationRule)},
		{"standing_queue", ifSet{&s.Queue}},
		{"engine", ifSet{&s.Engine}},
		{"acceptance_length", ifSet{&s.AcceptanceLength}},
		{"speculation", ifSet{&s.Speculation}},
		{"rank_wait", ifSet{&s.RankWait}},
		{"mean_ttft_parts", ifSet{&s.MeanTTFTParts}},
		{"tasks", ifSet{&s.Tasks}},
		{"scaling", ifSet{&s.Scaling}},
		{"faults", ifSet{&s.Faults}},
		{"worst_quarter", ifSet{&s.WorstQuarter}},
		{"expected", ifSet{&s.Expected}},
		{"meets", ifSet{&s.Meets}},
		{"logged", ifSet{&s.Logged}},
		{"per_class", ifSet{&s.PerClass}},
		{"per_pool", ifSet{&s.PerPool}},
		{"per_bucket", &s.PerBucket},
		{"per_instance", &s.PerInstance},
	}
}

// fields returns the keys of the distributions.
func (l *Latencies) fields() []field {
	var fields []field
	for _, d := range l.named() {
		fields = append(fields, d.fields(d.key, d.unit)...)
	}
	return fields
}

// namedDistribution is a distribution and the name that its keys contain.
type namedDistribution struct {
	key, unit string
	*Distribution
}

// named lists the distributions.
func (l *Latencies) named() []namedDistribution {
	return []namedDistribution{
		{"ttft", "_ms", &l.TTFT},
		{"ttst", "_ms", &l.TTST},
		{"tpot", "_ms", &l.TPOT},
		{"itl", "_ms", &l.ITL},
		{"e2e_latency", "_ms", &l.E2E},
		{"output_token_throughput_per_user", "", &l.Rate},
	}
}

// fields returns the keys of one distribution.
func (d *Distribution) fields(name, unit string) []field {
	samples := "num_" + name + "_samples"
	name += unit
	return []field{
		{samples, &d.N},
		{"mean_" + name, &d.Mean},
		{"min_" + name, &d.Min},
		{"max_" + name, &d.Max},
		{"median_" + name, &d.Median},
		{"p75_" + name, &d.P75},
		{"p90_" + name, &d.P90},
		{"p95_" + name, &d.P95},
		{"p99_" + name, &d.P99},
		{"std_" + name, &d.Std},
	}
}

// MarshalJSON implements [json.Marshaler].
func (s *Saturation) MarshalJSON() ([]byte, error) { return writeFields(s.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *Saturation) UnmarshalJSON(b []byte) error { return readFields(b, s.fields()) }

func (s *Saturation) fields() []field {
	return []field{{"state", &s.State}, {"reason", &s.Reason}, {"queue_growth_share", &s.Growth}}
}

// MarshalJSON implements [json.Marshaler].
func (s *BucketSummary) MarshalJSON() ([]byte, error) { return writeFields(s.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *BucketSummary) UnmarshalJSON(b []byte) error {
	err := readFields(b, s.fields())
	if err == nil && s.Storage != nil { // only then are its blocks among the keys
		err = readFields(b, s.fields())
	}
	return err
}

func (s *BucketSummary) fields() []field {
	fields := []field{
		{"bucket", &s.Bucket},
		{"name", &s.Name},
		{"instances", &s.Instances},
		{"requests", &s.Requests},
		{"completed", &s.Completed},
		{"rejected", &s.Rejected},
		{"input_tokens", &s.InputTokens},
		{"output_tokens", &s.OutputTokens},
	}
	fields = append(fields, s.Latencies.fields()...)
	for _, source := range tier.Shown(s.Storage != nil) {
		fields = append(fields, field{source.Key(), s.from(source)})
	}
	return append(fields,
		field{"miss_blocks", &s.MissBlocks},
		field{"remote_stale_blocks", &s.RemoteStaleBlocks},
		field{"load_wait_ms", &s.LoadWaitMs},
		field{"storage", ifSet{&s.Storage}},
		field{"length_match_rate", &s.LengthMatchRate},
		field{"preemptions", &s.Preemptions},
		field{"passes", &s.Passes},
		field{"busy_ms", &s.BusyMs},
		field{"utilisation", &s.Utilisation},
		field{"saturated", &s.Saturation},
		field{"worst_period", added{&s.WorstPeriod}},
		field{"lopsided", ifSet{&s.lopsided}})
}

// MarshalJSON implements [json.Marshaler].
func (s *InstanceSummary) MarshalJSON() ([]byte, error) { return writeFields(s.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *InstanceSummary) UnmarshalJSON(b []byte) error { return readFields(b, s.fields()) }

func (s *InstanceSummary) fields() []field {
	return []field{
		{"bucket", &s.Bucket},
		{"pool", ifSet{&s.Pool}},
		{"instance", &s.Instance},
		{"requests", &s.Requests},
		{"completed", &s.Completed},
		{"input_tokens", &s.InputTokens},
		{"output_tokens", &s.OutputTokens},
		{"preemptions", &s.Preemptions},
		{"mean_ttft_ms", &s.MeanTTFTMs},
		{"passes", &s.Passes},
		{"busy_ms", &s.BusyMs},
		{"busy_share", &s.BusyShare},
	}
}
