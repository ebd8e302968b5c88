"""Computes the expected values of the cases with NumPy and SciPy, and checks the files against them.

usage: python check.py *.json

The inputs were drawn from log-normal distributions or chosen as edge cases.
"""

import json
import sys
from pathlib import Path
from typing import Any

import numpy as np
from scipy import stats

Case = dict[str, Any]


def repeats(c: Case) -> Case:
    a, b = np.log(c["base"]), np.log(c["new"])
    test = stats.permutation_test((a, b), lambda x, y: abs(x.mean() - y.mean()), alternative="greater")
    if np.ptp([*a, *b]) == 0:
        return {"change": 0, "p": test.pvalue}
    welch, change = stats.ttest_ind(b, a, equal_var=False), b.mean() - a.mean()
    low, high = welch.confidence_interval(0.95)
    return {"change": change, "error": change / welch.statistic, "p": test.pvalue, "low": low, "high": high}


def holm(c: Case) -> Case:
    p = np.array(c["p"], dtype=float)
    order = np.argsort(p)[: np.isfinite(p).sum()]
    p[order] = np.minimum(1, np.maximum.accumulate(p[order] * np.arange(len(order), 0, -1)))
    return {"adjusted": p}


def precision(freedom: int, level: float, change: float) -> float:
    return float((stats.t.ppf([1 - level / 2, 0.8], freedom).sum() / np.log1p(change)) ** 2)


def needed(c: Case) -> Case:
    a, b = np.log(c["base"]), np.log(c["new"])
    bound = (a.var() * len(a) + b.var() * len(b)) / stats.chi2.ppf(0.2, len(a) + len(b) - 2)
    n = 5
    while n < 2 * bound * precision(2 * n - 2, c["level"] / c["primary"], c["change"]):
        n += 1
    return {"runs": n}


def stretches(c: Case) -> Case:
    at, sides = np.array(c["arrival_ms"]), np.log([c["base"], c["new"]])
    stretch = np.minimum(9, (at / at.max() * 10).astype(int))

    def change_of(draw: list[int]) -> float:
        rows = np.concatenate([np.flatnonzero(stretch == k) for k in draw])
        base, new = np.sort(sides[:, rows])[:, int((len(rows) - 1) * c["quantile"] + 0.5)]
        return float(new - base)

    change = change_of(list(range(10)))
    error = np.std([change_of(draw) for draw in c["draws"]], ddof=1) * np.sqrt(10 / 9)
    half = stats.t.ppf(0.975, 9) * error
    p = 2 * stats.t.sf(abs(change) / error, 9) if change else 1
    longer = 9 / stats.chi2.ppf(0.2, 9) * error**2 * precision(9, 0.032 / 3, 0.03)
    return {"change": change, "error": error, "low": change - half, "high": change + half, "p": p, "longer": longer}


def memory(c: Case) -> Case:
    at = (np.arange(400) + 0.5) / 400 * max(c["arrival_ms"])
    count = np.searchsorted(np.sort(c["arrival_ms"]), at) - np.searchsorted(np.sort(c["end_ms"]), at)
    x = count - count.mean()
    lag = next((k for k in range(1, 200) if x[:-k] @ x[k:] < x @ x / np.e), 200)
    return {"stretches": lag / 40}


def variation(c: Case) -> Case:
    return {side: stats.variation(c[side], ddof=1) for side in ("free", "replayed")}


def groups(c: Case) -> Case:
    x = np.sort(np.log(c["values"]))
    n = len(x)
    within, split = min((x[:k].var() * k + x[k:].var() * (n - k), k) for k in range(2, n - 1))
    return {"explained": 1 - within / (x.var() * n), "split": split}


KINDS = {f.__name__: f for f in (repeats, holm, needed, stretches, memory, variation, groups)}

if __name__ == "__main__":
    for path in sys.argv[1:]:
        case = json.loads(Path(path).read_text())
        for key, value in KINDS[case["kind"]](case).items():
            want = np.array(case["want"][key], dtype=float)
            np.testing.assert_allclose(want, value, rtol=1e-9, err_msg=f"{path}: {key}")
        print(path, "agrees")
