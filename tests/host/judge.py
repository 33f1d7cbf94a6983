"""A real agent of Consul in a network of its own, which says what it made of its files and arguments."""

import contextlib
import http.client
import json
import subprocess
import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.testbed.speed import scaled
from host_program.system import netns
from tests.support.needs import need
from tests.support.tested_consul import PROGRAM


@dataclass(frozen=True, slots=True)
class Judge:
    """A running agent and what it says of its configuration."""

    process: subprocess.Popen[bytes]
    log: Path
    port: int
    address: str

    @property
    def network(self) -> str:
        """The path of its network's namespace."""
        return f"/proc/{self.process.pid}/ns/net"

    def _has_network(self) -> bool:
        """Return whether its process has left the network of the tests, in which others answer."""
        return Path(self.network).readlink() != Path("/proc/self/ns/net").readlink()

    def ask(self) -> dict[str, Any]:
        """Return the agent's own configuration."""

        def get() -> dict[str, Any]:
            connection = http.client.HTTPConnection(self.address, self.port, timeout=5)
            with contextlib.closing(connection):
                connection.request("GET", "/v1/agent/self")
                answer: dict[str, Any] = json.load(connection.getresponse())
                config: dict[str, Any] = answer["DebugConfig"]
                return config

        end = time.monotonic() + scaled(20)
        while True:
            assert self.process.poll() is None, self.log.read_text()
            try:
                found = netns.inside(self.network, get) if self._has_network() else None
            except OSError:
                found = None
            if found:
                return found
            assert time.monotonic() < end, self.log.read_text()
            time.sleep(0.1)

    def end(self) -> None:
        """End the agent."""
        self.process.kill()
        self.process.wait()


def consul_program() -> Path:
    """Return the program of the Consul under test."""
    need("consul")
    return PROGRAM


def start_judge(
    arguments: Iterable[str], log: Path, *, network: str, port: int = 8500, address: str = "127.0.0.1"
) -> Judge:
    """Start an agent with these arguments, which is asked at the address; ``network`` makes it with lines of sh."""
    agent = [str(consul_program()), "agent", *arguments]
    argv = ["unshare", "--net", "sh", "-c", f'{network} && exec "$@"', "sh", *agent]
    with log.open("wb") as output:
        process = subprocess.Popen(argv, stdout=output, stderr=output, stdin=subprocess.DEVNULL)
    return Judge(process, log, port, address)
