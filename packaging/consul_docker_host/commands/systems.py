"""Refuse a task that needs Linux on another system, before it installs or builds anything."""

import sys

from consul_docker_host.core.errors import BuildError

STARTS_HOSTS = "it runs Linux's Consul, and hosts in containers"
# Why a task needs Linux. A name with a dot at its end stands for all tasks of that group.
REASONS = {
    "bench.": "it measures with Linux's tools",
    "image": "it fills the image in namespaces",
    "repo": "it replaces the repository with a system call of Linux",
    "setup.system": "it installs Debian's packages",
    "test": STARTS_HOSTS,
    "test.": STARTS_HOSTS,
}


def refuse_other_system(task: str) -> None:
    """Raise BuildError if the task needs Linux, and this machine has another system."""
    group = task.partition(".")[0]
    reason = REASONS.get(task) or REASONS.get(f"{group}.")
    system = sys.platform.replace("darwin", "macOS")
    if reason and system != "linux":
        raise BuildError(
            f"this task needs Linux, not {system}: {reason}",
            hint="run it in your pipeline, or in a virtual machine with Linux",
        )
