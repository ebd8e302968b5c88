package cli

// The rows of the tests in dropped_test.go. A command writes only into the folder o.

const (
	smallSystem = " --gpu h100-sxm --model llama-3.1-8b "
	smallFleet  = smallSystem + "--instances 2 --router random --slo ttft<=150ms "
	smallSearch = "--vary tp=1 --max-gpus 2 --json"
	answerFlags = "--attain, --window, --also, --model-error, --margin, --borders, --fail-on, --max-trials, --thorough, --frontier"
	idFlags     = "--block-size, --ids, --ids-cover, --prompts, --format"
)

var smallFiles = map[string]string{
	"seqs.yaml":   "engine: {max_num_seqs: 1}",
	"plain.jinja": "{% for m in messages %}{{ m.content }}{% endfor %}",
	"space.yaml":  "engine.max_num_seqs: [1, 2]",
	"pods.yaml": `{kind: Deployment, metadata: {name: chat}, spec: {replicas: 2, template: {spec: {containers: [
  {image: "vllm/vllm-openai:v0.35.0", args: [meta-llama/Llama-3.1-8B-Instruct, --max-num-seqs=1]}]}}}}`,
	"bench.json": `{"backend": "vllm", "num_prompts": 16, "request_rate": "inf", "max_concurrency": 4, "completed": 16, "total_input_tokens": 32000,
  "total_output_tokens": 320, "median_ttft_ms": 160, "mean_ttft_ms": 170, "median_tpot_ms": 11, "mean_tpot_ms": 11}`,
}

// setupCommands write the runs and the fitted model that the bases read.
var setupCommands = []string{
	"simulate long.csv" + smallFleet + "--set output.passes=true --set latency.speedup=0.8 --out a",
	"simulate long.csv" + smallFleet + "--set output.passes=true --set latency.speedup=0.7 --out b",
	"fit --pass-log a/passes.jsonl --out fit.json",
}

var baseCommands = []baseCommand{
	{"simulate", "simulate t.csv" + smallFleet + "--json", ""},
	{"simulate blocks", "simulate examples/sessions.jsonl --block-size 16" + smallFleet + "--json", idFlags},
	{"simulate means", "simulate --input 900 --output 4 --rate 9 --limit 30" + smallFleet + "--json", "--input, --output, --cached"},
	{"simulate images", "simulate --input 90 --output 4 --rate 9 --limit 30 --images 2 --image-size 300 --gpu h100-sxm --model qwen3-vl-8b --json", "--images, --image-size"},
	{"sweep", "sweep t.csv" + smallFleet + "--vary engine.block_size=16,64 --json", ""},
	{"recommend", "recommend t.csv" + smallSystem + "--slo ttft<=60ms --attain 85% --vary tp=1 --max-gpus 1 --margin 0 --json", ""},
	{"recommend answer", "recommend t.csv" + smallSystem + "--slo ttft<=250ms --attain 85% " + smallSearch, answerFlags},
	{"recommend frontier", "recommend t.csv" + smallSystem + "--frontier --set engine.max_num_seqs=4 " + smallSearch,
		"--instances, --rate, --attain, cluster.faults, cluster.scaling.*, metrics.*, output.*"},
	{"fleet", "fleet t.csv" + smallSystem + "--slo ttft<=150ms --set cluster.num_instances=2 --router random --instances 1..2 --window 3s --json", ""},
	{"fit log", "fit --requests timed.csv" + smallSystem + "--instances 2 --router random --json", ""},
	{"fit summary", "fit --requests bench.json" + smallSystem + "--json", "--rate, --concurrency, --shared-prefix, arrival.*"},
	{"fit passes", "fit --pass-log a/passes.jsonl --json", "--*"},
	{"explain", "explain a --json", ""},
	{"explain request", "explain a request_8 --json", "--*"},
	{"compare", "compare a b --json", ""},
	{"compare log", "compare timed.csv b --json", ""},
	{"report", "report a", ""},
	{"report log", "report timed.csv", ""},
	{"report two", "report a b", "--*"},
	{"trace info", "trace info t.csv --set latency.gpu=h100-sxm --set latency.model_name=llama-3.1-8b --json", ""},
	{"trace validate", "trace validate t.csv --json", ""},
	{"trace convert", "trace convert t.csv", ""},
	{"trace slice", "trace slice t.csv --tasks 30", ""},
	{"trace scale", "trace scale 2.5 t.csv", ""},
	{"trace resample", "trace resample t.csv --block 1s", ""},
	{"trace mix", "trace mix t.csv u.csv", ""},
	{"trace redact", "trace redact t.csv --salt a", ""},
	{"trace diff", "trace diff t.csv t.csv", ""},
	{"trace generate", "trace generate --tasks 20 --turns 2", ""},
	{"trace retokenize", "trace retokenize examples/conversations.jsonl --tokenizer examples/tokenizer", ""},
	{"trace experts", "trace experts examples/moe/text.jsonl", ""},
	{"trace experts two", "trace experts examples/moe/text.jsonl --against examples/moe/text.jsonl", "--against, --experts, --ranks, --profile, --json"},
	{"latency show", "latency show --gpu h100-sxm --model qwen3-30b-a3b --tp 2 --decodes 32@2048 --json", ""},
	{"catalog add", "catalog add examples/config.json --name mine", ""},
	{"catalog gpus", "catalog gpus", ""},
	{"version", "version", ""},
}

