import socket

from reprise_agent import Agent


def test_an_agent_carries_on_without_a_recorder() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        agent = Agent(f"http://127.0.0.1:{closed.getsockname()[1]}", "main", task="job")
        with agent.tool("bash", tool="ls") as run:
            helper = agent.spawn("helper")
    assert helper.headers(after=[run.id]) == {
        "X-Reprise-Session": "helper",
        "X-Reprise-Task": "job",
        "X-Reprise-Parent": "main",
        "X-Reprise-After": "ls",
    }


def test_the_address_defaults_to_the_recorders_variable(monkeypatch) -> None:
    monkeypatch.setenv("REPRISE_URL", "http://127.0.0.1:1/")

    assert Agent(session="main").base_url == "http://127.0.0.1:1"
    assert Agent("http://127.0.0.1:2", "main").base_url == "http://127.0.0.1:2"


def test_an_agent_carries_on_without_an_address(monkeypatch) -> None:
    monkeypatch.delenv("REPRISE_URL", raising=False)

    helper = Agent(session="main").spawn("helper")

    assert helper.headers()["X-Reprise-Parent"] == "main"
