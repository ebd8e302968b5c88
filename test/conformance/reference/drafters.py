"""Lets a server's own code resolve the drafter of the commands that Reprise writes.

    python drafters.py vllm|sglang PROGRAM COUNT SEED

Each case is a drafter, one of its spellings in a command, and a change. The program's `recommend` writes the launch
script, and the engine must find the changed drafter in it. The expectation comes from the case, never from Reprise.
SGLang runs its parser and handle_speculative_decoding on checkpoints that have only a config.json. vLLM runs its parser
and create_speculative_config, up to the point at which it would load the draft model.
"""

import contextlib
import dataclasses
import itertools
import json
import logging
import random
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest import mock

import server_flags
from cases import write_model

QWEN, QWEN_WITH_MTP, GEMMA = "Qwen/Qwen3-8B", "Qwen/Qwen3.5-9B", "google/gemma-4-26B-A4B-it"
HEAD, TUNED_ASSISTANT, GOOGLES_ASSISTANT = "acme/head", "acme/gemma-4-tuned-assistant", GEMMA + "-assistant"
PLACEHOLDER = "DRAFT_MODEL"
LOAD = "--gpu h200 --tp 1 --input 300 --output 4 --concurrency 1 --limit 4"
SEARCH = "--max-gpus 1 --max-num-batched-tokens 8192 --slo p90_ttft<=5s --jobs 1 -q"
NEW_DRAFTS = 2  # no command below has this number


@dataclass(frozen=True)
class Drafter:
    """What a server drafts with. `options` holds its other settings, by the engine's names."""

    method: str | None = None
    model: str | None = None
    tokens: int | None = None  # None leaves the number to the engine
    options: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Command:
    """A user's command, and the drafter that it means."""

    engine: str
    target: str
    flags: str
    drafter: Drafter

    def __str__(self) -> str:
        program = "vllm serve" if self.engine == "vllm" else "sglang serve --model-path"
        return f"{program} {self.target} {self.flags}"


@dataclass(frozen=True)
class Pair:
    """A command, the flags of Reprise that change it, and the engine and the drafter that must result."""

    command: Command
    change: str
    engine: str
    expected: Drafter


def vllm_spellings(drafter: Drafter) -> list[str]:
    """The drafter as JSON, in dotted flags of both names, and in flags of its own beside the other fields."""
    named = {"method": drafter.method, "model": drafter.model, "num_speculative_tokens": drafter.tokens}
    named = {name: value for name, value in named.items() if value is not None}
    fields = named | drafter.options
    words = {name: shlex.quote(value if isinstance(value, str) else json.dumps(value)) for name, value in fields.items()}

    own_flags = {"method": "--spec-method", "model": "--spec-model", "num_speculative_tokens": "--spec-tokens"}
    separate = " ".join(f"{own_flags[name]} {words[name]}" for name in named).replace(HEAD, '"$DRAFT"')
    return [
        "--speculative-config " + shlex.quote(json.dumps(fields)),
        " ".join(f"--speculative-config.{name} {word}" for name, word in words.items()),
        " ".join(f"-sc.{name.replace('_', '-')}={word}" for name, word in words.items()),
        separate + (" -sc " + shlex.quote(json.dumps(drafter.options)) if drafter.options else ""),
    ]


def vllm_commands() -> list[Command]:
    synthetic = {"rejection_sample_method": "synthetic", "synthetic_acceptance_length": 4.5}
    drafters = [
        (QWEN_WITH_MTP, Drafter("mtp")),
        (QWEN_WITH_MTP, Drafter("mtp", tokens=3)),
        (GEMMA, Drafter("mtp", TUNED_ASSISTANT, 4)),
        (QWEN, Drafter("eagle", HEAD, 3)),
        (QWEN, Drafter("eagle3", HEAD, 4)),
        (QWEN, Drafter("eagle3", HEAD, 4, synthetic)),
        (QWEN, Drafter("dflash", HEAD, 7)),
        (QWEN, Drafter("ngram", None, 4, {"prompt_lookup_max": 3})),
        (QWEN, Drafter("draft_model", HEAD, 4)),
        (QWEN, Drafter("suffix", None, 8)),
    ]
    return [Command("vllm", target, flags, drafter) for target, drafter in drafters for flags in vllm_spellings(drafter)]


