"""The pass log: one JSON line per engine pass, the input of ``reprise fit``.

The scheduler knows a pass's batch and the worker its timing, and with most executors they are
separate processes. So the batch description is attached to the scheduler's output, and the first
worker adds the times and writes the line. All times are ns on the host's monotonic clock.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from . import gate
from .logfile import PassLog as PassLog
from .logfile import log as log
from .logfile import path_of as path_of
from .wrapping import around

_FACTS = "_reprise_pass"


def install(scheduler_class: Any) -> None:
    """Attach a description of each pass to the result of ``Scheduler.schedule``."""
    gate.require_attributes(scheduler_class, "get_request_counts")
    step = 0

    def schedule(native: Callable[..., Any], self: Any, *args: Any, **kwargs: Any) -> Any:
        nonlocal step
        began = time.monotonic_ns()
        output = native(self, *args, **kwargs)
        if output.total_num_scheduled_tokens:
            setattr(output, _FACTS, describe(self, output, step, began))
            step += 1
        return output

    around(scheduler_class, "schedule", schedule, "self")


def describe(scheduler: Any, output: Any, step: int, began_ns: int) -> dict[str, Any]:
    """Describe a scheduled pass: (new, already computed) tokens per prefill, and decode totals.

    A chunk is a prefill if it starts inside the prompt or has more than one token besides its
    drafts. ``decode_ctx_sum`` and ``tokens`` include the drafts and the token computed in this pass.
    """
    prefill: list[tuple[int, int]] = []
    decodes = context = 0
    for name, new in output.num_scheduled_tokens.items():
        request = scheduler.requests[name]
        # schedule() has already counted this pass's tokens as computed.
        before = request.num_computed_tokens - new
        drafts = len(output.scheduled_spec_decode_tokens.get(name, ()))
        # vLLM pads the last token of a cached prompt with drafts, and then runs it as a decode.
        if new - drafts > 1 or before < request.num_prompt_tokens and not drafts:
            prefill.append((new, before))
        else:
            decodes += 1
            context += before + new
    running, waiting = scheduler.get_request_counts()
    return {
        "step": step,
        "t_sched_ns": began_ns,
        "t_sched_end_ns": time.monotonic_ns(),
        "prefill": prefill,
        "decode_reqs": decodes,
        "decode_ctx_sum": context,
        "tokens": output.total_num_scheduled_tokens,
        "running": running,
        "waiting": waiting,
        "preempted": len(output.preempted_req_ids or ()),
        "kv_usage": round(scheduler.kv_cache_manager.usage, 6),
    }


def facts_of(output: Any) -> dict[str, Any] | None:
    """Return the description attached to a scheduler's output, if any."""
    facts: dict[str, Any] | None = getattr(output, _FACTS, None)
    return facts
