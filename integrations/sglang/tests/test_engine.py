import sys

import numpy as np
import pytest

torch = pytest.importorskip("torch")

import fake_sglang  # noqa: E402
from fake_sglang import EOS, TopK, armed  # noqa: E402

from reprise_sglang import engine, selection  # noqa: E402
from reprise_sglang.gate import UnsupportedServer  # noqa: E402


@pytest.fixture(autouse=True)
def sglang(monkeypatch):
    for name, module in fake_sglang.modules().items():
        monkeypatch.setitem(sys.modules, name, module)


@pytest.fixture
def table(tmp_path, monkeypatch):
    """The routes "a" of 5 positions. Layer 0 is dense, and position 1 is left to the router."""
    monkeypatch.setenv("REPRISE_ROUTES_DIR", str(tmp_path))
    routes = np.array([[[0, 0], [p, p + 1], [p + 1, 0]] for p in range(5)], np.int8)
    routes[1] = -1
    np.save(tmp_path / "a.npy", routes)
    return routes


def counters(scheduler):
    return scheduler.get_internal_state(None).internal_state["reprise"]["counters"]


def test_tokens_follow_positions_under_chunking_overlap_and_retraction():
    s = armed()
    req, other = s.send(6, reprise_tokens=[11, EOS, 13, 14]), s.send(3)
    assert s.launch([req], [4], [4]).next_token_ids.tolist() == [EOS]  # a middle chunk
    first = s.launch([other, req], [3, 6], [3, 2])
    second = s.launch([req], [7])  # before the first result is read
    s.commit([other, req], first)
    s.commit([req], second)
    s.launch([req], [8])  # dropped by a retraction
    s.commit([req], s.launch([req], [8], [8]))
    assert not req.finished()
    last, beyond = s.launch([req], [9]), s.launch([req], [10])
    s.commit([req], last)
    assert (req.output_ids, req.finished_reason, req.finished_len) == ([11, EOS, 13, 14], ("length", 4), 4)
    assert (other.output_ids, other.finished_reason, beyond.next_token_ids.tolist()) == ([EOS], "stop", [EOS])
    assert {k: n for k, n in counters(s).items() if n} == {"calls_forced": 1, "tokens_forced": 4, "tokens_verified": 4, "passes": 7}


def test_a_token_that_bypassed_the_sampler_ends_the_call_with_an_error():
    s = armed()
    req = s.send(2, reprise_tokens=[11, 12])
    s.tp_worker.model_runner.sampler = fake_sglang.Sampler()
    s.commit([req], s.launch([req], [2], [2]))
    assert req.finished_reason == ("abort", "reprise: output token 1 is not the recorded one", 500)
    assert counters(s)["tokens_wrong"] == 1


def test_the_scheduler_refuses_what_the_api_process_could_not_know():
    s = armed()
    s.room = 2
    assert "leave room for 2" in s.send(2, reprise_tokens=[1, 2, 3]).to_finish[1]
    assert "Python HTTP front end" in s.send(2, admitted=False, reprise_tokens=[10**9]).to_finish[1]
    assert "list of integers" in s.send(2, admitted=False, reprise_tokens=[1.0]).to_finish[1]
    assert counters(s)["calls_forced"] == 0


def test_a_scheduler_that_was_never_armed_does_not_serve():
    class Newer(fake_sglang.Scheduler):
        def __init__(self):
            self.run_event_loop()

    engine.install(Newer)
    with pytest.raises(UnsupportedServer, match="has no reprise"):
        Newer()


def test_experts_follow_positions_and_leave_no_trace(table):
    s = armed([TopK(1), TopK(2)])
    address = s.reprise.routers.forced.buffer.data_ptr()
    req, other = s.send(4, reprise_tokens=[11, 12], reprise_routes="a"), s.send(2)
    own = [7, 6]
    weights, ids = s.launch([other, req], [2, 3], [2, 3]).routed[2]
    assert ids.tolist() == [own, own, [1, 0], own, [3, 0]]
    assert torch.allclose(weights[4], torch.tensor([3.0, 0.0]).softmax(-1))
    assert s.launch([req, other], [5, 3]).routed[1].topk_ids.tolist() == [[4, 5], own]
    assert s.launch([req, other], [6, 4]).routed[1].topk_ids.tolist() == [own, own]  # after the last token
    assert bool((s.reprise.routers.forced.buffer == -1).all())
    assert s.reprise.routers.forced.buffer.data_ptr() == address
    assert (counters(s)["experts_forced"], counters(s)["experts_unrouted"]) == (9, 0)


