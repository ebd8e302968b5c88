"""Per-worker state and per-pass bookkeeping, shared by both runners.

The runner modules call it when a pass begins, when its batch layout is known and when it is
sampled. This module does not depend on either runner's internals.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from typing import Any

from . import admission, passlog, routers, settings
from .batch import Batch
from .call import parse
from .counters import Counters
from .gate import UnsupportedServer
from .routes import RouteFiles, Table
from .table import ForcedRoutes, SeenRoutes
from .tokens import ForcedTokens, Writes

log = logging.getLogger("vllm.reprise")


class Worker:
    """The plug-in's state in one worker process, created after its model is loaded."""

    def __init__(self, runner: Any, kind: str) -> None:
        """``kind`` is "v1" or "v2". Raises UnsupportedServer if a requested feature cannot work."""
        parallel = runner.vllm_config.parallel_config
        options = settings.current()
        if parallel.pipeline_parallel_size > 1 and (options.pass_log or options.record_routes):
            raise UnsupportedServer(
                "a stage of a pipeline sees neither a whole pass nor all layers.\n"
                "  Start without REPRISE_PASS_LOG and REPRISE_RECORD_ROUTES."
            )
        if options.routes_dir and not options.routes_dir.is_dir():
            raise UnsupportedServer(f"REPRISE_ROUTES_DIR is {options.routes_dir}, which is not a folder")
        self.kind = kind
        self.rank = int(parallel.rank)
        self.layout = admission.layout_of(runner.model_config)
        self.graphs = not runner.model_config.enforce_eager
        self.counters = Counters()
        self.tokens = ForcedTokens(self.counters)
        self.files = RouteFiles(options.routes_dir) if options.routes_dir else None
        self.moe_layers = routers.find(runner.get_model()) if self.layout.experts else []
        self.forced: ForcedRoutes | None = None
        self.seen: SeenRoutes | None = None
        self.bound: routers.BoundRouters | None = None
        if self.files is not None and self.moe_layers:
            self._bind(runner, options.record_routes)
        self.pass_log: passlog.PassLog | None = None
        if options.pass_log and self.rank == 0:
            self.pass_log = passlog.PassLog(passlog.path_of(options.pass_log, parallel.data_parallel_index))
        self._tables: dict[str, Table] = {}
        self._records: dict[str, str] = {}
        self._own_ns = 0
        log.info("reprise: armed on rank %d, %s runner: %s", self.rank, kind, self.armed())

    def _bind(self, runner: Any, record: bool) -> None:
        config = runner.vllm_config
        parallel = config.parallel_config
        regrouped = {
            "data parallelism": parallel.data_parallel_size > 1,
            "prefill context parallelism": parallel.prefill_context_parallel_size > 1,
            "sequence-parallel MoE": parallel.use_sequence_parallel_moe,
            "dual batch overlap": parallel.enable_dbo,
        }
        if any(regrouped.values()):
            raise UnsupportedServer(
                f"experts cannot be forced with {', '.join(name for name, on in regrouped.items() if on)}, "
                "because token rows are regrouped before they are routed.\n  Start without REPRISE_ROUTES_DIR."
            )
        routers.refuse_fused_decode(config, runner.get_model())
        if self.graphs and runner.device.type == "cpu":
            # On a CPU, unlike a GPU, routers are compiled with the model, and vLLM's compile cache
            # could bring back unwrapped routers.
            raise UnsupportedServer("experts can be forced on a CPU only in eager mode.\n  Add --enforce-eager.")
        graph_rows = getattr(config.compilation_config, "max_cudagraph_capture_size", None) or 0
        rows = max(config.scheduler_config.max_num_batched_tokens, config.scheduler_config.max_num_seqs, graph_rows)
        self.forced = ForcedRoutes(rows, self.layout, runner.device)
        self.seen = SeenRoutes(rows, self.layout, runner.device) if record else None
        self.bound = routers.bind(
            self.moe_layers,
            runner.model_config.get_hidden_size(),
            runner.model_config.dtype,
            runner.device,
            self.forced,
            self.seen,
            self.graphs,
        )

    def armed(self) -> str:
        """List the active features for the startup log."""
        parts = ["tokens"] if self.kind == "v1" else ["tokens by vLLM itself (trace_decode_token_ids)"]
        if self.bound is not None:
            parts.append(
                f"experts of {len(self.bound.layers)} layers, top {self.layout.top_k} of {self.layout.experts} "
                f"({self.bound.kind}, {self.bound.rule.scoring}, weights checked to {self.bound.weight_error:.1g})"
            )
        if self.seen is not None:
            parts.append("route recording")
        if self.pass_log is not None:
            parts.append("pass log")
        return "; ".join(parts)

    def begin(self, scheduled: Any) -> None:
        """Start a pass: drop finished calls, add new ones and record the start time."""
        began = time.perf_counter_ns()
        for request in scheduled.finished_req_ids:
            self._finish(request)
        for new in scheduled.scheduled_new_reqs:
            self._admit(new)
        self._own_ns = time.perf_counter_ns() - began
        if self.bound is not None:
            self.bound.calls = 0
        facts = passlog.facts_of(scheduled)
        if facts is not None:
            facts["t_start_ns"] = time.monotonic_ns()
        if scheduled.total_num_scheduled_tokens:
            self.counters.passes += 1
        elif self.pass_log is not None:
            self.pass_log.flush()

    def _admit(self, new: Any) -> None:
        sampling = new.sampling_params
        call = parse(sampling.extra_args) if sampling is not None else None
        if call is None:
            return
        if call.tokens is not None and self.kind == "v1":
            self.tokens.add(new.req_id, call.tokens)
        if call.routes is not None and self.files is not None and self.forced is not None:
            self._open_table(new.req_id, call.routes)
        if call.record is not None and self.seen is not None:
            self._records[new.req_id] = call.record
            self.seen.begin(new.req_id)

    def _open_table(self, request: str, name: str) -> None:
        assert self.files is not None
        if request in self._tables:  # preempted and announced again
            return
        try:
            self._tables[request] = self.files.open(name)
            self.counters.calls_routed += 1
        except (OSError, ValueError) as error:
            # The table existed at admission. Raising here would kill the engine and all its calls.
            self.counters.calls_lost += 1
            log.error("reprise: route table %r of %s vanished, the call runs natively: %s", name, request, error)

    def _finish(self, request: str) -> None:
        self.tokens.drop(request)
        self._tables.pop(request, None)
        name = self._records.pop(request, None)
        if name is None or self.seen is None:
            return
        table = self.seen.end(request)
        if table is not None and self.rank == 0:
            self._keep(name, table)

    def _keep(self, name: str, table: Table) -> None:
        assert self.files is not None
        try:
            self.files.save(name, table)
            self.counters.calls_recorded += 1
        except (OSError, ValueError) as error:  # must not kill the engine
            log.error("reprise: the routes %r are not kept: %s", name, error)

    def rows_known(self, batch: Batch) -> None:
        """Load the batch's forced routes before the forward pass."""
        if self.forced is None or not (self._tables or self.forced.active):
            return
        began = time.perf_counter_ns()
        self.counters.experts_forced += self.forced.fill(batch, self._tables)
        self._own_ns += time.perf_counter_ns() - began

    def computed(self, batch: Batch) -> None:
        """Collect recorded routes and count bypassed routers after the forward pass."""
        if self.bound is None or self.forced is None:
            return
        if self.forced.active and not self.graphs and self.bound.calls < len(self.bound.layers):
            self.counters.experts_unrouted += batch.rows * (len(self.bound.layers) - self.bound.calls)
        if self.seen is not None:
            began = time.perf_counter_ns()
            self.seen.collect(batch)
            self._own_ns += time.perf_counter_ns() - began

    def plan_tokens(self, requests: Any, total: Any, prompt: Any) -> Writes | None:
        """Before sampling: choose this step's recorded ids."""
        began = time.perf_counter_ns()
        writes = self.tokens.plan(requests, total, prompt)
        self._own_ns += time.perf_counter_ns() - began
        return writes

    def write_tokens(self, sampled: Any) -> None:
        """Overwrite the sampled ids, before logprobs are gathered."""
        began = time.perf_counter_ns()
        self.tokens.write(sampled)
        self._own_ns += time.perf_counter_ns() - began

    def end(self, scheduled: Any, output: Any, writes: Writes | None) -> None:
        """Finish a pass: verify its output and record the end time.

        An asynchronous pass ends when its output is awaited, so its ``get_output`` is wrapped.
        """
        own = self._own_ns
        if hasattr(output, "get_output"):
            native: Callable[[], Any] = output.get_output

            def get_output() -> Any:
                result = native()
                self._ended(scheduled, result, writes, own)
                return result

            output.get_output = get_output
        else:
            self._ended(scheduled, output, writes, own)

    def _ended(self, scheduled: Any, result: Any, writes: Writes | None, own_ns: int) -> None:
        facts = passlog.facts_of(scheduled)
        if facts is not None and self.pass_log is not None and "t_start_ns" in facts:
            self.pass_log.write({**facts, "t_end_ns": time.monotonic_ns(), "force_ns": own_ns})
        sampled = getattr(result, "sampled_token_ids", None)
        if sampled is not None:
            self.tokens.verify(writes, result.req_ids, sampled)
