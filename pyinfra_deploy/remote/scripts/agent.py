"""agent.py: sends requests to the host's command `deploy`, and prints its replies; agent.sh runs it.

Standard input has one line with the JSON list of the requests, which may contain secrets.
"""

from __future__ import annotations

import io
import json
import os
import runpy
import sys
from contextlib import redirect_stderr, redirect_stdout
from typing import Any

LIBRARY = os.environ.get("CONSUL_DOCKER_HOST_ROOT", "") + "/usr/lib/consul-docker-host"


def ask_command(request: dict[str, Any]) -> Any:
    """Return the reply of the host's command. It runs in this process, because a second Python would start slowly."""
    sys.argv = [LIBRARY, "deploy"]
    sys.stdin = io.StringIO(json.dumps(request))
    with redirect_stdout(io.StringIO()) as reply, redirect_stderr(io.StringIO()) as errors:
        try:
            runpy.run_path(LIBRARY, run_name="__main__")
        except SystemExit as end:
            if end.code:
                reason = errors.getvalue().removeprefix("consul-docker-host: ")
                return {"state": "unusable", "text": reason or f"python3 exited with {end.code}"}
    return json.loads(reply.getvalue())


if __name__ == "__main__":
    json.dump([ask_command(each) for each in json.loads(sys.stdin.readline())], sys.stdout)
