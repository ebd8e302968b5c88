"""Wrap one of the server's functions, after checking its signature."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from . import gate


def around(owner: Any, name: str, hook: Callable[..., Any], *parameters: str) -> None:
    """Make ``owner.name(...)`` call ``hook(native, ...)``. The owner is a class, an instance or a module.

    Raises UnsupportedServer if the function or one of the named parameters is missing.
    """
    gate.require_attributes(owner, name)
    native = getattr(owner, name)
    gate.require_parameters(native, *parameters)

    @functools.wraps(native)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        return hook(native, *args, **kwargs)

    setattr(owner, name, wrapper)
