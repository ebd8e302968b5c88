"""Runs waves of requests on the real SGLang scheduler with HiCache, and notes where each hit came from.

The cache, its controller, its threads and its `sim` storage come from the installed package. Only the device is missing:
its events have always happened, and its copies move nothing. Pages are hashed here, because SGLang's own function needs a compiler.
"""

import hashlib
import json
import time
from array import array
from importlib import import_module
from typing import Any

import torch
from cases import Case, wrap
from tier_workload import waves

REQUESTS = 100
PATIENCE = 60  # seconds for a wave


class Event:
    """An event of a device that has no work left."""

    def __init__(self, **_: Any) -> None:
        pass

    def query(self) -> bool:
        return True

    def record(self, *_: Any) -> None:
        pass

    wait = synchronize = record


class Hashes:
    """Stands in for SGLang's extension that hashes pages for storage. Its tree has code of its own for the same hashes."""

    @staticmethod
    def get_hash(tokens: Any, length: int, _width: int, _bigram: bool, digest: bytes | None, page: int | None) -> str | list[str]:
        hashes, step = list[str](), page or length
        for start in range(0, length, step):
            digest = hashlib.sha256((digest or b"") + array("I", list(tokens[start : min(start + step, length)])).tobytes()).digest()
            hashes.append(digest.hex())
        return hashes if page else hashes[0]


def without_device() -> None:
    transfer = import_module("sglang.srt.mem_cache.l2_transfer")
    transfer.device_module.Event = Event
    for name in ("submit_device_to_host", "submit_host_to_device"):
        wrap(transfer.L2TransferEngine, name, lambda *_, **__: transfer.TransferCompletion(Event(), Event(), False))
    wrap(import_module("sglang.srt.mem_cache.pool_host.common"), "_cuda_host_register", lambda *_, **__: None)
    wrap(import_module("sglang.srt.mem_cache.cpp_utils.native_hash"), "_load_native_hash_module", lambda _: Hashes)
    wrap(torch.Tensor, "pin_memory", lambda _, tensor: tensor)
    wrap(torch, "zeros", lambda original, *shape, pin_memory=False, **options: original(*shape, **options))

    # SGLang leaves 10 GiB of host memory free, and would refuse even these tiny pools on a small or busy machine.
    vars(import_module("sglang.srt.mem_cache.pool_host.base"))["HICACHE_HOST_MEMORY_RESERVE_BYTES"] = 0


def arguments(tiers: Case) -> Case:
    """The server's settings for the tiers."""
    settings = {
        "page_size": tiers["block_size"], "max_total_tokens": tiers["num_gpu_blocks"] * tiers["block_size"], "context_length": 4096,
        "max_running_requests": 16, "chunked_prefill_size": 2048, "overlap": False, "waiting_prefix_refresh": True,
        "enable_hierarchical_cache": True, "hicache_ratio": tiers["host_blocks"] / tiers["num_gpu_blocks"], "hicache_write_policy": "write_" + tiers["write"],
    }  # fmt: skip
    if tiers["store"]:
        instant = json.dumps({"sim_write_gbps": 0, "sim_op_latency_us": 0})
        settings |= {"hicache_storage_backend": "sim", "hicache_storage_backend_extra_config": instant, "hicache_storage_prefetch_policy": "wait_complete"}
    return settings


class Waves:
    """Sends a wave whenever the scheduler and its cache have nothing left to do. `hits` has each request's cached tokens by tier."""

    def __init__(self, s: Any, requests: list[Case]) -> None:
        self.scheduler, self.waves, self.sent = s, waves(requests), time.monotonic()
        self.hits: dict[str, Case] = {}
        wrap(s.tp_worker, "forward_batch_generation", self.forward)

    def due(self) -> list[Case] | None:
        """The requests to send now; None after the last has ended."""
        if not self.scheduler.is_fully_idle():
            if time.monotonic() > self.sent + PATIENCE:
                raise TimeoutError(f"the wave after {len(self.hits)} requests does not end")
            if self.scheduler.waiting_queue:
                time.sleep(0.001)  # for the threads of the storage
            return []
        self.sent = time.monotonic()
        return self.waves.pop(0) if self.waves else None

    def forward(self, original: Any, batch: Any, **options: Any) -> Any:
        for q in batch.reqs:
            self.hits.setdefault(q.rid, {"id": q.rid, "gpu": q.cached_tokens_device, "host": q.cached_tokens_host, "store": q.cached_tokens_storage})
        return original(batch, **options)
