"""What SGLang's configuration means for forcing. It follows the arguments of SGLang 1.0.2."""

from __future__ import annotations

from typing import Any

from .routes import Layout

# Names in the config.json of Qwen, DeepSeek, Mixtral, ERNIE and Gemma.
_EXPERTS = ("num_experts", "n_routed_experts", "num_local_experts", "moe_num_experts")
_TOP_K = ("num_experts_per_tok", "num_experts_per_token", "moe_k", "moe_topk", "top_k_experts")


def context() -> Any:
    """The module whose functions give this process's resolved arguments."""
    from sglang.srt import runtime_context

    return runtime_context


def layout_of(model_config: Any) -> Layout:
    """Return a model's routing shape. A dense model has zero experts."""
    text = model_config.hf_text_config

    def first(names: tuple[str, ...]) -> int:
        return next((n for n in (getattr(text, name, None) for name in names) if isinstance(n, int) and n), 0)

    return Layout(layers=first(("num_hidden_layers",)), top_k=first(_TOP_K), experts=first(_EXPERTS))


def against_tokens() -> str:
    """Name the active features that choose tokens outside the sampler; "" if there is none."""
    now = context()
    return _active({
        "speculative decoding": now.get_spec().speculative_algorithm,
        "disaggregation": now.get_disagg().disaggregation_mode != "null",
        "diffusion decoding": now.get_exec().dllm.dllm_algorithm,
        "--enable-watermark": now.get_exec().features.enable_watermark,
    })


def against_experts() -> str:
    """Name the active features under which a router's rows are not the batch's tokens, or that may
    run routers without the plug-in.
    """
    now = context()
    parallel, execution = now.get_parallel(), now.get_exec()
    return _active({
        against_tokens(): True,
        "pipeline parallelism": parallel.pp_size > 1,
        "DP attention": parallel.attn_dp_enabled,
        "context parallelism": parallel.attn_cp_size > 1,
        "--moe-dp-size": parallel.moe_dp_size > 1,
        "--enable-layernorm-sp": parallel.enable_layernorm_sp,
        "--enable-attn-tp-input-scattered": parallel.enable_attn_tp_input_scattered,
        "--moe-a2a-backend": execution.moe.moe_a2a_backend not in (None, "none"),
        "--enable-two-batch-overlap": execution.overlap.enable_two_batch_overlap,
        "--enable-torch-compile": execution.graph.enable_torch_compile,
        "--cuda-graph-persistence": execution.graph.cuda_graph_persistence,
    })


def against_pass_log() -> str:
    """Name the active features under which a batch does not describe one whole pass."""
    now = context()
    return _active({
        "speculative decoding": now.get_spec().speculative_algorithm,
        "diffusion decoding": now.get_exec().dllm.dllm_algorithm,
        "pipeline parallelism": now.get_parallel().pp_size > 1,
    })


def _active(features: dict[str, object]) -> str:
    return ", ".join(name for name, on in features.items() if name and on)


def most_rows(runner: Any) -> int:
    """The most token rows of a pass, with the padding of its CUDA graph."""
    now = context()
    schedule, graphs = now.get_schedule(), now.get_exec().graph.cuda_graph_config
    prefill = schedule.chunked_prefill_size or 0
    if prefill <= 0:  # the batch's budget, which one long prompt may exceed
        prefill = schedule.max_prefill_tokens + min(runner.model_config.context_len, runner.max_total_num_tokens)
    padded = [size or 0 for phase in (graphs.decode, graphs.prefill) for size in (phase.max_bs, *(phase.bs or ()))]
    return int(max(prefill + runner.max_running_requests, *padded))
