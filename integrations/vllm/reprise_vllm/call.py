"""Parse a request's ``reprise_`` arguments.

They arrive in ``vllm_xargs`` (completions, chat, responses, messages) or in
``sampling_params.extra_args`` (the token endpoint). vLLM puts both into ``extra_args``. SGLang
has ``custom_params`` for them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

PREFIX = "reprise_"
TOKENS = PREFIX + "tokens"
ROUTES = PREFIX + "routes"
RECORD = PREFIX + "record"


class Refusal(ValueError):
    """The request cannot be served exactly; ``key`` is the offending field.

    The message is one line, because clients quote it in their own.
    """

    def __init__(self, message: str, key: str) -> None:
        super().__init__(f"reprise: {message}")
        self.key = key


@dataclass(frozen=True)
class Call:
    """The ``reprise_`` arguments of one request."""

    tokens: list[int] | None
    """Output ids to force, one for each output position."""

    routes: str | None
    """Name of the route table to force."""

    record: str | None
    """Name under which this call's routes are saved."""


def parse(extra_args: Mapping[str, Any] | None) -> Call | None:
    """Parse the ``reprise_`` keys in a request's extra arguments, or return None.

    Raises Refusal for unknown keys and wrong types. A misspelt key would otherwise run unforced and
    look like a replay.
    """
    options = {k: v for k, v in (extra_args or {}).items() if k.startswith(PREFIX)}
    if not options:
        return None
    for key in options:
        if key not in (TOKENS, ROUTES, RECORD):
            raise Refusal(f"unknown key {key}. Use {TOKENS}, {ROUTES} or {RECORD}.", key)
    return Call(_token_ids(options.get(TOKENS)), _name(options, ROUTES), _name(options, RECORD))


def _token_ids(value: Any) -> list[int] | None:
    if value is None:
        return None
    # isinstance() would accept True, which is not a token id.
    if not isinstance(value, list) or not value or not all(type(t) is int for t in value):
        raise Refusal(f"{TOKENS} must be a non-empty list of integers", TOKENS)
    return value


def _name(values: Mapping[str, Any], key: str) -> str | None:
    value = values.get(key)
    if value is not None and not isinstance(value, str):
        raise Refusal(f"{key} must be a name, not {type(value).__name__}", key)
    return value
