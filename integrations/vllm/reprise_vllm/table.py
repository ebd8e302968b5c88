"""The current pass's routes, at a fixed address in device memory.

CUDA graphs capture tensor addresses, so the table is allocated once and overwritten in place.
"""

from __future__ import annotations

import ctypes
from collections.abc import Mapping
from typing import Any

import numpy as np
import torch

from .batch import Batch
from .routes import Layout, Table
from .staging import staging

NATIVE = -1


def _buffer(rows: int, layout: Layout, device: Any) -> Any:
    """int16 [rows, layers, top_k] of NATIVE."""
    return torch.full((rows, layout.layers, layout.top_k), NATIVE, dtype=torch.int16, device=device)


class ForcedRoutes:
    """A buffer int16 [rows, layers, top_k] on the device; NATIVE where the router decides."""

    def __init__(self, rows: int, layout: Layout, device: Any) -> None:
        self.buffer = _buffer(rows, layout, device)
        self._row, self._device = (layout.layers, layout.top_k), self.buffer.device
        self._row_bytes = 2 * layout.layers * layout.top_k
        self._place = self.buffer[:0]  # kept, since most passes have as many rows as the one before
        self._placed = self._written = 0
        self.active = False
        """Whether any row of this pass is forced."""

    def fill(self, batch: Batch, tables: Mapping[str, Table]) -> int:
        """Overwrite the buffer with the rows of a pass; returns the number of forced positions x layers.

        Positions past the end of a table and padding rows are native.
        """
        parts: list[tuple[int, Table]] = []  # (first row, routes starting at that row)
        for rows in batch:
            table = tables.get(rows.request)
            if table is not None and len(part := table[rows.position : rows.position + rows.stop - rows.start]):
                parts.append((rows.start, part))
        return self.write(parts)

    def write(self, parts: list[tuple[int, Table]]) -> int:
        """Like ``fill``, given the routes that start at each row, in the order of the rows."""
        end = parts[-1][0] + len(parts[-1][1]) if parts else 0
        forced = self._write(parts, max(end, self._written))
        self._written, self.active = end, forced > 0
        return forced

    def write_packed(self, packed: bytes) -> int:
        """Like ``write``, given all rows as little-endian int16. It needs no numpy, which shows in small passes."""
        end = len(packed) // self._row_bytes
        rows = max(end, self._written)
        packed = packed.ljust(rows * self._row_bytes, b"\xff")
        staged = self._stage(rows)
        ctypes.memmove(staged.data_ptr(), packed, rows * self._row_bytes)
        self._place.copy_(staged, non_blocking=True)
        signs = packed[1 :: 2 * self._row[1]]  # of each layer's first expert
        forced = len(signs) - signs.count(0xFF)
        self._written, self.active = end if forced else 0, forced > 0
        return forced

    def _write(self, parts: list[tuple[int, Table]], rows: int) -> int:
        """Overwrite the first rows of the buffer; returns the number of forced choices."""
        if not rows:
            return 0
        staged = self._stage(rows)
        view = staged.numpy()
        if sum(len(part) for _, part in parts) < rows:
            view[...] = NATIVE
        for start, part in parts:
            view[start : start + len(part)] = part
        self._place.copy_(staged, non_blocking=True)
        if view.min() >= 0:  # the usual case, and quicker than a count
            return rows * self._row[0]
        return int(np.count_nonzero(view[:, :, 0] >= 0))

    def _stage(self, rows: int) -> Any:
        """Let ``_place`` be the first rows of the buffer, and return a host tensor for them."""
        if rows != self._placed:
            self._place, self._placed = self.buffer[:rows], rows
        return staging((rows, *self._row), torch.int16, self._device)


class SeenRoutes:
    """The logical expert ids chosen in this pass, and each recorded call's routes so far."""

    def __init__(self, rows: int, layout: Layout, device: Any) -> None:
        self._layout = layout
        self.buffer = _buffer(rows, layout, device)
        self._calls: dict[str, list[tuple[int, Table]]] = {}  # (first position, routes starting there)

    @property
    def active(self) -> bool:
        """Whether any call is being recorded."""
        return bool(self._calls)

    def begin(self, request: str) -> None:
        """Start recording a call. A resumed call may be added again."""
        self._calls.setdefault(request, [])

    def collect(self, batch: Batch) -> None:
        """Copy the recorded calls' rows after the forward pass. Synchronizes with the device."""
        recorded = [rows for rows in batch if rows.request in self._calls]
        if not recorded:
            return
        seen = self.buffer[: batch.rows].cpu().numpy()
        for rows in recorded:
            self._calls[rows.request].append((rows.position, seen[rows.start : rows.stop].copy()))

    def end(self, request: str) -> Table | None:
        """The routes of a finished call, up to the last position computed; None if it was not recorded.

        Positions that were never computed are NATIVE.
        """
        parts = self._calls.pop(request, None)
        if parts is None:
            return None
        positions = max((first + len(part) for first, part in parts), default=0)
        smallest = np.int8 if self._layout.experts <= 128 else np.int16
        table = np.full((positions, self._layout.layers, self._layout.top_k), NATIVE, smallest)
        for first, part in parts:
            table[first : first + len(part)] = part
        return table
