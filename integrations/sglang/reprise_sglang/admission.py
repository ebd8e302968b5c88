"""Reject requests that cannot be replayed exactly, before they are queued.

Wraps the ``TokenizerManager`` in the API process, where a ValueError becomes status 400. The limit
and ``ignore_eos`` of a request stay as they were sent, because SGLang reserves memory by them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from . import config, routes, settings
from .call import RECORD, TOKENS, Call, Refusal, parse
from .wrapping import around

ADMITTED = "admitted_by_reprise"
"""The key of ``custom_params`` that tells the scheduler that a request was checked here."""

_GRAMMARS = ("json_schema", "regex", "ebnf", "structural_tag")
# Logprobs and masks come from inside the sampler, and would describe the token that it drew.
_UNSUPPORTED = ("return_logprob", "return_sampling_mask", "input_embeds", "mm_inputs", "session_params")


@dataclass
class Admissions:
    """Request counts of this API process."""

    admitted: int = 0
    refused: int = 0


counts = Admissions()


def install(manager_class: Any) -> None:
    around(manager_class, "_validate_one_request", _validate, "obj", "input_ids")
    around(manager_class, "_create_tokenized_object", _tokenized, "obj")


@contextmanager
def _counting() -> Iterator[None]:
    try:
        yield
    except Refusal:
        counts.refused += 1
        raise


def _validate(native: Callable[..., None], manager: Any, obj: Any, input_ids: Any, **kwargs: Any) -> None:
    """Refuse the shortened prompt of ``--allow-auto-truncate``."""
    sent = len(input_ids or ())
    native(manager, obj, input_ids, **kwargs)
    if len(input_ids or ()) == sent:
        return
    params = obj.sampling_params.get("custom_params")
    with _counting():
        if isinstance(params, dict) and parse(params):
            raise Refusal(f"the server would cut the prompt of {sent} tokens to {len(input_ids)}", "input_ids")


def _tokenized(native: Callable[..., Any], manager: Any, *args: Any, **kwargs: Any) -> Any:
    request = native(manager, *args, **kwargs)
    sampling = request.sampling_params
    with _counting():
        call = parse(sampling.custom_params)
        if call is None:
            return request
        admit(call, request, manager.model_config)
    counts.admitted += 1
    sampling.custom_params = {**sampling.custom_params, ADMITTED: True}
    sampling.stop_strs = []  # a stream would hold back text that begins one of them
    return request


def admit(call: Call, request: Any, model_config: Any) -> None:
    """Raise Refusal unless SGLang's tokenized request can be forced."""
    if call.record is not None:
        raise Refusal(f"{RECORD} is for vLLM. Ask SGLang with return_routed_experts.", RECORD)
    if call.tokens is None:
        raise Refusal(f"routes are forced together with tokens only. Add {TOKENS}.", TOKENS)
    features = config.against_tokens()
    if features:
        raise Refusal(f"tokens cannot be forced with {features}", TOKENS)
    _check_options(request)
    outside = [t for t in call.tokens if not 0 <= t < model_config.vocab_size]
    if outside:
        raise Refusal(f"token ids {outside[:8]} are outside the vocabulary of {model_config.vocab_size}", TOKENS)
    require_room(call.tokens, request.sampling_params.max_new_tokens)
    if call.routes is not None:
        folder = settings.current().routes_dir
        files = routes.RouteFiles(folder) if folder else None
        routes.require(files, call.routes, config.layout_of(model_config), len(request.input_ids) + len(call.tokens) - 1)


def _check_options(request: Any) -> None:
    sampling = request.sampling_params
    if not hasattr(request, "return_logprob"):
        raise Refusal("this request generates no tokens", TOKENS)
    for field in ("n", "beam_width"):
        if (getattr(sampling, field) or 1) != 1:
            raise Refusal(f"{field} is {getattr(sampling, field)}, but must be 1 where tokens are forced", field)
    for field in _GRAMMARS:
        if getattr(sampling, field):
            raise Refusal(f"{field} is set, which contradicts recorded tokens. Remove it.", field)
    for field in _UNSUPPORTED:
        if getattr(request, field):
            raise Refusal(f"{field} is not supported with {TOKENS}", field)


def require_room(tokens: list[int], limit: int | None) -> None:
    """Raise Refusal if the request's limit would cut the recorded output."""
    if limit is not None and limit < len(tokens):
        raise Refusal(
            f"{TOKENS} holds {len(tokens)} ids, but max_tokens, the context and the KV cache leave room for {limit}",
            "max_tokens",
        )
