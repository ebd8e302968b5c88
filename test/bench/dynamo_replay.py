"""Replays a Mooncake trace with NVIDIA's ai-dynamo-runtime.

It does the work of `reprise simulate --out` under the settings of `poolSettings` in workloads.go, or with
`--engine sglang` under those of `sglangBatches` in large_workloads.go: it reads the trace, simulates it, and writes a
summary and a line for each request.
"""

import argparse
import json
from pathlib import Path

from dynamo._core import run_mocker_trace_replay

ENGINES = {
    "vllm": {"backend": "vllm", "block_size": 64, "num_gpu_blocks": 16384, "max_num_seqs": 256, "max_num_batched_tokens": 8192},
    "sglang": {
        "backend": "sglang",
        "block_size": 1,
        "num_gpu_blocks": 1048576,
        "max_num_seqs": 512,
        "sglang": {"host_loop": True},  # overlap scheduling, which is the default of SGLang and of Reprise
    },
}


def parse_args() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trace")
    parser.add_argument("instances", type=int)
    parser.add_argument("folder", type=Path)
    parser.add_argument("ranks", type=int, nargs="?", default=1, help="data-parallel ranks of an instance")
    parser.add_argument("rates", nargs="?", default="", help="acceptance rates of draft tokens, separated by commas")
    parser.add_argument("--router", default="round_robin")
    parser.add_argument("--speedup", type=float, default=1.0, help="factor by which the requests arrive faster")
    parser.add_argument("--engine", choices=ENGINES, default="vllm")
    parser.add_argument("--concurrency", type=int, help="requests in flight, in place of the trace's arrival times")
    return parser.parse_args()


def main(args: argparse.Namespace) -> None:
    args.folder.mkdir(exist_ok=True)
    rates = args.rates
    drafts = {"aic_nextn": len(rates.split(",")), "aic_nextn_accept_rates": rates, "aic_mtp_seed": 42} if rates else {}

    result = run_mocker_trace_replay(
        [args.trace],
        extra_engine_args={"engine": ENGINES[args.engine] | drafts, "num_gpu_blocks_is_explicit": True, "dp_size": args.ranks},
        num_workers=args.instances,
        router_mode=args.router,
        arrival_speedup_ratio=args.speedup,
        replay_concurrency=args.concurrency,
        trace_block_size=512,
        deterministic=True,  # otherwise the KV router gives other results in each run
        report_jsonl_path=args.folder / "per_request.jsonl",
    )
    (args.folder / "summary.json").write_text(json.dumps(result.summary))


if __name__ == "__main__":
    main(parse_args())
