"""agent.py LOCK DEPLOY ACTION [ARGUMENT]...: sends a request to the host's command `deploy`; python.sh runs it.

The token is the first line of standard input, and a gossip key or a join token the second. The answer is printed as
"STATE TEXT" or as the JSON of its value; for "seen" as a line "NODE STATE" for each member. Nothing is printed without
a cluster. The action "api-each" takes several paths, and prints each as a line before its answer.

Release 0.1 lacks the command, but a cluster is locked and checked before its hosts are upgraded. LOCK and DEPLOY are
the sources of the command's two modules, which run there on the modules of that release.
"""

from __future__ import annotations

import io
import json
import os
import runpy
import sys
from contextlib import redirect_stderr, redirect_stdout
from importlib import import_module
from types import ModuleType

ROOT = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "")
LIBRARY = f"{ROOT}/usr/lib/consul-docker-host"
RUN = "/run/consul-docker-host"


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


def ask_first_release(request: str, lock: str, deploy: str) -> str:
    """Return the same answer on a host of release 0.1."""
    sys.path.insert(0, LIBRARY)

    def define(name: str, source: str = "", **values: object) -> ModuleType:
        module = sys.modules[f"host_program.{name}"] = ModuleType(f"host_program.{name}")
        vars(module).update(values)
        exec(source, vars(module))  # noqa: S102 - the deploy's own source
        return module

    try:
        names = ("agent_api", "root_agent", "files", "output", "settings")
        api, admin_agent, files, output, settings = (import_module(f"host_program.{name}") for name in names)
        host = settings.load_host(ROOT)
    except Exception as error:  # also a truncated module, or one that this Python cannot parse
        raise UnusableError(f"the modules of the package cannot be used: {error}") from None
    sys.modules.update({"host_program.system.files": files, "host_program.system.output": output})
    define("state", CONSUL_BELOW=f"{RUN}/base.d", CONSUL_ABOVE=f"{RUN}/consul.d")
    define("consul", api=api, admin_agent=admin_agent)
    define("consul.lock", lock)
    sys.stdin = io.StringIO(request)
    with redirect_stdout(io.StringIO()) as answer:
        define("cli.deploy", deploy).main(host, [])
    return answer.getvalue()


def main(lock: str, deploy: str, action: str, *arguments: str) -> None:
    """Ask, and print the answer."""
    # Standard input may stay open, so a line is read only for actions that send one.
    token = "" if action in {"api", "membership", "itself", "seen"} else sys.stdin.readline().strip()
    key = sys.stdin.readline().strip() if action in {"gossip-look", "gossip-change", "revoke"} else ""
    request = json.dumps({"action": action, "arguments": arguments, "token": token, "key": key})
    has_command = os.access(f"{LIBRARY}/host_program/cli/deploy.py", os.F_OK)
    try:
        answer = json.loads(ask_command(request) if has_command else ask_first_release(request, lock, deploy))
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


def _read_each(lock: str, deploy: str, _action: str, *paths: str) -> None:
    for path in paths:
        sys.stdout.buffer.write(f"{path}\n".encode())
        main(lock, deploy, "api", path)


if __name__ == "__main__":
    (_read_each if sys.argv[3] == "api-each" else main)(*sys.argv[1:])
