"""Tests of replay() on a simulated server."""

import re
import subprocess
from collections.abc import Iterator

import pandas
import pytest
import reprise


@pytest.fixture(scope="module")
def target() -> Iterator[str]:
    command = [str(reprise.executable()), "serve", "--model=tiny", "--speed=0", "--listen=127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as server:
        try:
            yield next(url for line in server.stderr or [] for url in re.findall(r"on (http://\S+)", line))
        finally:
            server.kill()


def test_a_simulated_frame_is_replayed_beside_its_prediction(target: str, capsys: pytest.CaptureFixture[str]) -> None:
    log = pandas.DataFrame({"timestamp_ms": [0, 10], "input_tokens": [30, 40], "output_tokens": [3, 4]}, index=["a", "b"])
    simulated = reprise.simulate(log, gpu="h100", model="llama-3.1-8b")

    measured = reprise.replay(simulated, target=target, max_lag="1h")

    assert [(row["index"], row["output_tokens"], row["target"]) for row in measured.requests] == [("a", 3, target), ("b", 4, target)]
    assert reprise.load(measured.folder / "prediction").summary["mean_ttft_ms"] == simulated.summary["mean_ttft_ms"]
    assert "sending 2 requests" in capsys.readouterr().err


def test_generated_traffic_can_be_replayed_quietly(target: str, capsys: pytest.CaptureFixture[str]) -> None:
    measured = reprise.replay(input=50, output=5, concurrency=2, limit=4, target=target, max_lag="1h", quiet=True)

    assert measured.summary["total_output_tokens"] == 20
    assert capsys.readouterr().err == ""


def test_several_runs_are_refused_before_any_is_sent(target: str) -> None:
    with pytest.raises(reprise.InputError, match="returns one"):
        reprise.replay(input=50, output=5, concurrency=2, limit=4, target=target, repetitions=2)  # type: ignore[call-arg]
