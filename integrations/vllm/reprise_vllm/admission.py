"""Reject requests that cannot be replayed exactly, before they are queued.

Wraps ``InputProcessor.process_inputs`` in the API process and raises vLLM's validation error:
status 400, or an error event with code 400 inside a stream. Requests are never truncated to fit.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import gate, routes, settings
from .call import PREFIX, RECORD, ROUTES, TOKENS, Call, Refusal, parse
from .wrapping import around


@dataclass
class Admissions:
    """Request counts of this API process."""

    admitted: int = 0
    refused: int = 0


counts = Admissions()


@dataclass(frozen=True)
class Server:
    """The server configuration that admission depends on."""

    vocabulary: int
    max_model_len: int
    runner: str
    """"v1" or "v2"."""
    speculative: bool
    cpu: bool
    layout: routes.Layout
    routes_dir: routes.RouteFiles | None
    record_routes: bool
    record_all: bool


def describe(processor: Any) -> Server:
    """Read the server configuration from an InputProcessor."""
    model, config, options = processor.model_config, processor.vllm_config, settings.current()
    return Server(
        vocabulary=model.get_vocab_size(),
        max_model_len=model.max_model_len,
        runner="v2" if getattr(config, "use_v2_model_runner", True) else "v1",  # vLLM 0.35 has only V2
        speculative=config.speculative_config is not None,
        cpu=config.device_config.device_type == "cpu",
        layout=layout_of(model),
        routes_dir=routes.RouteFiles(options.routes_dir) if options.routes_dir else None,
        record_routes=options.record_routes,
        record_all=options.record_all,
    )


def layout_of(model_config: Any) -> routes.Layout:
    """Return a model's routing shape. A dense model has zero experts."""
    return routes.Layout(
        layers=model_config.get_total_num_hidden_layers(),
        top_k=model_config.get_num_experts_per_tok() or 0,
        experts=model_config.get_num_experts() or 0,
    )


def install(processor_class: Any, sampling_class: Any, error: Callable[..., Exception]) -> None:
    """Wrap the processor's class; ``error`` is vLLM's validation error."""
    # Assigning to a renamed field would silently create a new one.
    gate.require_attributes(sampling_class, *_no_stop_conditions())

    def __init__(native: Callable[..., None], self: Any, *args: Any, **kwargs: Any) -> None:
        native(self, *args, **kwargs)
        try:
            describe(self)
        except AttributeError as missing:  # fail at startup rather than on every request
            raise gate.unsupported_version(str(missing)) from None

    def process_inputs(
        native: Callable[..., Any], self: Any, request_id: str, prompt: Any, params: Any, *args: Any, **kwargs: Any
    ) -> Any:
        if not hasattr(params, "max_tokens"):  # pooling
            return native(self, request_id, prompt, params, *args, **kwargs)
        try:
            call = parse(params.extra_args)
            refuse_contradictions(params, call)
            server = describe(self)
            refuse_seed(server, params)
            trace = len(params.trace_decode_token_ids or ())
            request = native(self, request_id, prompt, params, *args, **kwargs)
            refuse_cut_trace(trace, request.sampling_params)
            if call is not None:
                if request.prompt_token_ids is None:
                    raise Refusal("the prompt is embeddings, not tokens", "prompt_embeds")
                admit(call, server, request.sampling_params, len(request.prompt_token_ids))
                counts.admitted += 1
            if server.record_all:
                record_unasked(request, request_id, server)
        except Refusal as refusal:
            counts.refused += 1
            raise error(str(refusal), parameter=refusal.key) from None
        except ValueError as reason:
            if params.trace_decode_token_ids is None or type(reason) is not ValueError:
                raise
            # vLLM rejects forced ids with a plain ValueError, which becomes a 500 without a message.
            counts.refused += 1
            raise error(str(reason), parameter="trace_decode_token_ids") from None
        return request

    around(processor_class, "__init__", __init__)
    around(processor_class, "process_inputs", process_inputs)
    gate.require_leading_parameters(processor_class.process_inputs, "self", "request_id", "prompt", "params")


def refuse_beams(request_class: Any, error: Callable[..., Exception]) -> None:
    """Make a request class reject beam search with ``reprise_`` keys, which its subrequests drop."""

    def to_beam_search_params(native: Callable[..., Any], self: Any, *args: Any, **kwargs: Any) -> Any:
        if any(key.startswith(PREFIX) for key in self.vllm_xargs or {}):
            counts.refused += 1
            raise error("reprise: beam search forces and records nothing", parameter="use_beam_search")
        return native(self, *args, **kwargs)

    around(request_class, "to_beam_search_params", to_beam_search_params)


