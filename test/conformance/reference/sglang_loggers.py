"""Lets the real SGLang, from 1.0 on, write the log and the metrics of known traffic.

    python sglang_loggers.py FOLDER [NAME...]

FOLDER/scenarios.json has the fields of `Scenario` for each name. The scheduler with its event loop, the tokenizer
manager and their metrics collectors come from the installed package. The clock, the forward pass, the sockets, the
start-up lines and the access lines are ours.
"""

import contextlib
import logging
import sys
import tempfile
import time
from array import array
from collections import deque
from pathlib import Path
from typing import Any

import sglang_scheduler as reference  # first, because it sets SGLang's environment
import torch
from cases import wrap
from scenarios import ACCESS, BLOCK, MODEL, ORIGIN, OUTPUT_TOKEN, READY, Call, Pod, Scenario, pass_ms, write_scenarios
from sglang.srt.managers import tokenizer_manager
from sglang.srt.managers.io_struct import BatchTokenIDOutput, GenerateReqInput

SERIES = tuple("sglang:" + name for name in """
    num_running_reqs num_queue_reqs num_grammar_queue_reqs num_decode num_prefill token_usage max_total_num_tokens
    num_requests num_aborted num_retracted prompt_tokens generation_tokens cached_tokens cache_hit_rate
    time_to_first_token_seconds_count time_to_first_token_seconds_sum
""".split())


class Server(Pod):
    job = "sglang"
    scraped = SERIES

    def __init__(self, model: str, scenario: Scenario, number: int) -> None:
        super().__init__(scenario, number)
        self.arguments = {"max_total_tokens": scenario.blocks * BLOCK, "chunked_prefill_size": 8192, "enable_metrics": True, **scenario.arguments}
        # Long chunks of output save time, and change no count.
        s = self.scheduler = reference.scheduler(model, self.arguments | {"overlap": True, "served_model_name": MODEL, "stream_interval": 50})
        tokenizer_manager.assert_published = lambda *_, **__: None  # it shares the scheduler's process here
        self.front = tokenizer_manager.TokenizerManager(s.server_args, reference.PortArgs.init_new(s.server_args))
        self.inbox: list[Any] = []
        self.pass_ends: deque[float] = deque()
        self.front._dispatch_to_scheduler = self.inbox.append
        type(s.request_receiver).recv_requests = self.receive
        type(s.ipc_channels.send_to_tokenizer).send_output = self.send
        s.tp_worker.forward_batch_generation = self.forward
        wrap(s, "process_batch_result", self.result)
        wrap(s, "on_idle", self.idle)
        self.listen("sglang")

    def emit(self, record: logging.LogRecord) -> None:
        self.say(self.now, record.getMessage())

    def say(self, at: float, message: str) -> None:
        self.record.lines.append((at, f"[{time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime(ORIGIN + at))}] {message}"))

    def run(self) -> None:
        s = self.scheduler
        self.say(-60, f"server_args={ {'model_path': MODEL, 'tp_size': 1, **self.arguments} }")
        self.say(-5, f"max_total_num_tokens={s.max_total_num_tokens}, max_running_requests={s.max_running_requests}, context_len={self.scenario.context}")
        self.say(0, READY)
        s.metrics_reporter.metrics_collector.last_log_time = 0  # it has been idle for long, so it publishes its gauges
        self.start_clients()
        with contextlib.suppress(reference.Done):
            s.run_event_loop()

    def submit(self, name: str, call: Call) -> None:
        sampling = {"max_new_tokens": call.wanted, "temperature": 0}
        request = GenerateReqInput(rid=f"{name}.", input_ids=call.prompt, sampling_params=sampling, stream=True)  # an abort matches a prefix of the id
        request.normalize_batch_and_arguments()
        self.front._init_req_state(request)
        self.inbox.append(self.front._create_tokenized_object(request, None, array("q", call.prompt)))
        self.front._mark_state_dispatched(request.rid)

    def abort(self, name: str) -> None:
        """Does what `generate_request` does when its client disconnects."""
        self.front._release_req_states_on_failure({f"{name}.": self.front.rid_to_state[f"{name}."]})

    def receive(self, *_: Any, **__: Any) -> list[Any]:
        if self.now >= self.scenario.seconds:
            raise reference.Done
        messages = self.inbox.copy()
        self.inbox.clear()
        return messages

    def send(self, output: Any, *_: Any, **__: Any) -> None:
        if isinstance(output, BatchTokenIDOutput):
            list(self.front._handle_batch_output(output).__await__())  # it waits for nothing
        else:
            self.front._result_dispatcher(output)

    def forward(self, batch: Any, **_: Any) -> Any:
        rows = len(batch.reqs)
        if batch.forward_mode.is_extend():
            pairs = sum(n * (held + n / 2) for held, n in zip(batch.prefix_lens, batch.extend_lens))
            ms = pass_ms(0, sum(batch.extend_lens), sum(batch.prefix_lens), pairs)
            for call in (self.calls[q.rid[:-1]] for q in batch.reqs):
                call.admitted = call.admitted or self.now
        else:
            ms = pass_ms(rows, rows, int(batch.seq_lens.sum()), 0)
        self.pass_ends.append(max([self.now, *self.pass_ends]) + ms * self.scenario.factors[self.number] / 1000)
        logits = reference.LogitsProcessorOutput(next_token_logits=None)
        return reference.sgl.GenerationBatchResult(logits_output=logits, next_token_ids=torch.full([rows], OUTPUT_TOKEN))

    def result(self, original: Any, batch: Any, result: Any) -> None:
        self.advance(self.pass_ends.popleft())
        original(batch, result)
        for q in batch.reqs:
            name = q.rid[:-1]
            call = self.calls[name]
            if call.end or not q.output_ids:
                continue
            call.received = len(q.output_ids)
            if not call.first:
                call.first = self.now
                call.local = q.cached_tokens
                self.say(self.now, ACCESS)
            if q.finished():
                self.end(call, "finished")
            elif call.received >= call.leaves_after:
                self.leave(name, "cancelled")

    def idle(self, original: Any) -> None:
        original()
        if self.scheduler.is_fully_idle() and not self.inbox:
            self.advance(self.events[0][0] if self.events else self.scenario.seconds)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as tempfile.tempdir:  # for the scheduler's sockets
        write_scenarios(Server, reference.set_up(Path(tempfile.tempdir)), Path(sys.argv[1]), sys.argv[2:])
