"""agent.py ACTION [ARGUMENT]...: sends a request to the host's command `deploy`; python.sh runs it.

The token is the first line of standard input, and a gossip key or a join token the second. The answer is printed as
"STATE TEXT" or as the JSON of its value; for "seen" as a line "NODE STATE" for each member. Nothing is printed without
a cluster. The action "api-each" takes several paths, and prints each as a line before its answer.
"""

from __future__ import annotations

import io
import json
import os
import runpy
import sys
from contextlib import redirect_stderr, redirect_stdout

ROOT = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
LIBRARY = f"{ROOT}/usr/lib/consul-docker-host"


class UnusableError(Exception):
    """The package cannot be used on this host."""


def ask_command(request: str) -> str:
    """Return the answer of the host's command. It runs in this process, because a second Python would start slowly."""
    sys.argv = [LIBRARY, "deploy"]
    sys.stdin = io.StringIO(request)
    with redirect_stdout(io.StringIO()) as answer, redirect_stderr(io.StringIO()) as errors:
        try:
            runpy.run_path(LIBRARY, run_name="__main__")
        except SystemExit as end:
            if end.code:
                reason = errors.getvalue().removeprefix("consul-docker-host: ")
                raise UnusableError(reason or f"python3 exited with {end.code}") from None
    return answer.getvalue()


def main(action: str, *arguments: str) -> None:
    """Ask, and print the answer."""
    # Standard input may stay open, so a line is read only for actions that send one.
    token = "" if action in {"api", "membership", "itself", "seen"} else sys.stdin.readline().strip()
    key = sys.stdin.readline().strip() if action in {"gossip-look", "gossip-change", "revoke"} else ""
    request = json.dumps({"action": action, "arguments": arguments, "token": token, "key": key})
    try:
        answer = json.loads(ask_command(request))
    except UnusableError as error:
        answer = {"state": "unusable", "text": str(error)}
    if "state" in answer:
        lines = [f"{answer['state']} {answer['text']}"]
    elif action == "seen":
        lines = [f"{node} {state}" for node, state in answer.get("value", {}).items()]
    else:
        lines = [json.dumps(answer["value"])] if answer else []
    for line in lines:
        printable = "".join(each if each.isprintable() else " " for each in line)
        sys.stdout.buffer.write(f"{printable.rstrip()}\n".encode())


def _read_each(_action: str, *paths: str) -> None:
    for path in paths:
        sys.stdout.buffer.write(f"{path}\n".encode())
        main("api", path)


if __name__ == "__main__":
    (_read_each if sys.argv[1] == "api-each" else main)(*sys.argv[1:])
