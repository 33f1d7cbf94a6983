"""Runs in a container of a guest: starts the private engine and boots a test host in it, as `cdh test` does.

The argument is the tar of the test host's root. It prints as JSON what the test host reports.
"""

import json
import sys
from pathlib import Path

from consul_docker_host.testbed.engine import running_engine
from consul_docker_host.testbed.images import import_tar
from consul_docker_host.testbed.lab import Lab

IMAGE = "systemd:latest"
QUESTIONS = {
    "system": "systemctl is-system-running",
    "service": "systemctl is-active idle.service",
    "type": "cat /sys/fs/cgroup/cgroup.type",
    "limit": "cat /sys/fs/cgroup/system.slice/idle.service/memory.max",
}

if __name__ == "__main__":
    before = Path("/proc/self/cgroup").read_text(encoding="ascii").strip()
    with running_engine() as client:
        import_tar(client, IMAGE, Path(sys.argv[1]))
        with Lab(client=client, network=client.networks.get("none")).host(IMAGE, name="host") as host:
            answers = {name: host.run(line, check=False).output.strip() for name, line in QUESTIONS.items()}
    print(json.dumps({"before": before, **answers}))
