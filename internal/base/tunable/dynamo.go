package tunable

// dynamoEngineArguments maps engine arguments of NVIDIA Dynamo's replay (MockEngineArgs) to Reprise's keys, where the
// name or the section differs.
var dynamoEngineArguments = map[string]string{
	"engine_type":           Engine,
	"speedup_ratio":         "latency.speedup",
	"startup_time":          "cluster.scaling.startup_ms",
	"worker_type":           "cluster.prefill or cluster.decode",
	"kv_transfer_bandwidth": "cluster.transfer.gbps",
	"num_g2_blocks":         "cluster.cache.l1_blocks",
	"aic_system":            GPU,
	"aic_model_path":        Model,
	"aic_backend":           Engine,
	"aic_tp_size":           TensorParallel,
}

// ForDynamoArgument returns the key to use in place of an engine argument of Dynamo's replay, or "".
func ForDynamoArgument(name string) string { return dynamoEngineArguments[name] }
