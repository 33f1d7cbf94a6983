"""Scenario: Docker's release of today, with nftables as its firewall, on a booted host with the package.

Its programs take the place of Debian's; containerd and runc are Debian's own. What containers get from such an engine
is in tests/install/test_newest_docker.py.
"""

import json
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.support.containers.publishing import SETTINGS
from tests.support.machines.guest import Guest
from tests.support.machines.hosts import (
    Uplink,
    ask_check,
    ifupdown,
    wait_for_leader,
    wait_for_registrator,
    wait_for_resolver,
)
from tests.support.programs.docker_release import PROGRAMS, VERSION, docker_folder
from tests.vm.conftest import Lab

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]
SERVER = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes"}
ENGINE = "/usr/local/bin/dockerd -H fd:// --containerd=/run/containerd/containerd.sock"
FILES = {
    "/etc/systemd/system/docker.service.d/newest.conf": f"[Service]\nExecStart=\nExecStart={ENGINE}\n",
    "/etc/docker/daemon.json": json.dumps({**SETTINGS, "firewall-backend": "nftables"}),
    # With this firewall Docker leaves forwarding to the administrator.
    "/etc/sysctl.d/forward.conf": "net.ipv4.ip_forward = 1\n",
}


@pytest.fixture(scope="module")
def host(lab: Lab) -> Iterator[Guest]:
    """Give a server whose package was installed before the first boot."""
    more = Uplink(files=FILES)
    plan = lab.plan(
        "newest", 6, distribution="debian-13", uplink=ifupdown(6), is_baked=True, settings=SERVER, more=more
    )
    programs = {f"/usr/local/bin/{name}": docker_folder() / name for name in PROGRAMS}
    guest = lab.guest(replace(plan, files={**plan.files, **programs}))
    assert guest.wait_for_boot() == "running", guest.report()
    wait_for_leader(guest)
    wait_for_resolver(guest)
    yield guest
    guest.cut_power()


def test_every_link_is_ok_and_the_engine_is_named(host: Guest) -> None:
    wait_for_registrator(host)
    links = ask_check(host)
    assert [item for item in links if item["state"] != "ok"] == []
    (docker,) = [item["text"] for item in links if item["name"] == "docker"]
    assert docker == f"answers; docker-dns: off; version {VERSION} with nftables"
