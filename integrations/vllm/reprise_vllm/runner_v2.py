"""Hooks for Model Runner V2.

vLLM forces tokens itself there (``trace_decode_token_ids``). The plug-in adds expert forcing, route
recording and the pass log.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import gate
from .batch import Batch
from .worker import Worker
from .wrapping import around


class RunnerV2:
    """The plug-in on one V2 runner: experts, recording, pass log."""

    def __init__(self, runner: Any) -> None:
        """Wrap the instance's methods, and check their signatures. Raises UnsupportedServer."""
        around(runner, "execute_model", self.execute_model)
        around(runner, "prepare_inputs", self.prepare_inputs, "scheduler_output")
        around(runner, "sample_tokens", self.sample_tokens, "grammar_output")
        gate.require_leading_parameters(runner.execute_model, "scheduler_output", "intermediate_tensors", "dummy_run")

        self.worker = Worker(runner, "v2")
        self._scheduled: Any = None
        self._batch: Batch | None = None

    def execute_model(self, native: Callable[..., Any], scheduler_output: Any, *args: Any, **kwargs: Any) -> Any:
        self._scheduled = self._batch = None
        if kwargs.get("dummy_run") or (len(args) > 1 and args[1]):
            return native(scheduler_output, *args, **kwargs)
        self.worker.begin(scheduler_output)
        self._scheduled = scheduler_output
        output = native(scheduler_output, *args, **kwargs)
        if self._batch is not None:
            self.worker.computed(self._batch)
        return output

    def prepare_inputs(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        inputs = native(*args, **kwargs)
        self._batch = Batch(
            list(inputs.req_ids),
            inputs.query_start_loc_np,
            inputs.num_computed_tokens_np,
            inputs.num_tokens_after_padding,
        )
        self.worker.rows_known(self._batch)
        return inputs

    def sample_tokens(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        scheduled, self._scheduled = self._scheduled, None
        output = native(*args, **kwargs)
        if scheduled is not None:
            self.worker.end(scheduled, output, None)
        return output