def sglang_commands() -> list[Command]:
    algorithm, model = "--speculative-algorithm", "--speculative-draft-model-path"
    chain = "--speculative-num-steps 4 --speculative-eagle-topk 1 --speculative-num-draft-tokens 5"
    tree = "--speculative-num-steps 4 --speculative-eagle-topk 4 --speculative-num-draft-tokens 8"
    block = {"speculative_use_block_verification": True}
    rows = [
        (QWEN, "", Drafter()),
        (GEMMA, "", Drafter()),
        (QWEN_WITH_MTP, f"{algorithm} NEXTN", Drafter("mtp", None, 3)),
        (QWEN_WITH_MTP, f"{algorithm} EAGLE {chain}", Drafter("mtp", None, 4)),
        (QWEN_WITH_MTP, f"{algorithm} NEXTN {chain} --speculative-use-block-verification", Drafter("mtp", None, 4, block)),
        (GEMMA, f"{algorithm} EAGLE {model} {TUNED_ASSISTANT} {chain}", Drafter("mtp", TUNED_ASSISTANT, 4)),
        (GEMMA, f"{algorithm} NEXTN {model} {GOOGLES_ASSISTANT} {chain}", Drafter("mtp", GOOGLES_ASSISTANT, 4)),
        (QWEN, f"{algorithm} EAGLE {model} {HEAD} {chain}", Drafter("eagle", HEAD, 4)),
        (QWEN, f'--speculative-algo=eagle3 --speculative-draft-model "$DRAFT" {chain}', Drafter("eagle3", HEAD, 4)),
        (QWEN, f"{algorithm} EAGLE3 {model} {HEAD}", Drafter("eagle3", HEAD, 3)),
        (QWEN, f"{algorithm} EAGLE3 {model} {HEAD} {tree}", Drafter("eagle3", HEAD, 4)),
        (QWEN, f"{algorithm} EAGLE3 {model} {HEAD} --max-running-requests 48", Drafter("eagle3", HEAD, 3)),
        (QWEN, f"{algorithm} NGRAM --speculative-ngram-capacity 999", Drafter("ngram", None, 11, {"speculative_ngram_capacity": 999})),
        (QWEN, f"{algorithm} DFLASH {model} {HEAD} --speculative-dflash-block-size 8", Drafter("dflash", HEAD, 7)),
        (QWEN, f"{algorithm} DFLASH {model} {HEAD} --speculative-num-draft-tokens 8", Drafter("dflash", HEAD, 7)),
        (QWEN, f"{algorithm} DSPARK {model} {HEAD} --speculative-dspark-block-size 5 --speculative-num-draft-tokens 6", Drafter("dspark", HEAD, 5)),
        (QWEN, f"{algorithm} STANDALONE {model} {HEAD}", Drafter("standalone", HEAD, 3)),
    ]
    return [Command("sglang", *row) for row in rows]


def pairs_of(command: Command) -> list[Pair]:
    """The changes that apply to a command, each with the drafter that the manual promises."""
    own, engine = command.drafter, command.engine
    is_modelled = own.method not in (None, "draft_model", "suffix", "standalone")
    pairs = [Pair(command, "", engine, own), Pair(command, "--drafts 0", engine, Drafter())]

    renumbered = replace(own, tokens=NEW_DRAFTS)
    if "synthetic_acceptance_length" in own.options:  # two drafts yield at most three tokens
        renumbered = replace(renumbered, options=own.options | {"synthetic_acceptance_length": NEW_DRAFTS + 1})
    if is_modelled:
        other_engine = "sglang" if engine == "vllm" else "vllm"
        pairs.append(Pair(command, f"--drafts {NEW_DRAFTS}", engine, renumbered))
        pairs.append(Pair(command, f"--engine {other_engine}", other_engine, replace(own, options={})))

    model_by_method: dict[str, str | None] = {"ngram": None, "eagle3": PLACEHOLDER}
    if command.target != QWEN:
        model_by_method = {"ngram": None, "mtp": GOOGLES_ASSISTANT if command.target == GEMMA else None}
    for method, model in model_by_method.items():
        expected = renumbered if method == own.method else Drafter(method, model, NEW_DRAFTS)
        pairs.append(Pair(command, f"--draft-method {method} --drafts {NEW_DRAFTS}", engine, expected))
    return pairs


