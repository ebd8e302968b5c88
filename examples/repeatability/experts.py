"""Replays one recording on a mixture-of-experts model with random prompts, exact tokens, and exact experts too.

It needs reprise on the PATH, and a vLLM with the plug-in, --enable-prompt-tokens-details and REPRISE_RECORD_ROUTES=all.
"""

import argparse
import ast
import json
import sys
import tempfile
import time
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from run import HERE, calls_of, recorder, reprise, served_model

QUESTIONS = (HERE.parent / "moe" / "questions.txt").read_text().splitlines()
OUTPUT_TOKENS = 32


class Replay(NamedTuple):
    reuse: float
    experts: float
    seconds: float


def converse(url: str, model: str, question: str) -> None:
    """Sends two turns, with a prefix cache of their own."""
    name = uuid.uuid4().hex
    messages = [{"role": "system", "content": "Be helpful."}]
    for text in question, "Go on.":
        messages.append({"role": "user", "content": text})
        body = {"model": model, "messages": messages, "max_tokens": OUTPUT_TOKENS, "ignore_eos": True, "temperature": 0, "cache_salt": name}
        request = urllib.request.Request(f"{url}/s/{name}/v1/chat/completions", json.dumps(body).encode(), {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=900) as answer:
            messages.append({"role": "assistant", "content": json.load(answer)["choices"][0]["message"]["content"] or ""})


def decode_choices(routes: Path, request: str, prompt_tokens: int) -> list[set[int]]:
    """Takes a request's route table from the server's folder, and returns the experts of each decode step and layer."""
    deadline = time.monotonic() + 60
    while not (found := list(routes.glob(f"*{request}-*.npy"))):  # the server writes it after its answer
        if time.monotonic() > deadline:
            sys.exit(f"{routes} has no route table of {request}.\n  Start the server with REPRISE_RECORD_ROUTES=all.")
        time.sleep(0.05)
    text, _, data = found[0].read_bytes()[10:].partition(b"\n")  # numpy's format, version 1
    found[0].unlink()
    header = ast.literal_eval(text.decode())
    _, layers, top_k = header["shape"]
    ids = memoryview(data).cast("b" if header["descr"] == "|i1" else "h")[prompt_tokens * layers * top_k :]
    return [set(ids[i * top_k : (i + 1) * top_k]) for i in range((OUTPUT_TOKENS - 1) * layers)]


def replay(arguments: list[object], routes: Path, out: Path) -> Replay:
    name = uuid.uuid4().hex
    reprise("replay", *arguments, "--cache-salt", "task", "--run-id", name, "--out", out / name)
    turns: dict[str, list[list[set[int]]]] = {}
    for call in map(json.loads, (out / name / "calls.jsonl").read_text().splitlines()):
        conversation, turn = call["request_id"].split("/")
        turns.setdefault(turn, []).append(decode_choices(routes, f"{name}-*-{conversation}_{turn}", call["usage"]["prompt_tokens"]))
    touched = [set.union(*choices) for calls in turns.values() for choices in zip(*calls, strict=True)]
    distinct = mean(len(experts) for experts in touched if max(experts) > 0)  # a dense layer holds zeros
    summary = json.loads((out / name / "summary.json").read_text())
    return Replay(summary["first_admission_prefix_cache_reused_ratio"], distinct, summary["duration_ms"] / 1000)


def experiment(server: str, routes: Path, conversations: int, runs: int, out: Path) -> None:
    model = served_model(server)
    recording = out / "recording.jsonl"
    with recorder(server, recording, "--routes-dir", str(routes)) as url, ThreadPoolExecutor(conversations) as users:
        list(users.map(lambda question: converse(url, model, question), QUESTIONS[:conversations]))
    if all(call["cached_tokens"] < 0 for call in calls_of(recording)):
        sys.exit(f"{server} reports no cached tokens.\n  Start it with --enable-prompt-tokens-details.")
    reprise("trace", "redact", recording, "--salt", "repeatable", "--out", out / "random.jsonl")
    ways: dict[str, list[object]] = {
        "random prompts": [out / "random.jsonl", "--tokens", "length"],
        "exact tokens": [recording, "--tokens", "exact"],
        "exact tokens and experts": [recording, "--tokens", "exact", "--experts", "exact", "--routes-dir", routes],
    }
    replays: dict[str, list[Replay]] = {way: [] for way in ways}
    for way in list(ways) * runs:  # in turn, so that a drift in speed affects all alike
        print(f"replaying with {way}", file=sys.stderr)
        replays[way].append(replay([*ways[way], "--target", server, "--concurrency", conversations], routes, out))
    print("| | prefix cache hit rate | distinct experts per decode step | mean time (range) |\n|---|--:|--:|--:|")
    for way, results in replays.items():
        reuse, experts, seconds = zip(*results, strict=True)
        print(f"| {way} | {100 * mean(reuse):.1f} % | {mean(experts):.1f} | {mean(seconds):.1f} s ({min(seconds):.1f} to {max(seconds):.1f}) |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", help="its URL, such as http://localhost:8000")
    parser.add_argument("routes", type=Path, help="its REPRISE_ROUTES_DIR")
    parser.add_argument("-n", type=int, default=2, help="replays of each kind (default 2)")
    parser.add_argument("--conversations", type=int, default=8, choices=range(1, len(QUESTIONS) + 1), metavar="N", help="batch size (default 8)")
    args = parser.parse_args()
    if args.n < 1:
        parser.error(f"-n must be at least 1, but is {args.n}.")
    with tempfile.TemporaryDirectory() as scratch:
        try:
            experiment(args.server.rstrip("/").removesuffix("/v1"), args.routes, args.conversations, args.n, Path(scratch))
        except OSError as error:
            sys.exit(f"{parser.prog}: {error}")


if __name__ == "__main__":
    main()
