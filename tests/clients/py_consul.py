"""The Python library py-consul; py_consul_calls.py has the calls."""

import re
from importlib.metadata import version
from pathlib import Path

from tests.clients.steps import Client, Step


def call(name, returns, **more):
    function = re.sub(r"\W", "_", name)
    return Step(name=name, command=f"python3 calls.py {function}", shows=rf"\A{re.escape(str(returns))}\n\Z", **more)


PY_CONSUL = Client(
    name="py-consul",
    version=version("py-consul"),
    files={"calls.py": Path(__file__).with_name("py_consul_calls.py").read_text()},
    reads_token_file=False,
    steps=(
        call("kv", "blue"),
        call("blocking read", "green"),
        call("session", [True, False, True]),
        call("service", 82),
        call("health", [82], wait=10),
        call("txn", ["both", "both"]),
        call("catalog.register", [("10.40.0.200", 83)], is_blocked=True, needs_token=True),
    ),
)
