"""Whole passes through a V1 runner, from the scheduler's output to the sampled ids."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

torch = pytest.importorskip("torch")

import fake_vllm  # noqa: E402
from fake_vllm import scheduled  # noqa: E402
from stubs import routes  # noqa: E402

from reprise_vllm import attach, gate, passlog, status  # noqa: E402
from reprise_vllm.batch import Batch  # noqa: E402
from reprise_vllm.runner_v1 import RunnerV1  # noqa: E402
from reprise_vllm.worker import Worker  # noqa: E402


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    fake_vllm.install(monkeypatch)
    monkeypatch.setenv("REPRISE_ROUTES_DIR", str(tmp_path))
    monkeypatch.setenv("REPRISE_RECORD_ROUTES", "1")
    monkeypatch.setenv("REPRISE_PASS_LOG", str(tmp_path / "passes.jsonl"))
    return tmp_path


def loaded(**kwargs: Any) -> Any:
    class Runner(fake_vllm.Runner):
        pass

    attach.after_load(Runner, RunnerV1)
    runner: Any = Runner(**kwargs)
    runner.load_model()
    return runner


def counters(runner: Any) -> dict[str, int]:
    return {k: v for k, v in runner.reprise.worker.counters.as_dict().items() if v}


def run(runner: Any, output: Any, rows: dict[str, tuple[int, int, int]]) -> list[list[int]]:
    runner.schedule(rows)
    runner.execute_model(output)
    ids: list[list[int]] = runner.sample_tokens(None).sampled_token_ids
    return ids


def test_a_call_is_forced_to_its_end_and_forgotten(folder: Path) -> None:
    runner = loaded()
    a = {"a": {"reprise_tokens": [7, 8]}}
    assert run(runner, scheduled(5, {**a, "b": {}}), {"a": (4, 0, 4), "b": (1, 0, 1)}) == [[7], [1]]
    assert run(runner, scheduled(2), {"b": (1, 1, 1), "a": (1, 4, 4)}) == [[1], [8]]
    runner.execute_model(scheduled(0, finished=("a",)))
    assert run(runner, scheduled(1), {"a": (1, 4, 4)}) == [[1]]
    assert counters(runner) == {"calls_forced": 1, "tokens_forced": 2, "tokens_verified": 2, "passes": 3}


def test_routes_are_forced_recorded_and_kept(folder: Path) -> None:
    runner = loaded()
    table = routes(6)
    np.save(folder / "t.npy", table)
    call = {"reprise_tokens": [7, 8, 9], "reprise_routes": "t", "reprise_record": "kept"}
    run(runner, scheduled(4, {"a": call}), {"a": (4, 0, 4)})
    for first in (4, 5):
        run(runner, scheduled(1), {"a": (1, first, 4)})
    runner.execute_model(scheduled(0, finished=("a",)))
    assert np.array_equal(np.load(folder / "kept.npy"), table)
    assert counters(runner) == {
        "calls_forced": 1, "tokens_forced": 3, "tokens_verified": 3,
        "calls_routed": 1, "experts_forced": 12, "calls_recorded": 1, "passes": 3,
    }


def test_a_dense_layer_is_recorded_as_zeros_and_a_cached_position_as_unknown(folder: Path) -> None:
    runner = fake_vllm.Runner()
    del runner.layers[1]
    worker = Worker(runner, "v1")
    worker.begin(scheduled(1, {"a": {"reprise_record": "kept"}}))
    runner._model_forward([0])
    worker.computed(Batch(["a"], np.array([0, 1]), np.array([1]), 1))
    worker.begin(scheduled(0, finished=("a",)))
    assert np.load(folder / "kept.npy").tolist() == [[[-1, -1], [-1, -1]], [[0, 0], [3, 2]]]


def test_decode_kernels_that_skip_the_router_are_refused(folder: Path) -> None:
    runner = fake_vllm.Runner()
    runner.vllm_config.kernel_config = SimpleNamespace(monokernel=True)
    with pytest.raises(gate.UnsupportedServer, match="--monokernel"):
        Worker(runner, "v1")
    runner.vllm_config.kernel_config.monokernel = False
    runner.layers[0].m3_glue = object()
    with pytest.raises(gate.UnsupportedServer, match="MiniMax M3"):
        Worker(runner, "v1")


def test_a_bypassed_router_is_noticed(folder: Path) -> None:
    runner = loaded()
    np.save(folder / "t.npy", routes(6))
    runner.bypassed = True
    run(runner, scheduled(4, {"a": {"reprise_tokens": [7, 8, 9], "reprise_routes": "t"}}), {"a": (4, 0, 4)})
    assert counters(runner)["experts_unrouted"] == 8


def test_a_missing_table_is_counted_and_not_fatal(folder: Path) -> None:
    runner = loaded()
    assert run(runner, scheduled(4, {"a": {"reprise_tokens": [7], "reprise_routes": "gone"}}), {"a": (4, 0, 4)}) == [[7]]
    assert counters(runner)["calls_lost"] == 1


def test_a_failed_save_is_logged_and_not_fatal(folder: Path, caplog: pytest.LogCaptureFixture) -> None:
    runner = loaded()
    run(runner, scheduled(4, {"a": {"reprise_record": "kept"}}), {"a": (4, 0, 4)})
    (folder / "passes.jsonl").unlink()
    folder.rmdir()
    runner.execute_model(scheduled(0, finished=("a",)))
    assert "the routes 'kept' are not kept: [Errno 2]" in caplog.text
    assert counters(runner) == {"passes": 1}


def test_a_missing_routes_dir_fails_at_startup(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REPRISE_ROUTES_DIR", str(folder / "none"))
    with pytest.raises(gate.UnsupportedServer, match="none, which is not a folder"):
        loaded()


def test_the_pass_log_holds_facts_and_times(folder: Path) -> None:
    runner = loaded()
    output = scheduled(4, {"a": {}})
    setattr(output, passlog._FACTS, {"step": 0, "tokens": 4})
    run(runner, output, {"a": (4, 0, 4)})
    runner.execute_model(scheduled(0))
    (line,) = (folder / "passes.jsonl").read_text().splitlines()
    facts = json.loads(line)
    assert (facts["step"], facts["tokens"]) == (0, 4)
    assert facts["t_start_ns"] <= facts["t_end_ns"] and facts["force_ns"] >= 0


def test_an_async_pass_ends_when_awaited(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    final = SimpleNamespace(req_ids=["a"], sampled_token_ids=[[7]])
    later = SimpleNamespace(get_output=lambda: final)
    inner = fake_vllm.Runner.sample_tokens
    monkeypatch.setattr(fake_vllm.Runner, "sample_tokens", lambda self, grammar_output: (inner(self, grammar_output), later)[1])
    runner = loaded()
    runner.schedule({"a": (4, 0, 4)})
    runner.execute_model(scheduled(4, {"a": {"reprise_tokens": [7]}}))
    out = runner.sample_tokens(None)
    assert counters(runner) == {"calls_forced": 1, "passes": 1}
    assert out.get_output() is final
    assert counters(runner) == {"calls_forced": 1, "tokens_forced": 1, "tokens_verified": 1, "passes": 1}


@pytest.mark.parametrize(
    ("parallel", "name"),
    [
        ({"data_parallel_size": 2}, "with data parallelism, because"),
        ({"prefill_context_parallel_size": 2}, "with prefill context parallelism, because"),
        ({"use_sequence_parallel_moe": True, "enable_dbo": True}, "with sequence-parallel MoE, dual batch overlap, because"),
    ],
)
def test_regrouped_rows_are_refused_at_start(folder: Path, parallel: dict[str, Any], name: str) -> None:
    with pytest.raises(gate.UnsupportedServer, match=name):
        loaded(**parallel)


def test_compiled_routers_of_a_cpu_are_refused(folder: Path) -> None:
    with pytest.raises(gate.UnsupportedServer, match="--enforce-eager"):
        loaded(eager=False)


def test_stages_of_a_pipeline_log_and_record_nothing(folder: Path) -> None:
    with pytest.raises(gate.UnsupportedServer, match="a stage of a pipeline"):
        loaded(pipeline_parallel_size=2)


def test_a_dense_model_arms_tokens_only(folder: Path) -> None:
    assert loaded(experts=False).reprise.worker.armed() == "tokens; pass log"


def test_a_changed_runner_signature_is_rejected(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fake_vllm.Runner, "_sample", lambda self, values: None)
    with pytest.raises(gate.UnsupportedServer, match="no parameter logits, spec_decode_metadata"):
        loaded()


def test_the_status_says_what_is_armed_and_done(folder: Path) -> None:
    runner = loaded()
    report = status.of_worker(SimpleNamespace(model_runner=runner))
    assert report["armed"] == {"tokens": True, "experts": True, "record_routes": True, "pass_log": True}
    assert report["moe"] == {
        "layers": 2, "hidden_layers": 2, "top_k": 2, "experts": 4, "modular": True, "router": "CPURouter",
    }
    assert report["counters"]["passes"] == 0
    assert status.of_worker(SimpleNamespace(model_runner=object())) == {"armed": None}


@pytest.mark.parametrize("method", ["_model_forward", "_sample", "sample_tokens", "execute_model", "load_model"])
def test_a_removed_method_is_blamed_on_the_version(monkeypatch, method):
    monkeypatch.delattr(fake_vllm.Runner, method)
    kind = type("Loaded", (fake_vllm.Runner,), {})

    with pytest.raises(gate.UnsupportedServer, match=f"has no {method}, so this version of vLLM"):
        attach.after_load(kind, RunnerV1)
        kind().load_model()
