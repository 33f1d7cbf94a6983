"""Hosts that run sshd and nothing else, for what tests or measures only the way to the hosts."""

import base64
import contextlib
import os
import secrets
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import docker
from docker.errors import APIError
from docker.models.containers import Container

from consul_docker_host.testbed.distributions import read_distributions
from consul_docker_host.testbed.engine import LABEL, make_labels
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import (
    DEPENDENCIES,
    SSHD,
    UNCONFINED,
    base_image,
    derived_image,
    prepare,
    system_recipe,
)
from consul_docker_host.testbed.lab import Lab
from pyinfra_deploy.inventory.data import LINKS
from tests.support.tested import DIST

SSHD_LABEL = f"{LABEL}.sshd"
START = """
mkdir -p /run/sshd
install -D -m 0600 /root/key.pub /root/.ssh/authorized_keys
{script}
/usr/sbin/sshd -E /root/sshd.log
until [ -s /run/sshd.pid ]; do sleep 0.05; done
"""


def sshd_image(client: docker.DockerClient, *more: str) -> str:
    """Return the image of a host with sshd, the package's dependencies and ``more``."""
    distribution = next(each for each in read_distributions() if each.name == "debian-12")
    base = base_image(client, system_recipe(distribution, *SSHD, *more))
    lines = (
        f"apt-get install --yes --no-install-recommends {' '.join(DEPENDENCIES)}",
        "rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/*",
    )

    def change(container: Container) -> None:
        for line in lines:
            prepare(container, f"export DEBIAN_FRONTEND=noninteractive; {line}")

    return derived_image(client, base, "bench-deploy", key=lines, change=change)


def start_sshd(lab: Lab, image: str, key: str, script: str = "") -> Host:
    """Start a host on which root may log in with the key; the script runs before sshd starts."""
    container = lab.client.containers.run(
        image,
        ["sleep", "infinity"],
        name=f"cdh-sshd-{uuid.uuid4().hex[:8]}",
        network=lab.network.name,
        labels=make_labels() | {SSHD_LABEL: str(os.getpid())},
        security_opt=list(UNCONFINED),
        init=True,
        detach=True,
    )
    host = Host(container=container, name=container.name or "")
    host.put("/root/key.pub", key)
    host.put("/root/start", START.format(script=script))
    host.run("sh -e /root/start")
    return host


@contextlib.contextmanager
def removing_hosts(lab: Lab) -> Iterator[None]:
    """Remove these hosts at the end, by their label: an interruption may come before the engine has named a new one."""

    def remove(container: Container) -> None:
        with contextlib.suppress(APIError):
            container.remove(force=True, v=True)

    try:
        yield
    finally:
        containers = lab.client.containers.list(all=True, filters={"label": f"{SSHD_LABEL}={os.getpid()}"})
        with ThreadPoolExecutor(max_workers=8) as pool:
            list(pool.map(remove, containers))


def deploy_data(folder: Path) -> dict[str, Any]:
    """Return the inventory's keys for such hosts, with a gossip key in the folder."""
    gossip_key = folder / "gossip.key"
    if not gossip_key.exists():
        gossip_key.touch(mode=0o600)
        gossip_key.write_text(base64.b64encode(secrets.token_bytes(32)).decode())
    return {
        "cdh_packages": str(DIST),
        "cdh_gossip_key": str(gossip_key),
        "cdh_datacenter": "sshd",
        # Without systemd nothing runs: the question is asked all the same.
        "cdh_may_break": list(LINKS),
    }
