"""Runs random workloads on the real SGLang scheduler and writes its decisions as cases.

    python sglang_scheduler.py FOLDER COUNT [SEED]

COUNT cases have full attention. From SGLang 1.0 on, the first 20 numbers, or a twentieth of them if
that is more, also give a case with sliding windows or recurrent states. A few more have host memory
and a store. Every third case with full attention has LoRA adapters.
The scheduler, its radix cache and its event loops come from the installed package. The forward call
and the sockets are replaced: every request gets the tokens of its case. Time is the number of the pass.
"""

import gc
import json
import logging
import os
import random
import sys
import tempfile
from array import array
from importlib import import_module
from importlib.metadata import version
from pathlib import Path
from typing import Any

os.environ.update(SGLANG_HOST_IP="127.0.0.1", HF_HUB_OFFLINE="1", TORCHDYNAMO_DISABLE="1", OMP_NUM_THREADS="1")
os.environ["SGLANG_EXTERNAL_MODEL_PACKAGE"] = "no_models"  # or SGLang imports hundreds of them

import sglang_tiers
import torch
import without_gpu  # noqa: F401
from cases import Case, Vocabulary, draw_adapters, in_child, wrap, write_cases, write_model
from sglang.srt.layers.logits_processor import LogitsProcessorOutput
from sglang.srt.managers import scheduler as sgl
from sglang.srt.managers.io_struct import AbortReq, TokenizedGenerateReqInput
from sglang.srt.models.llama import LlamaForCausalLM
from sglang.srt.models.registry import ModelRegistry
from sglang.srt.sampling.sampling_params import SamplingParams
from sglang.srt.server_args import PortArgs, ServerArgs
from sglang_workload import random_hybrid, random_requests, random_settings
from tier_workload import random_tiers, random_waves

VERSION = version("sglang")
OLD = VERSION.startswith("0.")
BEFORE_1_0_2 = OLD or VERSION in ("1.0.0", "1.0.1")
MAX_PASSES = 600
STOP_TOKEN = 2
VARIABLES = {"waiting_prefix_refresh": "SGLANG_ENABLE_WAITING_PREFIX_REFRESH", "disable_overlap_after_prefill": "SGLANG_DISABLE_OVERLAP_AFTER_PREFILL"}


def slide(original: Any, model: Any, config: Any, **options: Any) -> None:
    """Gives the first layer the window that SGLang expects there."""
    original(model, config, **options)
    model.model.layers[0].self_attn.attn.sliding_window_size = config.sliding_window


def hybrid_model(dense: str, window: int, state_chunk: int) -> str:
    """A tiny model with a layer of each kind. Only its configuration matters: the layers are Llama's."""
    config = json.loads(Path(dense, "config.json").read_text()) | {"num_hidden_layers": 2, "num_key_value_heads": 1, "head_dim": 64}
    if window:
        config |= {"layer_types": ["sliding_attention", "full_attention"], "sliding_window": window}
        wrap(LlamaForCausalLM, "__init__", slide)
    if state_chunk:
        config |= {
            "architectures": ["Qwen3NextForCausalLM"], "model_type": "qwen3_next", "full_attention_interval": 2, "pad_token_id": 0,
            "mamba_chunk_size": state_chunk,
            "linear_num_key_heads": 1, "linear_num_value_heads": 1, "linear_key_head_dim": 32, "linear_value_head_dim": 32,
        }  # fmt: skip
        ModelRegistry.models["Qwen3NextForCausalLM"] = LlamaForCausalLM
        # SGLang tracks states only on GPUs. The scheduler's part of that needs no kernel.
        wrap(import_module("sglang.srt.arg_groups.mamba_hook"), "_platform_supports_mamba_cache_extra_buffer", lambda _: True)
        wrap(torch.Tensor, "pin_memory", lambda _, tensor: tensor)
        if not BEFORE_1_0_2:  # on x86, SGLang would choose kernels that track no states
            wrap(import_module("sglang.srt.arg_groups.platform_hook"), "is_host_cpu_arm64", lambda _: True)
    folder = Path(tempfile.mkdtemp())
    (folder / "config.json").write_text(json.dumps(config))
    return str(folder)


