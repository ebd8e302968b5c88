"""The plug-in in one scheduler process: its hooks, and what it does around each pass."""

from __future__ import annotations

import functools
import logging
import time
from collections.abc import Callable
from typing import Any

import torch

from . import calls, config, gate, logfile, passlog, routers, settings
from .counters import Counters
from .gate import UnsupportedServer
from .routes import RouteFiles
from .staging import overwrite
from .wrapping import around

log = logging.getLogger("sglang.reprise")


def install(scheduler_class: Any) -> None:
    """Arm each scheduler after its model is loaded and before its CUDA graphs are captured."""

    def capture(native: Callable[[Any], None], scheduler: Any) -> None:
        if not hasattr(scheduler, "reprise"):
            scheduler.reprise = Engine(scheduler)
        native(scheduler)

    def run(native: Callable[[Any], None], scheduler: Any) -> None:
        gate.require_attributes(scheduler, "reprise", "running_reqs", "waiting_queue", "pool_stats_observer")
        native(scheduler)

    around(scheduler_class, "init_all_cuda_graphs", capture)
    around(scheduler_class, "run_event_loop", run)


class Engine:
    """Wraps a scheduler, its worker and its sampler. Wrapping instances also covers their subclasses."""

    def __init__(self, scheduler: Any) -> None:
        """Raises UnsupportedServer if a hook does not fit or a requested feature cannot work."""
        from sglang.srt.managers import req

        options, runner = settings.current(), scheduler.tp_worker.model_runner
        if options.record_routes:
            raise UnsupportedServer("REPRISE_RECORD_ROUTES is for vLLM.\n  Unset it, and start SGLang with --enable-return-routed-experts.")
        self.counters = Counters()
        self.layout = config.layout_of(runner.model_config)
        self.moe_layers = len(routers.find(runner.model))
        self.tokens = not config.against_tokens()
        self.routers = self._bind(runner, options)
        self.passes = self._open_log(scheduler, runner, options)
        files = RouteFiles(options.routes_dir) if options.routes_dir and self.routers else None
        self._calls = calls.Calls(self.counters, files, self.layout, req)
        self._rows: list[int] = []
        self._ids: list[int] = []
        self._own_ns = 0
        gate.require_attributes(req.Req, "update_finish_state")
        gate.require_parameters(req.Req.update_finish_state, "new_accepted_len")
        req.Req.reprise, req.Req.update_finish_state = calls.FREE, self._calls.finishing(req.Req.update_finish_state)
        around(scheduler, "init_req_max_new_tokens", self._arrive, "req")
        around(scheduler, "get_internal_state", self._report)
        if self.tokens or self.passes is not None:
            around(scheduler.tp_worker, "forward_batch_generation", self._forward, "batch")
            around(runner.sampler, "forward", self._sample, "logits_output")
        log.info("reprise: armed: %s", self._armed())

    def _bind(self, runner: Any, options: settings.Settings) -> routers.Routers | None:
        if options.routes_dir is None:
            return None
        if not options.routes_dir.is_dir():
            raise UnsupportedServer(f"REPRISE_ROUTES_DIR is {options.routes_dir}, which is not a folder")
        if not self.moe_layers and not self.layout.experts:
            return None
        features = config.against_experts() if self.moe_layers else "this model's own kind of router"
        if features:
            raise UnsupportedServer(f"experts cannot be forced with {features}.\n  Start without REPRISE_ROUTES_DIR.")
        from sglang.srt.layers.moe import topk

        return routers.Routers(topk, runner, self.layout, config.most_rows(runner))

    def _open_log(self, scheduler: Any, runner: Any, options: settings.Settings) -> passlog.Passes | None:
        if options.pass_log is None:
            return None
        features = config.against_pass_log()
        if features:
            raise UnsupportedServer(f"passes cannot be logged with {features}.\n  Start without REPRISE_PASS_LOG.")
        if not config.context().is_scheduler_io_rank():
            return None
        parallel = config.context().get_parallel()
        engine = parallel.attn_dp_rank if parallel.attn_dp_enabled else parallel.dp_rank or 0
        event: Callable[[], Any] = passlog.HostEvent
        if runner.device != "cpu":
            event = functools.partial(torch.get_device_module(runner.device).Event, enable_timing=True)
        return passlog.Passes(scheduler, logfile.PassLog(logfile.path_of(options.pass_log, engine)), event)

    def _armed(self) -> str:
        parts = ["tokens" if self.tokens else f"no tokens, because of {config.against_tokens()}"]
        if self.routers is not None:
            rule = next(iter(self.routers.rules.values()))
            parts.append(
                f"experts of {self.moe_layers} layers, top {self.layout.top_k} of {self.layout.experts} "
                f"({rule.scoring}, weights checked to {self.routers.weight_error:.1g})"
            )
        if self.passes is not None:
            parts.append("pass log")
        return "; ".join(parts)

    def _arrive(self, native: Callable[[Any], None], req: Any) -> None:
        native(req)
        self._calls.arrive(req)

    def _forward(self, native: Callable[..., Any], batch: Any, *args: Any, **kwargs: Any) -> Any:
        """Stage a pass's tokens and experts, run it, and log it. The host's lengths are all it reads."""
        if batch is None or not batch.reqs:  # a pass that only keeps other ranks company
            return native(batch, *args, **kwargs)
        begun = self.passes.begin() if self.passes is not None else None
        began = time.perf_counter_ns()
        reqs, ends = batch.reqs, batch.seq_lens_cpu.tolist()
        counts = batch.extend_lens if batch.forward_mode.is_extend() else None
        recordings = [req.reprise for req in reqs]
        self._rows, self._ids = calls.next_tokens(recordings, ends)
        if self.routers is not None:
            self.routers.calls, forced = 0, self.routers.forced
            if counts is None:
                self.counters.experts_forced += forced.write_packed(self._calls.decode_routes(recordings, ends))
            else:
                self.counters.experts_forced += forced.write(self._calls.routes(recordings, ends, counts))
        self._own_ns = time.perf_counter_ns() - began
        result = native(batch, *args, **kwargs)
        self._rows = []
        self.counters.passes += 1
        if self.routers is not None and self.routers.forced.active and not result.can_run_cuda_graph:
            self._check_routed(recordings, sum(counts or ()) or len(reqs), len(self.routers.rules) - self.routers.calls)
        if self.passes is not None and begun is not None:
            self.passes.end(begun, reqs, passlog.describe(reqs, ends, counts), self._own_ns)
        return result

    def _check_routed(self, recordings: list[calls.Recording], rows: int, bypassed: int) -> None:
        if bypassed <= 0:
            return
        self.counters.experts_unrouted += rows * bypassed
        for recording in recordings:
            if recording.routes:
                recording.failure = f"{bypassed} layers chose their experts without the plug-in"

    def _sample(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Overwrite the sampled ids, before penalties and the next pass see them."""
        sampled = native(*args, **kwargs)
        if self._rows:
            began = time.perf_counter_ns()
            overwrite(sampled, self._rows, self._ids)
            self._own_ns += time.perf_counter_ns() - began
        return sampled

    def _report(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Add the plug-in's state to what the scheduler tells the API process."""
        output = native(*args, **kwargs)
        layout = self.layout
        output.internal_state["reprise"] = {
            "armed": {
                "tokens": self.tokens,
                "experts": self.routers is not None,
                "record_routes": False,
                "pass_log": self.passes is not None,
            },
            "moe": {
                "layers": self.moe_layers,
                "hidden_layers": layout.layers,
                "top_k": layout.top_k,
                "experts": layout.experts,
                "modular": True,  # otherwise the server does not start with experts armed
            }
            if self.moe_layers
            else None,
            "counters": self.counters.as_dict(),
        }
        return output
