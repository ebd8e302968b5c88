"""An agent whose work depends on what the model samples.

It asks for up to ten JSON objects. A tool validates each output, and the agent sends the error back, up to three times.

usage: PYTHONPATH=integrations/agent python3 agent.py RECORDER_URL MODEL [OBJECTS]
"""

import json
import re
import subprocess
import sys
import urllib.request
import uuid

from reprise_agent import Agent

ATTEMPTS = 3
SALT = uuid.uuid4().hex
EXAMPLE = [{"role": "user", "content": "A fruit as JSON."}, {"role": "assistant", "content": '{"fruit": "pear"}'}]
GOALS = [f"A {thing} as JSON." for thing in "city color tree sport metal bird river drink tool planet".split()]


def ask(agent: Agent, model: str, messages: list[dict[str, str]], call: str, after: list[str]) -> str:
    # Each run starts with a cold cache, as a replay does. llama.cpp takes no salt.
    cold = {"cache_salt": SALT, "cache_prompt": len(messages) > len(EXAMPLE) + 1}
    body = json.dumps({"model": model, "messages": messages, "max_tokens": 16, "temperature": 0.8, **cold})
    headers = {"Content-Type": "application/json", **agent.headers(call, after)}
    request = urllib.request.Request(agent.base_url + "/v1/chat/completions", body.encode(), headers)
    with urllib.request.urlopen(request, timeout=900) as answer:
        return str(json.load(answer)["choices"][0]["message"]["content"])


def validate(text: str) -> str:
    """Return the JSON syntax error in text, or an empty string."""
    command = [sys.executable, "-m", "json.tool"]
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False).stderr.strip()


def main(url: str, model: str, objects: str = "2") -> None:
    agent = Agent(url, session="json")
    messages = list(EXAMPLE)
    after: list[str] = []
    for goal in GOALS[: int(objects)]:
        prompt = goal
        for _ in range(ATTEMPTS):
            call = f"call-{len(messages) // 2}"
            messages.append({"role": "user", "content": prompt})
            answer = ask(agent, model, messages, call, after)
            messages.append({"role": "assistant", "content": answer})
            error, after = "No JSON object found", [call]
            if found := re.search(r"\{.*\}", answer, re.DOTALL):
                with agent.tool("validate", after=after) as run:
                    error = validate(found[0])
                after = [run.id]
            if not error:
                break
            prompt = f"{error}. Answer with the JSON object only."


if __name__ == "__main__":
    main(*sys.argv[1:])