def scheduler(model: str, settings: Case) -> Any:
    """The scheduler that SGLang builds for these settings. A process can build only one."""
    arguments = dict(settings)
    window, state_chunk = arguments.pop("sliding_window", 0), arguments.pop("mamba_chunk_size", 0)
    if window or state_chunk:
        model = hybrid_model(model, window, state_chunk)
    arguments["disable_overlap_schedule"] = not arguments.pop("overlap")
    if slots := arguments.pop("max_loras", 0):
        arguments |= {"enable_lora": True, "max_lora_rank": 8, "lora_target_modules": ["o_proj"], "lora_backend": "torch_native"}
        arguments["max_loras_per_batch" if OLD else "max_device_loras"] = slots
        wrap(import_module("sglang.srt.lora.lora_manager").LoRAManager, "update_lora_info", lambda *_: None)  # it pins memory for the kernels
    for name, variable in VARIABLES.items():
        os.environ[variable] = str(int(arguments.pop(name, False)))
    server = ServerArgs(
        model_path=model, load_format="dummy", device="cpu", attention_backend="torch_native", grammar_backend="none",
        skip_tokenizer_init=True, host="127.0.0.1", **arguments,
    )  # fmt: skip
    sgl.publish(server, role="scheduler", ranks=sgl.SpawnRanks(world_rank=0, dp_rank=None, gpu_id=0))
    return sgl.Scheduler(server, PortArgs.init_new(server))


class Done(Exception):
    """Leaves the event loop."""


