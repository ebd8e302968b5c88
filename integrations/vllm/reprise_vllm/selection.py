"""Choose how a device forces experts: a GPU by the kernel, and any other by the formula."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import torch

from . import rule as formula
from .gate import cannot_force_experts
from .rule import WeightRule
from .table import NATIVE

Select = Callable[[WeightRule, Any, Any, Any, Any], tuple[Any, Any]]
"""Maps a rule, logits, weights, ids and forced ids to weights and ids. It may overwrite the given ones."""


def for_device(device: Any) -> Select:
    """Return the function that forces experts on a device. Torch calls AMD's GPUs "cuda" too."""
    if torch.device(device).type != "cuda":
        return formula.select

    from . import kernel  # a server for CPUs may lack Triton

    return kernel.select


def check(select: Select, rule: WeightRule, logits: Any, weights: Any, ids: Any) -> None:
    """Raise UnsupportedServer unless ``select`` agrees with the formula on a router's own output.

    The forced ids are not the router's, so a kernel that does nothing fails too.
    """
    if select is formula.select:
        return

    forced = ((ids.long() + 1) % logits.shape[1]).to(torch.int16)
    forced[::3] = NATIVE

    # The kernel computes in float32, whatever the router does.
    formula_weights, formula_ids = formula.select(replace(rule, upcast=True), logits, weights, ids.long(), forced)
    kernel_weights, kernel_ids = select(rule, logits, weights.clone(), ids.clone(), forced)

    if not torch.equal(kernel_ids.long(), formula_ids):
        raise cannot_force_experts("the plug-in's kernel writes wrong experts on this GPU")

    # The tolerance is relative, because the weights of many experts are small. It covers the rounding of exp.
    tolerance = max(1e-4, 2 * torch.finfo(weights.dtype).eps)
    if not torch.allclose(kernel_weights.float(), formula_weights.float(), rtol=tolerance, atol=1e-7):
        raise cannot_force_experts("the plug-in's kernel computes wrong weights on this GPU")