def draw_pairs(engine: str, count: int, seed: int) -> list[Pair]:
    """Some of the pairs that end in a command of the engine. Each kind of change gets its turn."""
    pairs = [pair for command in vllm_commands() + sglang_commands() for pair in pairs_of(command) if pair.engine == engine]
    random.Random(seed).shuffle(pairs)

    by_change = [[pair for pair in pairs if pair.change == change] for change in sorted({pair.change for pair in pairs})]
    return [pair for turn in itertools.zip_longest(*by_change) for pair in turn if pair][:count]


def written_arguments(program: str, pair: Pair) -> list[str]:
    """The arguments that the launch script passes to its server."""
    variables = {"DRAFT": HEAD, "MODEL": pair.command.target}
    with tempfile.TemporaryDirectory() as folder:
        question = ["recommend", "--server-command", str(pair.command), *f"{pair.change} {LOAD} {SEARCH} --out best".split()]
        subprocess.run([program, *question], cwd=folder, check=True, capture_output=True)
        return list(server_flags.launched_by(Path(folder, "best/launch.sh"), pair.engine, variables))[-1]


Resolver = Callable[[list[str]], tuple[Drafter, int | None]]  # it also returns the stated limit on running requests


def vllm_resolver() -> Resolver:
    parser = server_flags.strict_parser("vllm")
    arg_utils = import_module("vllm.engine.arg_utils")
    config_class = arg_utils.SpeculativeConfig
    known_fields = {f.name for f in dataclasses.fields(config_class)}

    def resolve(arguments: list[str]) -> tuple[Drafter, int | None]:
        parsed = parser.parse_args(arguments)
        with mock.patch.object(arg_utils, "SpeculativeConfig", dict):  # the class would load the draft model
            fields = arg_utils.EngineArgs.create_speculative_config(parsed, None, None) or {}
        assert known_fields >= fields.keys(), f"unknown fields among {fields}"

        method, model, tokens = (fields.pop(name, None) for name in ("method", "model", "num_speculative_tokens"))
        options = {name: value for name, value in fields.items() if not name.startswith("target_")}
        if length := options.get("synthetic_acceptance_length"):
            config_class._resolve_synthetic_acceptance_rates(tokens, None, length)
        return Drafter(method, model, tokens, options), parsed.max_num_seqs

    return resolve


def write_checkpoints() -> None:
    """Gives the working folder a tiny configuration under the name of each model."""
    for name in (QWEN, QWEN_WITH_MTP, GEMMA, HEAD, TUNED_ASSISTANT, GOOGLES_ASSISTANT, PLACEHOLDER):
        file = Path(write_model(Path(name)), "config.json")
        architecture = "Gemma4AssistantForCausalLM" if name.endswith("assistant") else "Qwen3ForCausalLM"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"architectures": [architecture]}))


