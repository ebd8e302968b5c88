"""The weight rule of each of vLLM's routers.

Routers with an unknown formula are rejected. A startup check confirms that the formula reproduces
each router's own weights.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from .gate import cannot_force_experts
from .rule import WeightRule as WeightRule


def rule_for(router: Any) -> WeightRule:
    """Return the rule for a vLLM router, based on its class. Raises UnsupportedServer."""
    kind = type(router).__name__
    rules = {
        "CPURouter": _cpu,
        "FusedTopKRouter": _plain,
        "FusedTopKBiasRouter": _biased,
        "GroupedTopKRouter": _grouped,
    }
    if kind not in rules:
        raise cannot_force_experts(f"the weights of {kind} cannot be computed")
    if router.scoring_func not in ("softmax", "sigmoid"):
        raise cannot_force_experts(f"{kind} scores by {router.scoring_func}, and not by softmax or sigmoid")
    if getattr(router, "num_fused_shared_experts", 0):
        raise cannot_force_experts(f"{kind} appends shared experts to the routed ones")
    return rules[kind](router)


def _plain(router: Any) -> WeightRule:
    softmax = router.scoring_func == "softmax"
    return WeightRule(router.scoring_func, router.renormalize, from_scores=not softmax)


def _biased(router: Any) -> WeightRule:
    if router._hash_indices_table is not None or router.bias_vl is not None:
        raise cannot_force_experts("this router chooses experts by token id")
    return WeightRule(router.scoring_func, router.renormalize, router.routed_scaling_factor)


def _grouped(router: Any) -> WeightRule:
    groups, experts = router.num_expert_group, router.global_num_experts
    if experts <= groups or experts % groups:
        # vLLM then falls back to other formulas, without scoring function or scale.
        raise cannot_force_experts(f"{experts} experts do not divide into {groups} groups")
    return WeightRule(router.scoring_func, router.renormalize, router.routed_scaling_factor, upcast=False)


def _cpu(router: Any) -> WeightRule:
    if router.custom_routing_function is not None:
        raise cannot_force_experts("this model has a routing function of its own")
    if router._hash_indices_table is not None:
        raise cannot_force_experts("this router chooses experts by token id")
    if router.use_grouped_topk:
        return replace(_grouped(router), upcast=True)
    if router.scoring_func != "softmax":
        raise cannot_force_experts(f"CPURouter without groups scores by softmax only, not {router.scoring_func}")
    return replace(_plain(router), upcast=False)
