import asyncio
from types import SimpleNamespace as Bag

import numpy as np
import pytest
from fake_context import model_config, sampling

from reprise_sglang import admission, config, gate, status
from reprise_sglang.counters import Counters
from reprise_sglang.routes import Layout


def manager():
    class TokenizerManager:
        """Cuts prompts at 20 tokens, as --allow-auto-truncate does."""

        def __init__(self):
            self.model_config = model_config()

        def _validate_one_request(self, obj, input_ids, *, is_multimodal=False):
            del input_ids[20:]

        def _create_tokenized_object(self, obj, input_ids):
            options = dict.fromkeys(("return_logprob", "return_sampling_mask", "input_embeds", "mm_inputs", "session_params"))
            return Bag(input_ids=input_ids, sampling_params=sampling(obj.sampling_params["custom_params"], **obj.changed), **options | obj.options)

    admission.install(TokenizerManager)
    return TokenizerManager()


def send(params, prompt=4, options=None, **changed):
    obj, ids, m = Bag(sampling_params={"custom_params": params}, changed=changed, options=options or {}), [5] * prompt, manager()
    m._validate_one_request(obj, ids, is_multimodal=False)
    return m._create_tokenized_object(obj, ids).sampling_params


def test_a_forced_request_keeps_what_the_scheduler_reserves_by():
    got = send({"reprise_tokens": [7, 8]})
    assert (got.max_new_tokens, got.ignore_eos, got.stop_strs) == (50, False, [])
    assert got.custom_params == {"reprise_tokens": [7, 8], admission.ADMITTED: True}
    assert send({"reprise_tokens": [7, 8]}, max_new_tokens=None).max_new_tokens is None


@pytest.mark.parametrize("params", [None, {"thinking_budget": 3}])
def test_other_requests_are_untouched(params):
    assert send(params, prompt=30, n=2) == sampling(params, n=2)


@pytest.mark.parametrize(("params", "changed", "reason"), [
    ({"reprise_tokens": []}, {}, "non-empty list"),
    ({"reprise_tokens": [True]}, {}, "non-empty list"),
    ({"reprise_tokens": None}, {}, "Add reprise_tokens"),
    ({"reprise_routes": "a"}, {}, "Add reprise_tokens"),
    ({"reprise_token": [1]}, {}, "unknown key"),
    ({"reprise_tokens": [1], "reprise_record": "a"}, {}, "return_routed_experts"),
    ({"reprise_tokens": [1, 100, -1]}, {}, r"\[100, -1\] are outside"),
    ({"reprise_tokens": [1, 2]}, {"max_new_tokens": 1}, "room for 1"),
    ({"reprise_tokens": [1]}, {"max_new_tokens": 0}, "room for 0"),
    ({"reprise_tokens": [1]}, {"n": 2}, "n is 2"),
    ({"reprise_tokens": [1]}, {"beam_width": 3}, "beam_width is 3"),
    ({"reprise_tokens": [1]}, {"regex": "a+"}, "regex"),
    ({"reprise_tokens": [1]}, {"options": {"return_logprob": True}}, "return_logprob"),
    ({"reprise_tokens": [1]}, {"prompt": 21}, "cut the prompt of 21 tokens to 20"),
    ({"reprise_tokens": [1], "reprise_routes": "a"}, {}, "Start it with REPRISE_ROUTES_DIR"),
])
def test_what_cannot_be_forced_is_refused_and_counted(params, changed, reason):
    before = admission.counts.refused
    with pytest.raises(ValueError, match="^reprise: .*" + reason):
        send(params, **changed)
    assert admission.counts.refused == before + 1


def test_tokens_that_bypass_the_sampler_are_refused(now):
    now.get_spec().speculative_algorithm, now.get_disagg().disaggregation_mode = "EAGLE", "decode"
    with pytest.raises(ValueError, match="with speculative decoding, disaggregation$"):
        send({"reprise_tokens": [1]})


def test_routes_must_cover_the_recorded_output_and_not_the_limit(tmp_path, monkeypatch):
    monkeypatch.setenv("REPRISE_ROUTES_DIR", str(tmp_path))
    np.save(tmp_path / "a.npy", np.broadcast_to(np.arange(2), (5, 3, 2)))
    send({"reprise_tokens": [1, 2], "reprise_routes": "a"})
    with pytest.raises(ValueError, match="covers 5 positions, but this call computes 6"):
        send({"reprise_tokens": [1, 2, 3], "reprise_routes": "a"})


def test_a_changed_signature_is_not_hooked():
    class Newer:
        def _validate_one_request(self, obj, prompt): ...

    with pytest.raises(gate.UnsupportedServer, match="no parameter input_ids.*version of SGLang"):
        admission.install(Newer)


def test_the_layout_follows_each_family_s_names():
    deepseek = Bag(num_hidden_layers=61, n_routed_experts=256, num_experts_per_tok=8, num_experts=None)
    assert config.layout_of(Bag(hf_text_config=deepseek)) == Layout(61, 8, 256)
    assert config.layout_of(Bag(hf_text_config=Bag(num_hidden_layers=4))) == Layout(4, 0, 0)


def test_the_buffer_holds_the_largest_pass(now):
    runner = Bag(model_config=model_config(), max_total_num_tokens=500, max_running_requests=8)
    assert config.most_rows(runner) == 24
    now.get_exec().graph.cuda_graph_config.prefill = Bag(max_bs=None, bs=[16, 32])
    assert config.most_rows(runner) == 32
    now.get_schedule().chunked_prefill_size = -1
    assert config.most_rows(runner) == 572


def test_the_status_sums_data_parallel_engines():
    async def get_internal_state():
        return [{"reprise": {"armed": {}, "moe": None, "counters": Counters(passes=n).as_dict()}} for n in (3, 4)]

    m = Bag(get_internal_state=get_internal_state, max_req_len=512, num_reserved_tokens=0, model_config=model_config())
    report = asyncio.run(status.report(m, "1.0.1"))
    assert (report["counters"]["passes"], report["max_model_len"], report["vocabulary"]) == (7, 512, 100)
