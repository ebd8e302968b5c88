"""Force experts in one Triton kernel, in place.

A CUDA graph holds the override in every MoE layer of every pass, forced or not. As tensor
operations, it would add a dozen kernels to each layer. Here a row that is not forced costs one load.
"""

from __future__ import annotations

from typing import Any

import triton
import triton.language as tl

from .rule import WeightRule


@triton.jit  # type: ignore[untyped-decorator]
def _force_experts(
    logits: tl.tensor,
    logits_row_stride: int,
    logits_column_stride: int,
    weights: tl.tensor,
    weights_row_stride: int,
    weights_column_stride: int,
    ids: tl.tensor,
    ids_row_stride: int,
    ids_column_stride: int,
    forced: tl.tensor,
    forced_row_stride: int,
    forced_column_stride: int,
    SCALE: tl.constexpr,
    SOFTMAX: tl.constexpr,
    RENORMALIZE: tl.constexpr,
    EXPERTS: tl.constexpr,
    PADDED_EXPERTS: tl.constexpr,
    TOP_K: tl.constexpr,
    PADDED_TOP_K: tl.constexpr,
) -> None:
    """Each program handles one row, in float32. Triton's ranges need a power of two, so they are padded."""
    row = tl.program_id(0).to(tl.int64)
    slots = tl.arange(0, PADDED_TOP_K)
    is_slot = slots < TOP_K
    forced_ids = tl.load(forced + row * forced_row_stride + slots * forced_column_stride, is_slot, -1).to(tl.int32)

    # A row is forced as a whole or not at all.
    if tl.max(forced_ids, 0) >= 0:
        row_logits = logits + row * logits_row_stride
        forced_logits = tl.load(row_logits + forced_ids * logits_column_stride, is_slot, 0.0).to(tl.float32)
        forced_logits = tl.where(is_slot, forced_logits, float("-inf"))

        if not SOFTMAX:
            scores = tl.sigmoid(forced_logits)
        elif RENORMALIZE:
            # The sum over all experts would cancel out.
            scores = tl.exp(forced_logits - tl.max(forced_logits, 0))
        else:
            experts = tl.arange(0, PADDED_EXPERTS)
            is_expert = experts < EXPERTS
            all_logits = tl.load(row_logits + experts * logits_column_stride, is_expert, 0.0).to(tl.float32)
            all_logits = tl.where(is_expert, all_logits, float("-inf"))
            max_logit = tl.max(all_logits, 0)
            scores = tl.exp(forced_logits - max_logit) / tl.sum(tl.exp(all_logits - max_logit), 0)

        if RENORMALIZE:
            scores = scores / tl.sum(scores, 0)

        # A store converts to the type of its tensor.
        tl.store(weights + row * weights_row_stride + slots * weights_column_stride, scores * SCALE, is_slot)
        tl.store(ids + row * ids_row_stride + slots * ids_column_stride, forced_ids, is_slot)


def select(rule: WeightRule, logits: Any, weights: Any, ids: Any, forced: Any) -> tuple[Any, Any]:
    """Overwrite the rows of ``weights`` and ``ids`` for which ``forced`` is not NATIVE, and return both.

    Raises ValueError if the shapes disagree, since a kernel would read past the end of a tensor.
    """
    rows, top_k = ids.shape
    if rows > len(forced):
        raise ValueError(f"reprise: a pass has {rows} rows, but the buffer of forced experts has only {len(forced)}")
    if len(logits) != rows or weights.shape != ids.shape or forced.shape[1] != top_k:
        shapes = ", ".join(str(list(tensor.shape)) for tensor in (logits, weights, ids, forced))
        raise ValueError(f"reprise: the shapes of a router's logits, weights, ids and forced ids disagree: {shapes}")

    experts = logits.shape[1]
    _force_experts[(rows,)](
        logits, *logits.stride(),
        weights, *weights.stride(),
        ids, *ids.stride(),
        forced, *forced.stride(),
        SCALE=float(rule.scale),
        SOFTMAX=rule.scoring == "softmax",
        RENORMALIZE=bool(rule.renormalize),
        EXPERTS=experts,
        PADDED_EXPERTS=triton.next_power_of_2(experts),
        TOP_K=top_k,
        PADDED_TOP_K=triton.next_power_of_2(top_k),
        num_warps=1,
    )
    return weights, ids
