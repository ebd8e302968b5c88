"""The kernel that forces experts. It runs on a GPU if there is one, and otherwise in Triton's interpreter."""

import math
from dataclasses import replace

import pytest

torch = pytest.importorskip("torch")
pytest.importorskip("triton")

import fake_vllm  # noqa: E402

from reprise_vllm import gate, kernel, routers, selection  # noqa: E402
from reprise_vllm import rule as formula  # noqa: E402
from reprise_vllm.routes import Layout  # noqa: E402
from reprise_vllm.rule import WeightRule  # noqa: E402
from reprise_vllm.table import NATIVE, ForcedRoutes  # noqa: E402

DEVICE = "cuda" if torch.cuda.is_available() else "cpu"

# Neither number is a power of two, so the kernel's padding counts.
ROWS, EXPERTS, TOP_K = 5, 20, 6
SOFTMAX = WeightRule("softmax", renormalize=True)
RULES = [
    WeightRule("softmax", renormalize=True, from_scores=False),
    WeightRule("softmax", renormalize=False, from_scores=False),
    WeightRule("softmax", renormalize=False, scale=16.0),
    WeightRule("sigmoid", renormalize=False),
    WeightRule("sigmoid", renormalize=True, scale=2.5, upcast=False),
]


def router_output(logits_type=torch.float32, weights_type=torch.float32, ids_type=torch.int32):
    logits = 3 * torch.randn(ROWS, EXPERTS, generator=torch.Generator().manual_seed(1))
    chosen_logits, ids = logits.topk(TOP_K)
    return logits.to(DEVICE, logits_type), chosen_logits.softmax(-1).to(DEVICE, weights_type), ids.to(ids_type).to(DEVICE)


def forced_ids():
    """Row 1 is left to the router."""
    forced = torch.rand(ROWS, EXPERTS, generator=torch.Generator().manual_seed(2)).topk(TOP_K).indices
    forced[1] = NATIVE
    return forced.to(DEVICE, torch.int16)


def strided(tensor, step):
    """Return the same values in a column-major view with gaps, and the memory behind it."""
    memory = torch.zeros(step * tensor.shape[1], 2 * tensor.shape[0], dtype=tensor.dtype, device=DEVICE)
    view = memory[::step, 1::2].T
    view.copy_(tensor)
    return view, memory


@pytest.mark.parametrize(
    ("rule", "weights"),
    [
        # The exponentials of the logits are 1, 2, 3 and 4, so their sigmoids are 1/2, 2/3, 3/4 and 4/5.
        (WeightRule("softmax", renormalize=True), [3 / 4, 1 / 4]),
        (WeightRule("softmax", renormalize=False), [3 / 10, 1 / 10]),
        (WeightRule("sigmoid", renormalize=False), [3 / 4, 1 / 2]),
        (WeightRule("sigmoid", renormalize=True, scale=2.5), [1.5, 1]),
    ],
)
def test_forced_experts_get_the_weights_of_their_logits_in_place(rule, weights):
    logits = torch.tensor([[math.log(n) for n in (1, 2, 3, 4)]], device=DEVICE)
    router_weights = torch.zeros(1, 2, device=DEVICE)
    router_ids = torch.tensor([[3, 1]], device=DEVICE)

    kernel.select(rule, logits, router_weights, router_ids, torch.tensor([[2, 0]], dtype=torch.int16, device=DEVICE))

    assert router_ids.tolist() == [[2, 0]]
    assert router_weights[0].tolist() == pytest.approx(weights, rel=1e-5)


@pytest.mark.parametrize("rule", RULES, ids=str)
@pytest.mark.parametrize(
    "types",
    [
        (torch.float32, torch.float32, torch.int32),
        (torch.bfloat16, torch.float32, torch.int64),
        (torch.bfloat16, torch.bfloat16, torch.int32),
        (torch.float16, torch.float16, torch.uint32),
    ],
    ids=str,
)
def test_the_kernel_passes_the_check_in_every_type(rule, types):
    selection.check(kernel.select, rule, *router_output(*types))


@pytest.mark.parametrize("rule", RULES, ids=str)
def test_each_tensor_may_have_strides_of_its_own(rule):
    tensors = (*router_output(), forced_ids())
    expected_weights, expected_ids = formula.select(rule, *tensors)
    views, memories = zip(*(strided(tensor, step) for step, tensor in enumerate(tensors, 2)))

    weights, ids = kernel.select(rule, *views)

    assert torch.equal(ids, expected_ids)
    assert torch.allclose(weights, expected_weights, rtol=1e-5, atol=0)
    assert torch.equal(weights[1], tensors[1][1]), "a row that is not forced keeps its bits"
    assert [int(memory.count_nonzero()) for memory in memories] == [int(view.count_nonzero()) for view in views]


def test_more_rows_than_the_buffer_has_are_refused():
    with pytest.raises(ValueError, match="has 5 rows, but the buffer of forced experts has only 4"):
        kernel.select(SOFTMAX, *router_output(), forced_ids()[:4])


def test_a_router_with_another_top_k_is_refused():
    with pytest.raises(ValueError, match="disagree"):
        kernel.select(SOFTMAX, *router_output(), forced_ids()[:, :4])


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (lambda select, rule, logits, weights, ids, forced: (weights, ids), "wrong experts"),
        (lambda select, rule, logits, weights, ids, forced: select(rule, logits, weights, ids, forced.abs()), "wrong experts"),
        (lambda select, rule, *tensors: select(replace(rule, scale=1.001), *tensors), "wrong weights"),
        (lambda select, rule, logits, *tensors: select(rule, logits * math.nan, *tensors), "wrong weights"),
    ],
    ids=["does nothing", "forces native rows", "is off by 0.1 %", "gives NaN"],
)
@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_wrong_kernel_stops_the_start(monkeypatch, fault, reason):
    fake_vllm.install(monkeypatch)
    monkeypatch.setattr(selection, "for_device", lambda device: lambda *arguments: fault(kernel.select, *arguments))
    forced = ForcedRoutes(4, Layout(fake_vllm.LAYERS, fake_vllm.TOP_K, fake_vllm.EXPERTS), DEVICE)

    with pytest.raises(gate.UnsupportedServer, match=reason):
        routers.bind([fake_vllm.MoERunner(0)], fake_vllm.HIDDEN, torch.float32, DEVICE, forced, None, True)


def test_only_gpus_use_the_kernel():
    assert selection.for_device("cuda:1") is kernel.select
    assert selection.for_device("cpu") is formula.select