// flagValues holds a value for each flag, or for the flag of one base. A switch has none.
var flagValues = map[string]string{
	"--json": "", "--verbose": "", "--md": "", "--csv": "",
	"--out": "o/out", "--html": "o/page.html", "--svg": "o/plots", "--parquet": "o/tables",
	"--timeline": "o/timeline.json.gz", "--cache-curve": "o/curve.csv", "--deployment-out": "o/new.yaml", "--timeline-window": "2s..4s",

	"--gpu": "h200-sxm", "--model": "qwen3-8b", "--tp": "2", "--dp": "2", "--ep": "2",
	"--engine": "sglang", "--weights": "fp8", "--kv-cache-dtype": "fp8",
	"--instances": "3", "--router": "session_affinity", "--price": "3", "--usd-per-gpu-hour": "3", "--seed": "7", "--fitted": "fit.json",
	"--server-command": "vllm serve meta-llama/Llama-3.1-8B-Instruct --max-num-seqs 1", "--deployment": "pods.yaml", "--workload": "chat",
	"--max-model-len": "3000", "--prefill-instances": "1", "--decode-instances": "2", "--prefill-tp": "2", "--decode-tp": "2",
	"--config": "seqs.yaml", "--set": "latency.speedup=0.7", "--like-server": "", "--on-unroutable": "reject", "--policy-timeout": "9s",

	"--trace": "u.csv", "--arrival": "constant", "--concurrency": "4", "--cv": "3",
	"--limit": "20", "--rate": "3", "--scale": "1.5", "--speedup": "1.5",
	"--users": "3", "--input": "1900", "--output": "9", "--cached": "60%", "--images": "3", "--image-size": "640x480",
	"--adapters": "3",
	"--tools":    "none", "--think": "none", "--scenario": "agentx", "--snapshot-seed": "1", "--duration": "4s", "--grace": "1s", "--drain": "1s", "--ramp": "2s",
	"--from": "2s", "--idle-cap": "1s", "--global-idle-cap": "1s", "--max-time": "4s", "--window-after": "2s", "--measure": "3s",

	"--block-size": "256", "--class-column": "tenant", "--column": "output=other", "--format": "mooncake", "--ids": "session", "--ids-cover": "full",
	"--only-model": "small", "--output-tokens": "7", "--prompts": "added", "--rows": "plain", "--sessions": "", "--shared-prefix": "1024",
	"--sharing": "none", "--match": "job=chat", "--period": "1h", "--time-unit": "ms", "--tokenizer": "examples/tokenizer",

	"--slo": "ttft<=90ms", "--attain": "50%", "--window": "2s", "--fail-on": "p99_ttft>1ms", "--vary": "engine.max_num_seqs=1,2", "--space": "space.yaml",
	"--also": "fp8", "--borders": "3000", "--frontier": "", "--max-gpus": "1",
	"--max-trials": "0", "--model-error": "90%", "--margin": "60%", "--shard": "0/2",
	"--bucket": "long", "--pool": "decode", "--pass-log": "b/passes.jsonl", "--requests": "",

	"--all": "", "--by": "prompt-length=3000", "--fail-on-regression": "p90_ttft=1%", "--failures": "ignore", "--primary": "p99_tpot", "--show": "20%",
	"--strict": "", "--variation": "", "--gpus": "8", "--plot": "tpot",

	"--cache-blocks": "10,500", "--order": "time", "--redact": "", "--to": "aiperf",
	"--calls": "20", "--from-ms": "6000", "--to-ms": "6000", "--offset": "5",
	"--session": "s3", "--task": "request_8", "--tasks": "10", "--block": "2s", "--origin": "recorded", "--salt": "b", "--servegen": "t.csv",
	"--spec": "examples/chat.yaml", "--think-ms": "5000", "--turns": "3",

	"--context": "40", "--date": "2020-01-02", "--on-refused": "reject", "--template": "plain.jinja", "--experts": "256", "--ranks": "4", "--profile": "o/profile.json",
	"--all2all-backend": "deepep_low_latency", "--calibration": "off", "--dcp": "2", "--decodes": "8@100", "--draft-method": "ngram", "--drafts": "2",
	"--acceptance-length":      "2.5@2",
	"--gpu-memory-utilization": "0.5", "--max-num-batched-tokens": "1024", "--max-num-seqs": "1", "--no-padding": "", "--pp": "2", "--prefill": "512@0",
	"--rank": "prefill=512@0", "--routing": "uniform", "--family": "mixtral", "--name": "other", "catalog add --to": "o/own.csv", "latency show --tp": "4",

	"--thorough": "", "--experts-from": "examples/moe/text.jsonl", "--against": "examples/moe/random.jsonl", "--two-batch-overlap": "",
	"recommend --users": "1", "recommend --max-gpus": "2", "simulate blocks --format": "csv", "fit summary --concurrency": "8",
	"fleet --instances": "2..3", "report --format": "md", "report log --format": "md", "report two --format": "md", "trace scale --by": "rate",
	"trace mix --ids": "file", "trace generate --set": "tasks=9", "trace info --set": "cluster.num_instances=9",
}

