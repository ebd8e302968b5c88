// Package summarykey names the metrics of summary.json by their paths, in the syntax of gjson.
//
// Stored summaries are read by path, because an older version or a log lacks some metrics, and a missing metric
// must not read as 0. With a constant, a misspelt name does not compile. A test finds each path in a summary.
package summarykey

// The requests and what became of them.
const (
	AccountingCompleted   = "accounting.completed"
	AccountingFailed      = "accounting.failed"
	AccountingOffered     = "accounting.offered"
	AccountingReasons     = "accounting.reasons"
	AccountingRejected    = "accounting.rejected"
	AccountingUnfinished  = "accounting.unfinished"
	FaultsFailedRequests  = "faults.failed_requests"
	FaultsMissed          = "faults.missed"
	FaultsResumedRequests = "faults.resumed_requests"
	MeasuredCalls         = "measured.calls"
	MeasuredClipped       = "measured.clipped"
	MeasuredLost          = "measured.lost"
	MeasuredUnproven      = "measured.unproven"
	TPOTCeilings          = "tpot_ceilings"
	CallsWithCeiling      = "tpot_ceilings.calls"
	NumRequests           = "num_requests"
	Preemptions           = "preemptions"
)

// Tasks and the load.
const (
	Load                 = "load"
	LoadAssumed          = "load.assumed"
	LoadEqualLengths     = "load.assumed.equal_lengths"
	LoadScenario         = "load.scenario"
	LoadWarmUpS          = "load.warm_up_s"
	LoadWarmUpPerClient  = "load.warm_up_per_client"
	LoadPartWarmUpS      = "load.part.warm_up_s"
	LoadTaskS            = "load.task_s"
	Saturated            = "saturated.state"
	Tasks                = "tasks"
	TasksMeanInModelMs   = "tasks.mean_in_model_ms"
	TasksMeanInToolsMs   = "tasks.mean_in_tools_ms"
	TasksMeanMakespanMs  = "tasks.mean_makespan_ms"
	TasksMeanWaitingMs   = "tasks.mean_waiting_ms"
	TasksMeasured        = "tasks.measured_tasks"
	TasksProfile         = "tasks.profile"
	TasksProfileCutOffMs = "tasks.profile.cut_off_ms"
	TasksProfileUsers    = "tasks.profile.users"
	TasksReleased        = "tasks.released"
	TasksPerHour         = "tasks.tasks_per_hour"

	TasksProfileCancelledCalls = "tasks.profile.cancelled_calls"
)

// Latencies and SLO attainment.
const (
	Attainment               = "attainment"
	BudgetUsed               = "budget_used"
	Objectives               = "objectives"
	GoodputCompletedRequests = "goodput_completed_requests"
	Goodput                  = "goodput_request_throughput_rps"
	LoggedAttainmentClass    = "logged.attainment.class"
	LoggedAttainmentMeasured = "logged.attainment.measured"
	MaxE2EMs                 = "max_e2e_latency_ms"
	MaxITLMs                 = "max_itl_ms"
	MaxTPOTMs                = "max_tpot_ms"
	MaxTTFTMs                = "max_ttft_ms"
	MeanE2EMs                = "mean_e2e_latency_ms"
	MeanITLMs                = "mean_itl_ms"
	MeanTPOTMs               = "mean_tpot_ms"
	MeanTTFTMs               = "mean_ttft_ms"
	P90E2EMs                 = "p90_e2e_latency_ms"
	P90TPOTMs                = "p90_tpot_ms"
	P90TTFTMs                = "p90_ttft_ms"
)

// Tokens and throughput.
const (
	AcceptanceLength  = "acceptance_length"
	DurationMs        = "duration_ms"
	CacheHitRatio     = "first_admission_prefix_cache_reused_ratio"
	InputThroughput   = "input_throughput_tok_s"
	OutputThroughput  = "output_throughput_tok_s"
	RequestThroughput = "request_throughput_rps"
	TotalInputTokens  = "total_input_tokens"
	TotalOutputTokens = "total_output_tokens"
	TotalThroughput   = "total_throughput_tok_s"
)

// The figures of the benchmark AgentX.
const (
	AgentXTotal            = "agentx_total_tok_s"
	AgentXTotalPerGPU      = "agentx_total_tok_s_per_gpu"
	AgentXOutputPerGPU     = "agentx_output_tok_s_per_gpu"
	AgentXE2EInteractivity = "agentx_p90_e2e_interactivity_tok_s"
	AgentXInteractivity    = "agentx_p90_interactivity_tok_s"
)

// GPU time and cost.
const (
	GPUHours                       = "gpu_hours"
	Scaling                        = "scaling"
	ScalingGPUHours                = "scaling.gpu_hours"
	ScalingMaxInstances            = "scaling.max_instances"
	ScalingMinInstances            = "scaling.min_instances"
	GPUHoursPerMillionOutputTokens = "scaling.per_million_output_tokens.gpu_hours"
	USDPerMillionOutputTokens      = "scaling.per_million_output_tokens.usd"
	USDPerMillionTokens            = "scaling.per_million_tokens.usd"
	ScalingPools                   = "scaling.pools"
	ScalingStarted                 = "scaling.started"
	ScalingStopped                 = "scaling.stopped"
	ScalingUSD                     = "scaling.usd"
	USD                            = "usd"
)

// Descriptions and lists.
const (
	Days         = "days"
	Deployments  = "deployments"
	Expected     = "expected"
	Faults       = "faults"
	Findings     = "findings"
	Warming      = "warming"
	Overload     = "overload"
	NumFindings  = "findings.#"
	NotRead      = "not_read"
	NumBuckets   = "per_bucket.#"
	BucketNames  = "per_bucket.#.name"
	PerClass     = "per_class"
	NumInstances = "per_instance.#"
	System       = "system"
	Trace        = "trace"
)