def refuse_contradictions(params: Any, call: Call | None) -> None:
    """Reject sampling parameters that conflict with forcing or recording."""
    if call is None:
        return
    if params.n != 1:
        raise Refusal(f"n is {params.n}, but must be 1 where tokens or routes are forced or recorded", "n")
    if call.tokens is None:
        return
    for field in ("structured_outputs", "bad_words", "repetition_detection", "thinking_token_budget"):
        if getattr(params, field, None):
            raise Refusal(f"{field} is set, which contradicts recorded tokens. Remove it.", field)


def refuse_seed(server: Server, sampling: Any) -> None:
    """Reject seeds on the V1 CPU runner, where they crash the engine during chunked prefill."""
    if server.cpu and server.runner == "v1" and sampling.seed is not None:
        raise Refusal("seed ends the engine of the V1 CPU runner when the prompt is chunked. Remove it.", "seed")


def refuse_cut_trace(asked: int, sampling: Any) -> None:
    """Reject forced ids that vLLM silently truncates to max_tokens or the context length."""
    if not asked:
        return
    left = min(len(sampling.trace_decode_token_ids), sampling.max_tokens)
    if left < asked:
        raise Refusal(
            f"trace_decode_token_ids holds {asked} ids, but max_tokens and max_model_len leave room for {left}",
            "trace_decode_token_ids",
        )


def admit(call: Call, server: Server, sampling: Any, prompt: int) -> None:
    """Validate a call, and disable its stop conditions if it forces tokens.

    ``prompt`` is the number of prompt tokens. Raises Refusal.
    """
    if server.speculative:
        raise Refusal("speculative decoding is on, but drafts have no recorded tokens or routes. Start the server without it.", _first_key(call))
    if call.tokens is not None:
        _check_tokens(call.tokens, server, sampling, prompt)
        for field, value in _no_stop_conditions().items():
            setattr(sampling, field, value)
    if call.routes is not None:
        _check_routes(call, server, sampling, prompt)
    if call.record is not None:
        _check_record(call.record, server)


def _first_key(call: Call) -> str:
    return TOKENS if call.tokens is not None else ROUTES if call.routes is not None else RECORD


def _check_tokens(tokens: list[int], server: Server, sampling: Any, prompt: int) -> None:
    if server.runner == "v2":
        raise Refusal(
            f"{TOKENS} is for the V1 runner, but this server runs V2. "
            "Start it with --enable-trace-replay, and send trace_decode_token_ids to /inference/v1/generate.",
            TOKENS,
        )
    outside = [t for t in tokens if not 0 <= t < server.vocabulary]
    if outside:
        raise Refusal(f"token ids {outside[:8]} are outside the vocabulary of {server.vocabulary}", TOKENS)
    if sampling.max_tokens != len(tokens):
        raise Refusal(
            f"max_tokens is {sampling.max_tokens}, but must equal the {len(tokens)} recorded tokens "
            "(the server may have lowered it to the room left in the context)",
            "max_tokens",
        )
    if prompt + len(tokens) > server.max_model_len:
        raise Refusal(
            f"the prompt ({prompt} tokens) and the recorded output ({len(tokens)}) exceed max_model_len ({server.max_model_len})",
            TOKENS,
        )
    if sampling.trace_decode_token_ids:
        raise Refusal(f"{TOKENS} and trace_decode_token_ids are both set. Remove one of them.", TOKENS)


def _no_stop_conditions() -> dict[str, Any]:
    """The sampling fields that disable EOS, stop strings and stop ids, so that the output has its recorded length."""
    return {
        "min_tokens": 0,
        "ignore_eos": True,
        "stop": [],
        "stop_token_ids": [],
        "_eos_token_id": None,
        "_all_stop_token_ids": set(),
    }


def _check_routes(call: Call, server: Server, sampling: Any, prompt: int) -> None:
    output = call.tokens or sampling.trace_decode_token_ids
    if not output:
        raise Refusal(f"routes are forced together with tokens only. Add {TOKENS}, or trace_decode_token_ids on the V2 runner.", ROUTES)
    routes.require(server.routes_dir, str(call.routes), server.layout, prompt + len(output) - 1)


def record_unasked(request: Any, request_id: str, server: Server) -> None:
    """Record a call's routes under its request id, if possible and it supplies no name."""
    sampling = request.sampling_params
    asked = sampling.extra_args or {}
    if RECORD not in asked and server.layout.experts and not server.speculative and sampling.n == 1:
        sampling.extra_args = {**asked, RECORD: routes.name_of(request_id)}


def _check_record(name: str, server: Server) -> None:
    if not server.record_routes or server.routes_dir is None:
        raise Refusal("this server records no routes. Start it with REPRISE_RECORD_ROUTES=1 and REPRISE_ROUTES_DIR.", RECORD)
    if not server.layout.experts:
        raise Refusal("this model has no experts", RECORD)
    try:
        taken = server.routes_dir.exists(name)
    except ValueError as error:
        raise Refusal(str(error), RECORD) from None
    if taken:
        raise Refusal(f"a route table {name!r} exists already. Choose another name.", RECORD)
