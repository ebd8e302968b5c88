"""Force experts by wrapping each router's selection.

The wrapper runs after the router has computed ids and weights, but before vLLM captures returned
routes and maps logical to physical experts (EPLB), so both see the forced ids. Kernels that route
internally bypass it and are rejected at startup.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

import torch

from . import gate, selection
from .rule import WeightRule
from .table import ForcedRoutes, SeenRoutes
from .weights import rule_for


@dataclass
class BoundRouters:
    """A model's wrapped routers."""

    layers: list[int]
    kind: str
    rule: WeightRule
    weight_error: float
    """Largest difference between the rule and the routers' own weights, at the self-check."""
    calls: int = field(default=0)
    """Router calls in the current pass. Eager mode only, since graph replays skip the wrapper."""


def find(model: Any) -> list[Any]:
    """The MoE layers of a model, in order; empty for a dense model."""
    from vllm.model_executor.layers.fused_moe.layer import MoERunner

    layers = [module for module in model.modules() if isinstance(module, MoERunner)]
    return sorted(layers, key=lambda layer: int(layer.layer_id))


def is_modular(layer: Any) -> bool:
    """Whether a layer's router runs outside its kernel."""
    from vllm.model_executor.layers.fused_moe.router.base_router import BaseRouter

    return isinstance(layer.router, BaseRouter) and not layer._quant_method.is_monolithic


def refuse_fused_decode(config: Any, model: Any) -> None:
    """Reject the decode paths of vLLM 0.36 that skip a modular layer's router, which a graph's replay would hide.

    Their kernels take the gate's weights (``models/deepseek_v41/amd/mono_decode.py``, ``models/minimax_m3/amd/glue``).
    """
    if getattr(getattr(config, "kernel_config", None), "monokernel", False):
        raise gate.UnsupportedServer("--monokernel routes inside its decode kernels.\n  Start without it to force experts.")
    if any(getattr(module, "m3_glue", None) is not None for module in model.modules()):
        raise gate.cannot_force_experts("MiniMax M3 routes inside its decode kernels on this GPU")


def bind(
    layers: list[Any], hidden_size: int, dtype: Any, device: Any, forced: ForcedRoutes, seen: SeenRoutes | None, graphs: bool
) -> BoundRouters:
    """Wrap the routers of ``layers``, or raise UnsupportedServer without wrapping any.

    With ``graphs``, the override always runs. Otherwise passes without forced rows skip it.
    """
    rules, error = [], 0.0
    for layer in layers:
        if not is_modular(layer):
            raise gate.UnsupportedServer(
                f"layer {layer.layer_id} routes inside its kernel ({type(layer._quant_method).__name__}).\n"
                "  Choose another --moe-backend to force experts."
            )
        gate.require_attributes(layer.router, "_compute_routing")
        gate.require_leading_parameters(layer.router._compute_routing, "hidden_states", "router_logits", "indices_type")
        rules.append(rule_for(layer.router))
        error = max(error, _self_check(layer.router, rules[-1], hidden_size, dtype, device))
    # Weights are in 0..1. Rounding causes a few ulps of error, a wrong formula far more.
    if error > max(1e-5, 4 * torch.finfo(dtype).eps):
        raise gate.cannot_force_experts(f"the routers' own weights differ from the stated rule by {error:.3g}")
    bound = BoundRouters([int(x.layer_id) for x in layers], type(layers[0].router).__name__, rules[0], error)
    if seen is not None:
        dense = [layer for layer in range(seen.buffer.shape[1]) if layer not in bound.layers]
        seen.buffer[:, dense] = 0
    for layer, rule in zip(layers, rules):
        wrap(layer.router, int(layer.layer_id), rule, bound, forced, seen, graphs)
    return bound


def _self_check(router: Any, rule: WeightRule, hidden_size: int, dtype: Any, device: Any) -> float:
    """Route synthetic rows and return the largest error of the rule's weights for the same ids.

    Raises UnsupportedServer if the device's kernel disagrees with the rule.
    """
    rows, experts = 8, router.global_num_experts
    # Deterministic logits leave the server's random state untouched.
    steps = torch.arange(rows * experts, device=device).reshape(rows, experts) * 7 % (2 * experts + 1)
    logits = (steps.float() / experts - 1.0).to(dtype)
    hidden = torch.zeros(rows, hidden_size, dtype=dtype, device=device)
    weights, ids = router._compute_routing(hidden, logits, None)
    selection.check(selection.for_device(device), rule, logits, weights, ids)
    stated = rule(logits, ids.long()).to(torch.float32)
    return float((stated - weights.to(torch.float32)).abs().max()) / max(1.0, rule.scale)


def wrap(
    router: Any, layer: int, rule: WeightRule, bound: BoundRouters, forced: ForcedRoutes, seen: SeenRoutes | None, graphs: bool
) -> None:
    """Override this router instance's choice for the forced rows."""
    native = router._compute_routing
    select = selection.for_device(forced.buffer.device)

    def _compute_routing(
        hidden_states: Any, router_logits: Any, indices_type: Any, *, input_ids: Any = None
    ) -> tuple[Any, Any]:
        weights, ids = native(hidden_states, router_logits, indices_type, input_ids=input_ids)
        if not graphs:
            bound.calls += 1
        if graphs or forced.active:
            weights, ids = select(rule, router_logits, weights, ids, forced.buffer[: ids.shape[0], layer])
        if seen is not None and (graphs or seen.active):
            seen.buffer[: ids.shape[0], layer] = ids
        return weights, ids

    router._compute_routing = _compute_routing
