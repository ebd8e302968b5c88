"""Hooks for vLLM's V1 model runner (GPU and CPU)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import gate
from .batch import Batch
from .tokens import Writes
from .worker import Worker
from .wrapping import around


class RunnerV1:
    """The plug-in on one V1 runner: tokens, experts, recording, pass log."""

    def __init__(self, runner: Any) -> None:
        """Wrap the instance's methods, and check their signatures. Raises UnsupportedServer."""
        gate.require_attributes(runner, "sampler", "input_batch", "query_start_loc")
        gate.require_attributes(
            runner.input_batch, "req_ids", "num_tokens_no_spec", "num_prompt_tokens", "num_computed_tokens_cpu"
        )

        around(runner, "execute_model", self.execute_model, "scheduler_output")
        around(runner, "_model_forward", self._model_forward)
        around(runner, "_sample", self._sample, "logits", "spec_decode_metadata")
        around(runner.sampler, "sample", self.sample, "logits", "sampling_metadata")
        around(runner, "sample_tokens", self.sample_tokens, "grammar_output")
        gate.require_leading_parameters(runner._model_forward, "input_ids", "positions")

        self.runner = runner
        self.worker = Worker(runner, "v1")
        self._scheduled: Any = None
        self._writes: Writes | None = None

    def execute_model(self, native: Callable[..., Any], scheduler_output: Any, *args: Any, **kwargs: Any) -> Any:
        self.worker.begin(scheduler_output)
        self._scheduled = scheduler_output
        return native(scheduler_output, *args, **kwargs)

    def _model_forward(
        self, native: Callable[..., Any], input_ids: Any = None, positions: Any = None, *args: Any, **kwargs: Any
    ) -> Any:
        batch = self._batch(input_ids if input_ids is not None else positions)
        self.worker.rows_known(batch)
        output = native(input_ids, positions, *args, **kwargs)
        self.worker.computed(batch)
        return output

    def _batch(self, per_row: Any) -> Batch:
        """Return the batch layout. Multimodal models have positions of shape [3, rows]."""
        batch = self.runner.input_batch
        return Batch(
            list(batch.req_ids), self.runner.query_start_loc.np, batch.num_computed_tokens_cpu, per_row.shape[-1]
        )

    def _sample(self, native: Callable[..., Any], logits: Any, spec_decode_metadata: Any) -> Any:
        batch = self.runner.input_batch
        self._writes = self.worker.plan_tokens(batch.req_ids, batch.num_tokens_no_spec, batch.num_prompt_tokens)
        return native(logits, spec_decode_metadata)

    def sample(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Override the sampler's inner step, whose ids feed the history, next input and logprobs."""
        sampled, logprobs = native(*args, **kwargs)
        self.worker.write_tokens(sampled)
        return sampled, logprobs

    def sample_tokens(self, native: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        scheduled, self._scheduled, self._writes = self._scheduled, None, None
        output = native(*args, **kwargs)
        if scheduled is not None:
            self.worker.end(scheduled, output, self._writes)
        return output
