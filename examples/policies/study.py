"""A study: the scaler token_rate.py against the built-in slo, on five days of traffic.

    python3 examples/policies/study.py study.svg

It prints the change of each figure with its 95 % interval, and draws them. It needs pandas and Matplotlib.
"""

import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import pandas
import reprise
from matplotlib.figure import Figure

EXAMPLES = Path(__file__).resolve().parents[1]
SEEDS = range(1, 6)
FIGURES = ["p90_ttft", "p90_tpot", "p90_e2e", "attainment", "gpu_hours", "cost"]


def pair(day: Path, seed: int) -> tuple[reprise.Run, reprise.Run]:
    """Draws a day of traffic, and runs both scalers on it."""
    spec = EXAMPLES / "scaling/traffic.yaml"
    subprocess.run([reprise.executable(), "trace", "generate", "--spec", spec, "--seed", str(seed), "--out", day], check=True, capture_output=True)
    base = reprise.simulate(EXAMPLES / "scaling/day.yaml", trace=day, seed=seed)
    mine = reprise.simulate(base, policy=shlex.join([sys.executable, str(EXAMPLES / "policies/token_rate.py")]), set={"policy.tokens_per_s": 6000})
    return base, mine


def draw(figures: pandas.DataFrame, file: str) -> None:
    change, low, high = (100 * (figures[column] - 1) for column in ("ratio", "ratio_low", "ratio_high"))
    picture = Figure(figsize=(6, 3), layout="constrained")
    axes = picture.subplots()
    axes.errorbar(change, figures["label"], xerr=[change - low, high - change], fmt="o", capsize=3)
    axes.axvline(0, color="grey", linewidth=1)
    axes.invert_yaxis()
    axes.set_xlabel("change against slo in %, with its 95 % interval")
    picture.savefig(file)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor() as workers:
        base, mine = zip(*workers.map(pair, [Path(folder, f"day{seed}.jsonl") for seed in SEEDS], SEEDS))
    figures = pandas.DataFrame(reprise.compare(base, mine).figures).set_index("key").loc[FIGURES]
    print(figures[["base", "new", "ratio_low", "ratio_high"]].round(3))
    draw(figures, sys.argv[1] if len(sys.argv) > 1 else "study.svg")
