"""Tests of reprise.explain; python/check.sh runs them."""

from pathlib import Path

import pytest
import reprise


def test_the_best_change_can_be_run(tmp_path):
    log = tmp_path / "log.csv"
    log.write_text("timestamp_ms,input_tokens,output_tokens\n" + "".join(f"{100 * i},8,25\n" for i in range(50)))
    keys = {"latency": {"model": "fixed", "prefill_ms": 10, "decode_ms": 10}, "engine.max_num_seqs": 1}
    run = reprise.simulate(log, set=keys, slo="ttft<=100ms")
    why = reprise.explain(run)
    assert why.cause == "held_back" and "max_num_seqs" in repr(why)
    assert sum(one["ms"] for one in why.parts) == pytest.approx(why.summary["ttft"]["mean_ms"])
    best = why.changes[0]
    assert best["meets"] and reprise.simulate(run, set=best["settings"]).summary["attainment"] == best["attainment"]
    assert reprise.explain(run, slo="ttft<=1h").cause is None
    with pytest.raises(reprise.InputError):
        reprise.explain(tmp_path)


def test_results_list_their_objectives(tmp_path: Path) -> None:
    log = tmp_path / "log.csv"
    log.write_text("timestamp_ms,input_tokens,output_tokens\n" + "".join(f"{1000 * i},8,25\n" for i in range(50)))
    keys = {"latency": {"model": "fixed", "prefill_ms": 10, "decode_ms": 10}}

    run = reprise.simulate(log, set=keys, slo="mean itl < 20ms")
    sweep = reprise.sweep(run, vary={"instances": [1, 2]})

    assert [(one["metric"], one["budget_used"]) for one in run.objectives] == [("itl", pytest.approx(0.5))]
    assert reprise.explain(run).objectives == run.objectives
    assert [one["cluster.num_instances"] for one in sweep.objectives] == [1, 2]
