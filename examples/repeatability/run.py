"""Compares free runs of an agent with replays of one run, by lengths and by tokens.

It needs reprise on the PATH, and a server whose tokens can be forced.
"""

import argparse
import csv
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
VARIED = ["input_tokens", "output_tokens", "model_ms"]


def reprise(*args: object) -> str:
    done = subprocess.run(["reprise", *map(str, args)], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(done.stdout + done.stderr)
    return done.stdout


def served_model(server: str) -> str:
    with urllib.request.urlopen(server + "/v1/models", timeout=60) as page:
        return str(json.load(page)["data"][0]["id"])


@contextmanager
def recorder(server: str, path: Path, *flags: str) -> Iterator[str]:
    """Records the calls to the URL that it yields."""
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    with subprocess.Popen(["reprise", "record", "--upstream", server, "--listen", f"127.0.0.1:{port}", "--out", path, *flags]) as process:
        try:
            while process.poll() is None and not listens(port):
                time.sleep(0.05)
            yield f"http://127.0.0.1:{port}"
        finally:
            process.send_signal(signal.SIGINT)
    if process.returncode != 0:
        sys.exit(process.returncode)


def record(server: str, model: str, objects: int, path: Path) -> Path:
    """Runs the agent once behind a recorder."""
    env = {**os.environ, "PYTHONPATH": str(HERE.parents[1] / "integrations" / "agent")}
    with recorder(server, path) as url:
        subprocess.run([sys.executable, HERE / "agent.py", url, model, str(objects)], env=env, check=True)
    return path


def listens(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def calls_of(recording: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in Path(f"{recording}.calls.jsonl").read_text().splitlines()[1:]]


def has_ids(recording: Path) -> bool:
    return all("input_ids" in call and "output_ids" in call for call in calls_of(recording))


def row(name: str, variation: str, side: str, prompts: list[tuple[int, int]], runs: int) -> str:
    """Formats one side of reprise compare --variation, given the length and the cached tokens of each prompt."""
    cv = {figure["key"]: f"{100 * figure[side]:.1f} %" for figure in json.loads(variation)["figures"] if figure["key"] in VARIED}
    computed = "not reported"
    if all(cached >= 0 for _, cached in prompts):
        computed = str(round(sum(length - cached for length, cached in prompts) / runs))
    return "| " + " | ".join([name, *(cv[key] for key in VARIED), computed]) + " |"


def experiment(server: str, runs: int, objects: int, out: Path) -> None:
    model = served_model(server)
    record(server, model, 1, out / "warm-up.jsonl")
    free = [record(server, model, objects, out / f"free-{i + 1}.jsonl") for i in range(runs)]
    chosen = max(free, key=has_ids)
    recorded = [(call["prompt_tokens"], call["cached_tokens"]) for call in calls_of(chosen)]
    rows = []
    for name, tokens in ("lengths", "length"), ("tokens", "exact"):
        print(f"replaying {chosen.name} by {name}", file=sys.stderr)
        reprise("replay", chosen, "--target", server, "--model", model, "--tokens", tokens, "-n", runs, "--out", out / name)
        variation = reprise("compare", "--variation", "--json", *free, "--", out / name)
        calls = [call for table in (out / name).glob("*/per_request.csv") for call in csv.DictReader(table.read_text().splitlines())]
        prompts = [(int(call["input_tokens"]), int(call["cached_tokens"] or -1)) for call in calls]
        rows.append(row("replay by " + name, variation, "replayed_cv", prompts, runs))
    print("| | CV of input tokens | CV of output tokens | CV of model time | prompt tokens computed |\n|---|--:|--:|--:|--:|")
    print(row("free running", variation, "free_cv", recorded, 1), *rows, sep="\n")
    print(f"\nEach row has {runs} runs. The last column describes {chosen.name}, of {len(recorded)} calls, and its replays.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", help="its URL, such as http://localhost:8000")
    parser.add_argument("-n", type=int, default=10, help="runs of each kind (default 10)")
    parser.add_argument("--objects", type=int, default=2, choices=range(1, 11), metavar="N", help="JSON objects to ask for (default 2)")
    parser.add_argument("--out", type=Path, help="a new folder that keeps the runs")
    args = parser.parse_args()
    if args.n < 2:
        parser.error(f"-n must be at least 2, but is {args.n}.")
    with tempfile.TemporaryDirectory() as scratch:
        out = args.out or Path(scratch, "runs")
        try:
            out.mkdir()
            experiment(args.server.rstrip("/").removesuffix("/v1"), args.n, args.objects, out)
        except (OSError, subprocess.CalledProcessError) as error:
            sys.exit(f"{parser.prog}: {error}")


if __name__ == "__main__":
    main()
