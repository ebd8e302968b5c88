"""Reprise's SGLang plug-in: the server side of an exact replay.

A request's ``custom_params`` may carry recorded output ids (``reprise_tokens``) and the name of
recorded expert routes (``reprise_routes``). The engine computes as usual; only the selected tokens
and experts are replaced. Requests without these keys pass through untouched.

The modules that do not depend on the server are links to those of the vLLM plug-in. An installed
package holds copies of them.
"""

from __future__ import annotations

from typing import Any

from . import hooks

__version__ = "0.21.0.dev0"

SERVER = "SGLang"
"""The server's name, for the linked modules."""


def register() -> None:
    """The entry point, which SGLang calls once in each process. It imports nothing of SGLang.

    SGLang logs the exception of a plug-in, or of a hook in its ``HookRegistry``, and serves without
    it. So the hooks are set here, and a failure ends the process.
    """
    try:
        hooks.on_import("sglang.srt.managers.tokenizer_manager", _admission)
        hooks.on_import("sglang.srt.entrypoints.http_server", _status)
        hooks.on_import("sglang.srt.managers.scheduler", _engine)
    except Exception as error:
        raise SystemExit(f"the plug-in reprise cannot be loaded: {error}") from error


def _admission(module: Any) -> None:
    from . import admission

    admission.install(module.TokenizerManager)


def _status(module: Any) -> None:
    from . import status

    status.install(module)


def _engine(module: Any) -> None:
    from . import engine

    engine.install(module.Scheduler)