class Replay:
    """A workload on one scheduler. `log` has a line for each pass."""

    def __init__(self, s: Any, requests: list[Case]) -> None:
        self.scheduler, self.requests, self.tokens = s, requests, Vocabulary()
        self.log, self.flying = list[Case](), list[int]()
        self.outputs: dict[str, list[int]] = {}
        type(s.request_receiver).recv_requests = self.receive
        type(s.ipc_channels.send_to_tokenizer).send_output = self.send
        s.tp_worker.forward_batch_generation = self.forward
        wrap(s, "get_next_batch_to_run", self.plan)
        wrap(s, "process_batch_result", self.result)
        wrap(s, "on_idle", self.idle)
        wrap(sgl.Req, "reset_for_retract", self.retract)
        wrap(sgl.PrefillAdder, "preempt_to_schedule", self.preempt)
        self.adapters = s.tp_worker.model_runner.lora_manager if s.enable_lora else None
        if self.adapters:
            self.adapters.memory_pool.load_lora_weight_to_buffer = self.load_adapter

    def load_adapter(self, name: str | None, *_: Any) -> None:
        if name:
            self.note("loaded", name)

    def run(self) -> list[Case]:
        try:
            self.scheduler.run_event_loop()
        except Done:
            pass
        except RuntimeError as error:  # a crash leaves the last line without a mode
            if "out of memory" not in str(error).lower():
                raise
        return self.log

    def note(self, key: str, value: Any) -> None:
        self.log[-1].setdefault(key, []).append(value)

    def ratio(self) -> Any:
        """The new-token ratio."""
        s = self.scheduler
        return s.new_token_ratio_tracker.current if BEFORE_1_0_2 else s.decode_token_estimator.new_token_ratio

    def pool(self) -> list[int]:
        """Free, evictable and locked tokens. Hybrid models add the free and evictable window tokens or states."""
        tree, pools = self.scheduler.tree_cache, self.scheduler.token_to_kv_pool_allocator
        sizes = [pools.available_size(), tree.evictable_size(), tree.protected_size()]
        if self.scheduler.is_hybrid_swa:
            return [pools.full_available_size(), *sizes[1:], pools.swa_available_size(), tree.window_evictable_size(pools.target_window_pool())]
        if self.scheduler.is_hybrid_ssm:
            return [*sizes, pools.state_slots.available_size(), tree.mamba_evictable_size()]
        return sizes

    def receive(self, *_: Any, **__: Any) -> list[Any]:
        t = len(self.log)
        if t == MAX_PASSES or t > self.requests[-1]["arrival_pass"] and "idle" in self.log[-1]:
            raise Done
        arrivals = [q for q in self.requests if q["arrival_pass"] == t]
        aborts = [q["id"] for q in self.requests if q.get("abort_pass") == t]
        self.log.append({"t": t, "arrived": [q["id"] for q in arrivals], "abort": aborts})
        return [self.request(q) for q in arrivals] + [AbortReq(rid=name) for name in aborts]

    def request(self, q: Case) -> Any:
        output = self.outputs[q["id"]] = self.tokens(q["output"])
        if q["output_length"] < q["max_new_tokens"]:
            output[-1] = STOP_TOKEN
        sampling = SamplingParams(max_new_tokens=q["max_new_tokens"], ignore_eos=q["ignore_eos"], temperature=0)
        sampling.normalize(None)
        return TokenizedGenerateReqInput(
            rid=q["id"], input_ids=array("q", self.tokens(q["prompt"])), sampling_params=sampling, priority=q["priority"],
            input_text=None, input_embeds=None, mm_inputs=None, token_type_ids=None, stream=False, lora_id=q.get("adapter") or None,
            return_logprob=False, logprob_start_len=-1, top_logprobs_num=0, token_ids_logprob=None,
        )  # fmt: skip

    def send(self, output: Any, *_: Any, **__: Any) -> None:
        if isinstance(output, AbortReq):
            self.note("dropped", output.rid)

    def plan(self, original: Any, **batches: Any) -> Any:
        plan, s, line = original(**batches), self.scheduler, self.log[-1]
        batch = plan.batch_to_run
        line |= {
            "mode": batch.forward_mode.name.lower() if batch else "idle", "full": plan.running_batch.batch_is_full,
            "running": [q.rid for q in plan.running_batch.reqs], "waiting": [q.rid for q in s.waiting_queue],
            "ratio": self.ratio(), "pool": self.pool(),
        }  # fmt: skip
        if batch and batch.forward_mode.is_extend():
            line["batch"] = list(zip([q.rid for q in batch.reqs], batch.prefix_lens, batch.extend_lens, strict=True))
            line["chunked"] = s.chunked_req and s.chunked_req.rid
        return plan

    def forward(self, batch: Any, **_: Any) -> Any:
        """Gives each row the token of its position; the scheduler ignores those outside the output."""
        self.flying.append(self.log[-1]["t"])
        if self.adapters:
            names = {q.lora_id for q in batch.reqs}
            self.adapters.fetch_new_loras(names)  # as ForwardBatch.init_new does
            self.log[-1]["adapters"] = len(names - {None})
        ids = []
        for q, length in zip(batch.reqs, batch.seq_lens.tolist(), strict=True):
            output = self.outputs[q.rid]
            ids.append(output[(length - len(q.origin_input_ids)) % len(output)])
        return sgl.GenerationBatchResult(logits_output=LogitsProcessorOutput(next_token_logits=None), next_token_ids=torch.tensor(ids))

    def result(self, original: Any, batch: Any, result: Any) -> None:
        before = [(q, len(q.output_ids)) for q in batch.reqs if not q.finished()]
        original(batch, result)
        self.note("result", {
            "of": self.flying.pop(0), "out": [q.rid for q, n in before if len(q.output_ids) > n], "pool": self.pool(),
            "finished": [[q.rid, q.finished_reason.to_json()["type"]] for q, _ in before if q.finished()],
        })  # fmt: skip

    def idle(self, original: Any) -> None:
        original()
        if self.scheduler.is_fully_idle():
            self.log[-1]["idle"] = self.ratio()

    def retract(self, original: Any, q: Any) -> None:
        self.note("retracted", q.rid)
        original(q)

    def preempt(self, original: Any, adder: Any, *arguments: Any) -> Any:
        """SGLang queues its victims in the order of their addresses. Batch order makes a case repeatable."""
        found = original(adder, *arguments)
        adder.preempt_list.sort(key=lambda q: self.log[-1]["retracted"].index(q.rid))
        return found