// keyValues holds a key of every section. Keys that work only together are joined by " & ".
var keyValues = []string{
	"trace.shared_prefix=1024", "arrival.speedup=1.5", "arrival.rate=3", "engine.max_num_seqs=1", "latency.speedup=0.7", "sla.tpot_ms=6",
	"limits.requests=20", "seed=7", "output.passes=true", "metrics.warm_up.seconds=2", "policy.alpha=1",
	"cluster.num_instances=3", "cluster.usd_per_gpu_hour=5", "cluster.on_unroutable=reject", "cluster.router.mode=session_affinity",
	"cluster.global_router.mode=least_loaded", "cluster.meta_store.ttl_seconds=0.1", "cluster.transfer.gbps=1", "cluster.cache.l1_gib=64",
	"cluster.buckets=[{name: a, input_length_min: 0, input_length_max: 2999, num_instances: 1}, {name: b, input_length_min: 3000, num_instances: 1}] & cluster.num_instances=null",
	"cluster.prefill.num_instances=1 & cluster.decode.num_instances=1 & cluster.num_instances=null",
	"cluster.faults=[{at_ms: 0, instance: 0, kind: slow, factor: 3}]",
	"cluster.scaling.policy=utilization & cluster.scaling.max=3 & cluster.scaling.interval_ms=500 & cluster.scaling.cooldown_ms=0",
}

// untriedChanges lists what the test does not change.
var untriedChanges = []changeException{
	{"record, record *, replay, replay *, serve, ui", "*", "It needs a server or a client."},
	{"sweep", "--target, --resume", "It makes the sweep a replay, which needs a server."},
	{"explain*", "--html, --fail-on", "They are for the metrics of servers, and have tests of their own."},
	{"fit*", "--target, --while-busy", "It measures a server, and has a script of its own."},
	{"recommend", answerFlags, "That base finds no fleet, which is quick. The next one changes these."},
	{"latency validate", "*", "It simulates hundreds of measured runs. The script latency-validate tests it."},
	{"catalog engines, catalog formats, catalog latency, catalog models, catalog routers, catalog scaling", "*", "One loop defines the flags of these lists and of catalog gpus."},
	{"completion, completion *", "*", "It is cobra's own."},
	{"*", "--help, --quiet, --progress, --jobs, --overwrite", "It must not change a result."},
	{"*", "--policy", "It starts a program, and has scripts of its own."},
}

// unlikeKeys lists the flags that rightly do more than their keys.
var unlikeKeys = []changeException{
	{"fit passes", "--*", "A fit of forward passes reads no configuration, so it takes no --set."},
	{"*", "--column", "Its value names a key below trace.column."},
	{"*", "--duration, --from, --grace, --drain, --ramp, --idle-cap, --global-idle-cap, --max-time, --window-after, --measure", "Its value has a unit."},
	{"*", "--trace", "It adds a file to those of the command line."},
}

// silentChanges lists the changes that rightly show nothing.
var silentChanges = []changeException{
	{"sweep, fit log", "--class-column", "No target names a class."},
	{"sweep, recommend, fleet, fit log", "cluster.cache.l1_gib", "The base is too small to evict a block."},
	{"fleet", "--gpu-memory-utilization", "The base does not fill the KV cache, and its answer does not give the size."},
	{"sweep, recommend, explain*", "--verbose", "The base prints JSON, which has every trial and figure."},
	{"fit log", "--requests", "The file itself shows that it is a log of requests."},
	{"recommend", "--seed, seed", "One instance leaves a router no choice."},
	{"explain request", "--trace", "The base prints JSON, which lacks the sentence on cache misses."},
	{"compare*, report*", "--failures, --strict", "No request is lost, and the runs did the same work."},
	{"report*", "--gpus", "Its help says that it is for the page and the plots of live runs."},
	{"report log", "--price, --usd-per-gpu-hour", "A log has no GPU-hours, so only the page has a cost."},
	{"report two", "--show", "Two simulations have no noise that more runs would settle."},
	{"trace *", "--strict, --on-refused", "The base loses no field and no call."},
	{"trace info", "latency.speedup", "The section decides the sizes of the caches, although this key does not."},
	{"trace convert, trace mix, trace redact", "--redact, --ids", "The base has no text and no common blocks, or implies the flag."},
	{"trace diff", "--shared-prefix, --time-unit", "It changes both sides alike."},
	{"trace retokenize, trace experts", "--rows", "Each row of the base is a request as it is written."},
	{"trace retokenize", "--date, --tokenizer", "The sample's template prints no date, and there is no second tokenizer."},
	{"latency show", "--all2all-backend, --no-padding, --two-batch-overlap", "The base has one rank."},
	{"recommend answer", "--max-trials, --thorough", "So small a question is always answered in full."},
}