@pytest.mark.parametrize(("scores", "scale", "renormalize"), [
    (torch.sigmoid, 2.5, True), (torch.sigmoid, 1.0, False), (lambda x: x.softmax(-1), 2.5, False), (lambda x: x.softmax(-1), 1.0, False),
])
def test_forced_experts_get_the_weights_of_the_router_s_formula(table, scores, scale, renormalize):
    s = armed([TopK(1, scores, scale, renormalize=renormalize, routed_scaling_factor=2.5)])
    req = s.send(4, reprise_tokens=[11, 12], reprise_routes="a")
    want = scores(torch.arange(8.0))[:2]
    assert torch.allclose(s.launch([req], [1], [1]).routed[1].topk_weights[0], scale * want / (want.sum() if renormalize else 1))


def test_a_bypassed_router_ends_the_call_with_an_error(table):
    s = armed([TopK(1), TopK(2)])
    reqs = [s.send(4, reprise_tokens=[11, 12], reprise_routes="a"), s.send(1, reprise_tokens=[11])]
    s.tp_worker.eager.pop()
    s.commit(reqs, s.launch(reqs, [4, 1], [4, 1]))
    assert [r.finished_reason[0] for r in reqs] == ["abort", "length"]
    assert counters(s)["experts_unrouted"] == 5


def test_a_table_that_vanished_or_changed_is_counted(table, tmp_path):
    s = armed([TopK(1)])
    np.save(tmp_path / "b.npy", table[:, :2])
    reqs = [s.send(4, reprise_tokens=[11, 12], reprise_routes=name) for name in ("gone", "b")]
    assert s.launch(reqs, [4, 4], [4, 4]).next_token_ids.tolist() == [11, 11]
    assert (counters(s)["calls_lost"], counters(s)["calls_routed"]) == (2, 0)


class Bypassed(TopK):
    def forward(self, hidden_states, router_logits):
        return router_logits


class Packed(TopK):
    output = fake_sglang.StandardTopKOutputPacked


class HashTopK(torch.nn.Module): ...


@pytest.mark.parametrize(("routers", "reason"), [
    ([Bypassed(1)], "routes inside its kernel"),
    ([Packed(1)], "routes inside its kernel"),
    ([TopK(1, lambda x: torch.nn.functional.softplus(x).sqrt())], "neither softmax nor sigmoid"),
    ([TopK(1, custom_routing_function=print)], "routing function of its own"),
    ([TopK(1, num_shared_topk_slots=1)], "--disable-shared-experts-fusion"),
    ([TopK(1, top_k=3)], "takes 3 experts"),
    ([TopK(1), TopK(1)], "several routers"),
    ([HashTopK()], "by token id"),
])
def test_routers_that_cannot_be_forced_stop_the_start(table, routers, reason):
    with pytest.raises(UnsupportedServer, match=reason):
        armed(routers)


def test_settings_that_cannot_work_stop_the_start(table, now, monkeypatch, tmp_path):
    now.get_parallel().attn_dp_enabled = now.get_exec().overlap.enable_two_batch_overlap = True
    with pytest.raises(UnsupportedServer, match="with DP attention, --enable-two-batch-overlap.\n  Start without"):
        armed([TopK(1)])
    now.get_spec().speculative_algorithm = "EAGLE"
    assert not armed().reprise.tokens
    for name, value, reason in [
        ("REPRISE_PASS_LOG", str(tmp_path / "log"), "logged with speculative decoding"),
        ("REPRISE_ROUTES_DIR", str(tmp_path / "none"), "not a folder"),
        ("REPRISE_RECORD_ROUTES", "all", "is for vLLM"),
    ]:
        monkeypatch.setenv(name, value)
        with pytest.raises(UnsupportedServer, match=reason):
            armed()


def test_one_rank_of_each_engine_writes_a_pass_log(now, monkeypatch, tmp_path):
    monkeypatch.setenv("REPRISE_PASS_LOG", str(tmp_path / "passes.jsonl"))
    now.get_parallel().dp_rank = 1
    s = armed()
    s.launch([s.send(3)], [4])
    s.on_idle()
    assert '"prefill":[],"decode_reqs":1,"decode_ctx_sum":4,"tokens":1' in (tmp_path / "passes.1.jsonl").read_text()
    now.is_scheduler_io_rank = lambda: False
    assert armed().reprise.passes is None


def test_a_kernel_that_forces_nothing_stops_the_start(table, monkeypatch):
    monkeypatch.setattr(selection, "for_device", lambda device: lambda rule, logits, weights, ids, forced: (weights, ids))

    with pytest.raises(UnsupportedServer, match="kernel writes wrong experts"):
        armed([TopK(1)])