def random_case(model: str, number: int, hybrid: bool) -> Case:
    r = random.Random(number)
    settings = random_settings(r, OLD)
    ranks_by_cache = settings["schedule_policy"] == "lpm" and settings["enable_priority_scheduling"]
    if ranks_by_cache and number % 2 and not BEFORE_1_0_2:  # earlier releases refuse this policy with priorities
        settings["schedule_policy"] = "dfs-weight"
    requests = random_hybrid(r, settings, states=number % 2 == 1) if hybrid else random_requests(r, settings)
    if not hybrid and (slots := draw_adapters(r, number, requests)):
        settings["max_loras"] = slots
    return {"config": settings, "input": requests, "expected": Replay(scheduler(model, settings), requests).run()}


class WaveReplay(Replay):
    """A replay whose requests come in waves."""

    def __init__(self, s: Any, requests: list[Case]) -> None:
        super().__init__(s, requests)
        self.waves = sglang_tiers.Waves(s, requests)

    def receive(self, *_: Any, **__: Any) -> list[Any]:
        self.log = [{"t": 0}]  # only the hits are kept
        if (due := self.waves.due()) is None:
            raise Done
        return [self.request(q | dict.fromkeys(["output_length", "max_new_tokens"], q["output"][0][1]) | {"ignore_eos": True, "priority": None}) for q in due]


def tier_case(model: str, number: int) -> Case:
    r = random.Random(number)
    tiers = random_tiers(r, number, ["through", "back"])
    requests = random_waves(r, tiers, sglang_tiers.REQUESTS)
    sglang_tiers.without_device()
    s = scheduler(model, sglang_tiers.arguments(tiers))
    tiers["host_blocks"] = s.tree_cache.cache_controller.mem_pool_host.size // tiers["block_size"]  # SGLang rounds it up
    replay = WaveReplay(s, requests)
    replay.run()
    return {"config": tiers, "input": requests, "expected": [replay.waves.hits[q["id"]] for q in requests]}


def modules_used(model: str, number: int) -> list[str]:
    before = set(sys.modules)
    random_case(model, number, hybrid=not OLD and number < 2)
    return [name for name in sys.modules if name not in before and name.startswith("sglang.")]


def set_up(folder: Path) -> str:
    """Prepares SGLang to schedule in child processes, and returns the model."""
    logging.disable(logging.ERROR)  # retractions and refusals are expected here
    model = write_model(folder / "model")
    ModelRegistry.models["LlamaForCausalLM"] = LlamaForCausalLM
    for number in [2] if OLD else [0, 1, 2]:  # windows, states, adapters
        for name in in_child(300, modules_used, model, number):  # once, instead of in every case
            import_module(name)
    gc.freeze()
    return model


def main(folder: Path, count: int, seed: int = 0) -> None:
    model = set_up(folder)
    numbers = range(seed, seed + count)
    write_cases(folder, f"SGLang {VERSION}", numbers, lambda number: in_child(120, random_case, model, number, False))
    if not OLD:
        hybrid, numbers = folder.with_name(folder.name + "-hybrid"), numbers[: max(20, count // 20)]
        write_cases(hybrid, f"SGLang {VERSION}, hybrid models", numbers, lambda number: in_child(120, random_case, model, number, True))
        tiers, numbers = folder.with_name(folder.name + "-tiers"), range(seed, seed + max(3, count // 50))
        write_cases(tiers, f"cache tiers of SGLang {VERSION}", numbers, lambda number: in_child(120, tier_case, model, number))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as tempfile.tempdir:  # for the scheduler's sockets
        main(Path(sys.argv[1]), *map(int, sys.argv[2:]))
