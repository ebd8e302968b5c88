"""Force experts between a router's choice and its post-processing.

``_post_process_topk_ids`` captures the returned experts and maps logical to physical ones (EPLB), so
both see the forced ids. A trial at startup rejects the routers that do not pass through it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch

from . import selection
from .gate import UnsupportedServer, cannot_force_experts
from .routes import Layout
from .rule import WeightRule
from .table import ForcedRoutes
from .wrapping import around


def find(model: Any) -> list[Any]:
    """The routers of a model, in order; empty for a dense model."""
    return [module for module in model.modules() if any(kind.__name__ in ("TopK", "HashTopK") for kind in type(module).__mro__)]


class Routers:
    """A model's routers, which take the current pass's experts from ``forced``."""

    def __init__(self, topk_module: Any, runner: Any, layout: Layout, rows: int) -> None:
        """Wrap ``sglang.srt.layers.moe.topk`` and try each router. Raises UnsupportedServer."""
        routers = find(runner.model)
        _refuse_unsupported(runner.model, routers, layout)
        self.forced = ForcedRoutes(rows, layout, runner.device)
        self.rules: dict[int, WeightRule] = {}
        self.weight_error = 0.0
        """Largest difference between a rule and its router's own weights, in the trial."""
        self.calls = 0
        """Forced router calls. Graph replays skip the wrapper and are not counted."""
        self._experts = layout.experts
        self._select = selection.for_device(runner.device)
        self._graphs = torch.device(runner.device).type != "cpu"  # a graph must always hold the selection
        self._tried: list[tuple[Any, Any]] | None = None
        around(topk_module, "_post_process_topk_ids", self._choose, "topk_ids", "topk_weights", "router_logits", "layer_id")
        for router in routers:
            self.rules[router.layer_id] = self._try(router, runner.model_config.hidden_size, runner.dtype, layout)

    def _choose(self, native: Callable[..., Any], *args: Any, **given: Any) -> Any:
        """Override the forced rows. ``select_experts`` passes keywords; other callers have no logits."""
        if self._tried is not None and not args:
            self._tried.append((given["topk_ids"], given["topk_weights"]))
            return given["topk_ids"], given["topk_weights"], None  # nothing is captured or counted
        if not args and (self._graphs or self.forced.active):
            ids, logits, layer = given["topk_ids"], given["router_logits"], given["layer_id"]
            fits = logits is not None and logits.shape[1] == self._experts and len(ids) <= len(self.forced.buffer)
            if fits and layer in self.rules:
                self.calls += 1
                forced = self.forced.buffer[: len(ids), layer]
                given["topk_weights"], given["topk_ids"] = self._select(self.rules[layer], logits, given["topk_weights"], ids, forced)
        return native(*args, **given)

    def _try(self, router: Any, hidden_size: int, dtype: Any, layout: Layout) -> WeightRule:
        """Route synthetic rows, and return the rule that gives the router's own weights.

        A router's ``scoring_func`` does not decide this: grouped routers with a bias ignore it.
        """
        device, rows = self.forced.buffer.device, 8
        # The best logits fall from 2 to -2, where softmax and sigmoid differ widely. Nothing is drawn at random.
        ranks = (torch.arange(layout.experts, device=device) + torch.arange(rows, device=device)[:, None]) % layout.experts
        logits = (2 - 4 * ranks / layout.top_k).clamp(min=-4).to(dtype)
        tried: list[tuple[Any, Any]] = []
        self._tried = tried
        output = router(torch.zeros(rows, hidden_size, dtype=dtype, device=device), logits.clone())
        self._tried = None
        if not tried or type(output).__name__ != "StandardTopKOutput":
            raise UnsupportedServer(
                f"layer {router.layer_id} routes inside its kernel ({type(output).__name__}).\n"
                "  Choose another --moe-runner-backend, such as triton, to force experts."
            )
        ids, weights = tried[0]
        errors = {
            rule: float((rule(logits, ids.long()) - weights.float()).abs().max() / weights.float().abs().max())
            for rule in _candidates(router.topk_config)
        }
        rule = min(errors, key=errors.__getitem__)
        # Rounding causes a few ulps of error, a wrong formula far more.
        if not errors[rule] <= max(1e-5, 4 * torch.finfo(dtype).eps):
            raise cannot_force_experts(f"the weights of layer {router.layer_id} are neither softmax nor sigmoid scores")
        selection.check(self._select, rule, logits, weights, ids)
        self.weight_error = max(self.weight_error, errors[rule])
        return rule


def _candidates(config: Any) -> list[WeightRule]:
    """The routed scale is applied by the router or after the experts, depending on the backend."""
    return [
        WeightRule(scoring, config.renormalize, scale, from_scores=scoring != "softmax" or scale != 1.0)
        for scoring in ("softmax", "sigmoid")
        for scale in (1.0, config.routed_scaling_factor or 1.0)
    ]


def _refuse_unsupported(model: Any, routers: list[Any], layout: Layout) -> None:
    if torch.version.hip or type(model).__name__.startswith("KimiK3"):
        # Their fused kernels skip the router in small batches, which a graph's replay would hide.
        raise cannot_force_experts("ROCm and Kimi K3 are not supported")
    for router in routers:
        if not hasattr(router, "topk_config"):
            raise cannot_force_experts("this model chooses experts by token id")
        config = router.topk_config
        if config.custom_routing_function is not None:
            raise cannot_force_experts("this model has a routing function of its own")
        if config.num_shared_topk_slots:
            raise UnsupportedServer("shared experts are fused with the routed ones.\n  Add --disable-shared-experts-fusion.")
        if config.top_k != layout.top_k or not layout.experts or not 0 <= router.layer_id < layout.layers:
            raise cannot_force_experts(f"layer {router.layer_id} takes {config.top_k} experts, but the model's config.json gives {layout}")
    if len({router.layer_id for router in routers}) != len(routers):
        raise cannot_force_experts("a layer of this model has several routers")
