"""Route tables on disk: the experts for every position of a call.

A table is a ``.npy`` file of integer ids with shape [positions, layers, top_k]. Row i is position i
of prompt + output, and it covers all hidden layers in order, as vLLM's returned routes do. A call
with P prompt and N output tokens computes P + N - 1 positions. Each layer's entry is either all -1
(native) or distinct expert ids; layers without experts hold zeros.

Requests only name a table, which is read from the server's folder.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from tokenize import TokenError
from zipfile import BadZipFile

import numpy as np
import numpy.typing as npt

from .call import ROUTES, Refusal

Table = npt.NDArray[np.integer]

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,199}")


def name_of(request_id: str) -> str:
    """Turn a request id into a table name, replacing unsafe characters with ``_``."""
    return re.sub(r"[^A-Za-z0-9_.-]", "_", request_id)[:200]


@dataclass(frozen=True)
class Layout:
    """The routing shape of a model."""

    layers: int
    top_k: int
    experts: int


class RouteFiles:
    """The tables of one folder, by name."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def path(self, name: str) -> Path:
        """Return a table's path. Raises ValueError for a name that could escape the folder."""
        if not _NAME.fullmatch(name):
            raise ValueError(f"{name!r} is not a name of letters, digits, '_', '-' and '.'")
        return self._folder / f"{name}.npy"

    def exists(self, name: str) -> bool:
        return self.path(name).exists()

    def open(self, name: str) -> Table:
        """Memory-map a table. Raises ValueError or OSError if it is missing or unreadable."""
        try:
            table = np.load(self.path(name), mmap_mode="r", allow_pickle=False)
        except (EOFError, BadZipFile, TokenError):
            raise ValueError(f"{name}.npy is empty or damaged") from None
        if not isinstance(table, np.ndarray):
            table.close()
            raise ValueError(f"{name}.npy is an archive, not one array")
        return table

    def save(self, name: str, table: Table) -> None:
        """Write a table atomically, by renaming a temporary file."""
        path = self.path(name)
        temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp")
        with temporary.open("wb") as file:
            np.save(file, table, allow_pickle=False)
        os.replace(temporary, path)


def require(files: RouteFiles | None, name: str, layout: Layout, positions: int) -> None:
    """Raise Refusal unless the named table can be forced on a call that computes ``positions``."""
    if files is None:
        raise Refusal("this server forces no experts. Start it with REPRISE_ROUTES_DIR set to the folder of the route tables.", ROUTES)
    if not layout.experts:
        raise Refusal("this model has no experts", ROUTES)
    try:
        table = files.open(name)
    except (OSError, ValueError) as error:
        raise Refusal(f"no route table {name!r} can be read: {_plain(error)}", ROUTES) from None
    wrong = check(table, layout, positions)
    if wrong:
        raise Refusal(f"route table {name!r} {wrong}", ROUTES)


def _plain(error: Exception) -> str:
    """Describe an error without revealing the server's paths."""
    return error.strerror or "unreadable" if isinstance(error, OSError) else str(error)


def check(table: Table, layout: Layout, positions: int) -> str | None:
    """Return why ``table`` does not fit a call that computes ``positions``, or None if it fits."""
    if table.dtype.kind not in "iu":
        return f"holds {table.dtype}, but must hold integers"
    if table.ndim != 3:
        return f"has {table.ndim} dimensions, but must have the shape [positions, layers, top_k]"
    if table.shape[0] != positions:
        return f"covers {table.shape[0]} positions, but this call computes {positions}"
    if table.shape[1:] != (layout.layers, layout.top_k):
        return (
            f"has {table.shape[1]} layers of top {table.shape[2]}, "
            f"but the model has {layout.layers} of top {layout.top_k}"
        )
    return _check_ids(np.asarray(table, dtype=np.int32), layout.experts)


def _check_ids(ids: npt.NDArray[np.int32], experts: int) -> str | None:
    if bool((ids < -1).any()) or bool((ids >= experts).any()):
        return f"holds ids outside -1..{experts - 1}"
    hole = ids < 0
    if bool((hole.any(-1) & ~hole.all(-1)).any()):
        return "has rows that are native in part, but -1 must fill a whole row of a layer"
    ordered = np.sort(ids, axis=-1)
    repeated = (ordered[..., 1:] == ordered[..., :-1]).any(-1)
    # -1 repeats in holes, 0 in layers without experts.
    filler = hole.all(-1) | (ids == 0).all(-1)
    if bool((repeated & ~filler).any()):
        return "names an expert twice in one row"
    return None
