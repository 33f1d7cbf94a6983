"""The Consul of this run of the tests, and the assertions that nothing runs another one."""

import os
import re

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import find_program
from consul_docker_host.testbed.consul_binary import VERSION, check_version, consul_folder
from consul_docker_host.testbed.machine import Machine

# Found before a fixture replaces the user's cache with an empty one. Containers, guests and images get copies of it.
PROGRAM = consul_folder() / "consul"
_asserted: set[str] = set()


def pin_program() -> None:
    """End the run if the cached program has another version; hide a Consul that this machine has on its PATH."""
    if not PROGRAM.exists():
        return
    try:
        check_version(PROGRAM, VERSION)
    except BuildError as error:
        raise pytest.UsageError(f"{error.message}; run rm -r {PROGRAM.parent}") from None
    if find_program("consul"):
        os.environ["PATH"] = os.pathsep.join((str(PROGRAM.parent), os.environ.get("PATH", os.defpath)))


def assert_version(machine: Machine, *, image: str) -> None:
    """Assert that a booted machine has the tested Consul or none; one machine of each image or disk is asked."""
    if image not in _asserted:
        found = re.match(r"Consul v(\S+)", machine.run("consul version", check=False).stdout)
        assert not found or found[1] == VERSION, f"{machine.name} has Consul {found[1]}, but the tests run {VERSION}"
        _asserted.add(image)
