"""Hands command lines to the argument parser and the configuration checks of an engine, without a GPU or weights.

    python ask_engine.py vllm|sglang < LINES > ANSWERS

LINES is a JSON list of {"environment": {...}, "arguments": [...]}. ANSWERS is a list with the error of each line, or "".
The engine is imported once, and is told that it runs on a node of eight H200s. Needs test/conformance/reference on PYTHONPATH.
"""

import json
import os
import sys
import traceback
from collections.abc import Callable
from importlib import import_module
from typing import Any, NoReturn
from unittest import mock

os.environ.update(HF_HUB_OFFLINE="1", DO_NOT_TRACK="1", VLLM_NO_USAGE_STATS="1", VLLM_PLUGINS="", VLLM_LOGGING_LEVEL="ERROR")
os.environ.update(SGLANG_HOST_IP="127.0.0.1", VLLM_HOST_IP="127.0.0.1", VLLM_TARGET_DEVICE="cpu")

MEMORY_MIB = 143_771
CAPABILITY = (9, 0)

Check = Callable[[list[str]], None]


def refuse(message: str) -> NoReturn:
    raise ValueError(message)


def vllm() -> Check:
    """What "vllm serve" does before it starts its workers, and the constructor of its NIXL connector."""
    platforms = import_module("vllm.platforms")
    interface = import_module("vllm.platforms.interface")
    facts = {
        "get_device_capability": interface.DeviceCapability(*CAPABILITY),
        "get_device_name": "NVIDIA H200",
        "get_device_total_memory": MEMORY_MIB << 20,
        "device_count": 8,
        "supports_fp8": True,
        "support_hybrid_kv_cache": True,
    }
    members = {name: staticmethod(lambda *_, fact=fact, **__: fact) for name, fact in facts.items()}
    # A platform of another maker loads none of vLLM's kernels, and leaves the configuration as it is.
    members |= {"_enum": interface.PlatformEnum.OOT, "device_type": "cpu", "device_name": "cpu"}
    vars(platforms)["current_platform"] = vars(platforms)["_current_platform"] = type("Node", (interface.Platform,), members)()
    # vLLM would import each model's code in a new process.
    vars(import_module("vllm.model_executor.models.registry"))["_run_in_subprocess"] = lambda inspect: inspect()
    cli = import_module("vllm.entrypoints.common.cli_args")
    parser = cli.make_arg_parser(import_module("vllm.utils.argparse_utils").FlexibleArgumentParser())
    vars(parser)["error"] = refuse
    engine_arguments = import_module("vllm.engine.arg_utils").AsyncEngineArgs
    server = import_module("vllm.usage.usage_lib").UsageContext.OPENAI_API_SERVER
    nixl = import_module("vllm.distributed.kv_transfer.kv_connector.v1.nixl.connector").NixlBaseConnector

    def check(arguments: list[str]) -> None:
        parsed = parser.parse_args(arguments)
        parsed.model = parsed.model_tag
        cli.validate_parsed_serve_args(parsed)
        config = engine_arguments.from_cli_args(parsed).create_engine_config(server, headless=parsed.headless)
        if "NixlConnector" in " ".join(arguments):
            nixl.__init__(mock.Mock(spec=nixl), config, None, mock.Mock())

    return check


def sglang() -> Check:
    """What "sglang serve" does before it starts its schedulers."""
    device = import_module("sglang.srt.utils.device")
    vars(device)["get_device_memory_capacity"] = lambda *_: MEMORY_MIB
    vars(import_module("torch.cuda"))["get_device_capability"] = lambda *_: CAPABILITY
    facts = {"is_cuda": True, "is_sm90": True, "is_hopper_with_cuda_12_3": True, "has_flashinfer": True}
    import_module("sglang.srt.runtime_context").override_platform(device_sm=90, device_capability=CAPABILITY, **facts).install()
    # The platform of a machine without a GPU allows no drafter.
    import_module("sglang.srt.platforms").current_platform.supports_speculative_algorithm = lambda _: True
    server_args = import_module("sglang.srt.server_args")

    def check(arguments: list[str]) -> None:
        with mock.patch("argparse.ArgumentParser.error", staticmethod(refuse)):
            parsed = server_args.prepare_server_args([*arguments, "--device", "cuda", "--log-level", "error"])
        parsed.resolve_once()
        parsed.check_server_args()

    return check


def describe(error: Exception) -> str:
    """The innermost functions that were running, and the error."""
    if isinstance(error, import_module("pydantic").ValidationError):
        error = error.errors()[0].get("ctx", {}).get("error", error)
    functions = [frame.f_code.co_qualname for frame, _ in traceback.walk_tb(error.__traceback__)]
    return f"{' > '.join(functions[-3:])}: {error!r}"


def answer(check: Check, line: dict[str, Any]) -> str:
    with mock.patch.dict(os.environ, line["environment"]):
        try:
            check(line["arguments"])
        except Exception as error:
            return describe(error)
    return ""


def main(engine: str) -> None:
    answers = os.fdopen(os.dup(1), "w")
    os.dup2(2, 1)  # The engines log to the standard output.
    import_module("without_gpu")
    check = {"vllm": vllm, "sglang": sglang}[engine]()
    with answers:
        json.dump([answer(check, line) for line in json.load(sys.stdin)], answers)


if __name__ == "__main__":
    main(*sys.argv[1:])
