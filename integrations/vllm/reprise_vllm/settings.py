"""Plug-in settings from the server's environment.

They are read on use and never cached across a fork, so a worker sees its parent's values.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Settings:
    """Optional features, all off by default. Token forcing needs none of them."""

    routes_dir: Path | None
    """REPRISE_ROUTES_DIR: the folder of route tables. If unset, experts are not forced."""

    record_routes: bool
    """REPRISE_RECORD_ROUTES=1: save the routes of calls that carry ``reprise_record``."""

    record_all: bool
    """REPRISE_RECORD_ROUTES=all: save every call's routes under its request id."""

    pass_log: Path | None
    """REPRISE_PASS_LOG: append one JSON line for every engine pass."""


def read(environment: Mapping[str, str]) -> Settings:
    """Parse the settings. Raises ValueError for an invalid value, or recording without a folder."""
    routes_dir = environment.get("REPRISE_ROUTES_DIR")
    pass_log = environment.get("REPRISE_PASS_LOG")
    record = environment.get("REPRISE_RECORD_ROUTES") or "0"
    if record not in ("0", "1", "all"):
        raise ValueError(f"reprise: REPRISE_RECORD_ROUTES must be 0, 1 or all, but is {record!r}.")
    if record != "0" and not routes_dir:
        raise ValueError("reprise: REPRISE_RECORD_ROUTES is set, but REPRISE_ROUTES_DIR is not.\n  Set that to a folder for the route tables.")
    return Settings(
        routes_dir=Path(routes_dir) if routes_dir else None,
        record_routes=record != "0",
        record_all=record == "all",
        pass_log=Path(pass_log) if pass_log else None,
    )


def current() -> Settings:
    """The settings of this process."""
    return read(os.environ)
