"""Attach the plug-in to a runner once its model is loaded.

Only ``load_model`` is wrapped on the class. Everything else is wrapped on the instance, so active
features can be listed and processes without a model stay untouched.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .wrapping import around


def after_load(runner_class: Any, arm: Callable[[Any], Any]) -> None:
    """Call ``arm(runner)`` once, after the runner's model is loaded."""

    def load_model(native: Callable[..., Any], self: Any, *args: Any, **kwargs: Any) -> Any:
        result = native(self, *args, **kwargs)
        if getattr(self, "reprise", None) is None:
            self.reprise = arm(self)
        return result

    around(runner_class, "load_model", load_model)
