"""Check that the server's internals have the expected signatures.

The hooks rely on private methods that may change with any release. A renamed parameter must stop
the server at startup rather than corrupt a replay later.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from . import SERVER


class UnsupportedServer(RuntimeError):
    """The plug-in does not support this server version, model or setting."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"reprise: {reason}")


def cannot_force_experts(reason: str) -> UnsupportedServer:
    """Return the error for a model whose experts cannot be forced."""
    return UnsupportedServer(f"experts cannot be forced, because {reason}.\n  Start without REPRISE_ROUTES_DIR.")


def unsupported_version(evidence: str) -> UnsupportedServer:
    """Return the error for a server that lacks something which the plug-in uses."""
    return UnsupportedServer(
        f"{evidence}, so this version of {SERVER} is not supported.\n"
        "  Use a version that the plug-in's README lists, or uninstall the plug-in."
    )


def require_parameters(function: Callable[..., Any], *names: str) -> None:
    """Raise UnsupportedServer unless ``function`` has the named parameters."""
    have = list(inspect.signature(function).parameters)
    missing = [name for name in names if name not in have]
    if missing:
        where = getattr(function, "__qualname__", repr(function))
        raise unsupported_version(f"{where} has no parameter {', '.join(missing)} (it has {', '.join(have)})")


def require_leading_parameters(function: Callable[..., Any], *names: str) -> None:
    """Raise UnsupportedServer unless ``function`` begins with the named parameters, which a hook takes by position."""
    require_parameters(function, *names)

    leading = list(inspect.signature(function).parameters)[: len(names)]
    if leading != list(names):
        where = getattr(function, "__qualname__", repr(function))
        raise unsupported_version(f"{where} begins with the parameters {', '.join(leading)}, and not with {', '.join(names)}")


def require_attributes(thing: object, *names: str) -> None:
    """Raise UnsupportedServer unless the object or class has the named attributes."""
    missing = [name for name in names if not hasattr(thing, name)]
    if missing:
        kind = thing if isinstance(thing, type) else type(thing)
        raise unsupported_version(f"{kind.__name__} has no {', '.join(missing)}")