def sglang_resolver() -> Resolver:
    parser = server_flags.strict_parser("sglang")
    server_args = import_module("sglang.srt.server_args").ServerArgs
    hook = import_module("sglang.srt.arg_groups.speculative_hook")
    option_names = {name for command in sglang_commands() for name in command.drafter.options}
    write_checkpoints()

    # From 1.0.2 on, the hook asks the platform, which allows no drafter on a machine without a GPU.
    import_module("sglang.srt.platforms").current_platform.supports_speculative_algorithm = lambda _: True

    def resolve(arguments: list[str]) -> tuple[Drafter, int | None]:
        # Earlier hooks would fill these in on a machine with a GPU.
        parsed = parser.parse_args([*arguments, "--device", "cuda", "--attention-backend", "triton", "--page-size", "1"])
        server = server_args.from_cli_args(parsed)
        hook.handle_speculative_decoding(server)
        resolved = hook.resolved_view(server)

        model, algorithm = resolved.speculative_draft_model_path, resolved.speculative_algorithm
        method = algorithm and algorithm.lower()
        if algorithm == "FROZEN_KV_MTP" or (algorithm == "EAGLE" and model is None):
            method = "mtp"

        tokens = resolved.speculative_num_steps
        if method in ("ngram", "dflash", "dspark"):
            tokens = resolved.speculative_num_draft_tokens - 1
        options = {name: getattr(parsed, name) for name in option_names if getattr(parsed, name) != parser.get_default(name)}
        return Drafter(method, model, tokens, options), parsed.max_running_requests

    return resolve


def fault_of(program: str, pair: Pair, resolve: Resolver) -> str | None:
    """Says how the written command differs from the expected one."""
    try:
        arguments = written_arguments(program, pair)
    except subprocess.CalledProcessError as error:
        return f"no script is written: {error.stderr!r}"

    try:
        drafter, limit = resolve(arguments)
    except (ValueError, TypeError, AssertionError) as error:
        return f"the engine fails with {error!r} on {shlex.join(arguments)}"

    if pair.expected.tokens is None:
        drafter = replace(drafter, tokens=None)
    if drafter != pair.expected:
        return f"the engine runs {drafter}, and not {pair.expected}"

    # Reprise limits the requests of a model with recurrent states under vLLM, whether it drafts or not.
    is_limited_anyway = pair.engine == "vllm" and pair.command.target == QWEN_WITH_MTP
    stated_limit = 48 if "--max-running-requests" in pair.command.flags else None
    if limit != stated_limit and (limit == 48 or not is_limited_anyway):
        return f"the command has a limit of {limit} requests, and not of {stated_limit}"
    return None


def refusal_faults(program: str, resolve: Resolver) -> list[str]:
    """Checks that would_not_start is given for exactly those subsets of its three numbers on which SGLang crashes."""
    numbers = ["--speculative-num-steps=3", "--speculative-eagle-topk=1", "--speculative-num-draft-tokens=4"]
    faults = []
    for subset in itertools.chain.from_iterable(itertools.combinations(numbers, n) for n in range(4)):
        arguments = ["--model-path", QWEN_WITH_MTP, "--speculative-algorithm", "NEXTN", *subset]
        crashes = True
        with contextlib.suppress(TypeError, AssertionError, ValueError):
            resolve(arguments)
            crashes = False

        question = [program, "simulate", "--server-command", shlex.join(["sglang", "serve", *arguments]), *LOAD.split(), "--json"]
        with tempfile.TemporaryDirectory() as folder:
            answer = subprocess.run(question, cwd=folder, check=True, capture_output=True, text=True).stdout
        if ('"would_not_start"' in answer) != crashes:
            faults.append(f"{shlex.join(arguments)}: would_not_start must be given exactly if SGLang crashes, which is {crashes}")
    return faults


def main(engine: str, program: str, count: str, seed: str) -> int:
    """Prints the wrong cases, and returns their number."""
    program = str(Path(program).resolve())
    pairs = draw_pairs(engine, int(count), int(seed))
    logging.disable(logging.WARNING)

    with tempfile.TemporaryDirectory() as checkpoints, contextlib.chdir(checkpoints):
        resolve = {"vllm": vllm_resolver, "sglang": sglang_resolver}[engine]()
        faults = [f"{pair.command} with {pair.change!r}: {fault}" for pair in pairs if (fault := fault_of(program, pair, resolve))]
        print(f"reference: {len(faults)} of {len(pairs)} drafters are written wrongly for {engine}")
        if engine == "sglang":
            faults += refusal_faults(program, resolve)

    for fault in faults:
        print("reference:", fault, flush=True)
    return len(faults)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) > 0)
