"""The guide for hosts that were set up by hand leads to the package's own set-up, and Consul keeps its data."""

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import Lab
from tests.support.cluster import links
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.documented import steps
from tests.support.packages import ADDRESS, DIG, Installer, wait_for_consul

pytestmark = [pytest.mark.family("deb"), pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

STEPS = steps(ROOT / "docs" / "install" / "hosts.md")
FILES = {
    "/etc/consul.d/interfaces.json": f'{{"client_addr": "{ADDRESS}", "bind_addr": "{{{{ GetPrivateIP }}}}"}}\n',
    "/etc/dnsmasq.d/consul.conf": f"server=/consul/{ADDRESS}#8600\nlisten-address=127.0.0.1,{ADDRESS}\nbind-dynamic\n",
    "/etc/environment": f"CONSUL_HTTP_ADDR={ADDRESS}:8500\n",
}
KEY = f"http://{ADDRESS}:8500/v1/kv/before"


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give a host as the article describes it, with a Consul that has data."""
    with lab.host(ready, name=f"{distribution.name}-hand-made", resolv_conf=upstream.resolv_conf) as host:
        put_file(host.container, f"/root/{installer.package.name}", installer.package)
        host.run(f"ip link add dummy0 type bridge && ip address add {ADDRESS}/32 dev dummy0 && ip link set dummy0 up")
        for path, text in FILES.items():
            host.put(path, text)
        # Without a server to join, HashiCorp's unit never reports that it has started.
        server = {"server": True, "bootstrap_expect": 1, "retry_join": [host.address()]}
        host.put("/etc/consul.d/server.json", json.dumps(server))
        host.run("systemctl restart dnsmasq; systemctl enable --now consul", seconds=90)
        host.wait_until(f"curl -sf -X PUT --data kept {KEY} | grep -q true", 60, what="Consul has a leader")
        yield host


def test_every_step_leaves_the_host_working(host: Host) -> None:
    assert len(STEPS) == 5
    for step in STEPS:
        for command in step.commands:
            if not command.startswith("docker "):  # no engine runs here, and so no Registrator
                host.run(["bash", "-lc", f"cd /root && {command}"], seconds=180)
        wait_for_consul(host)
        assert host.output(f"curl -sf '{KEY}?raw'") == "kept"
        assert host.output(f"{DIG} {upstream.NAME}") == upstream.ADDRESS


def test_the_check_finds_nothing_but_the_missing_engine(host: Host) -> None:
    host.wait_until(
        lambda: {name for name, item in links(host).items() if item["state"] != "ok"} == {"docker"},
        30,
        what="all other links are ok",
    )


def test_consul_answers_at_both_addresses(host: Host) -> None:
    for address in ("127.0.0.1", ADDRESS):
        host.run(f"curl -sf http://{address}:8500/v1/status/leader")
