"""Scenarios: where the package can add nothing to a running Consul it changes nothing, and says so in one line."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.install.deb_kit import Deb
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

API = "http://127.0.0.1:8500/v1"
PROCESS = "systemctl show --property=MainPID --value consul.service"
CONFIG = 'datacenter = "eu-1"\nserver = true\nbootstrap_expect = 1\nnode_name = "existing"\ndata_dir = "/opt/consul"\n'
DEVELOPMENT = """[Service]
User=consul
ExecStart=/usr/bin/consul agent -dev -ui
Restart=on-failure
[Install]
WantedBy=multi-user.target
"""
WRAPPED = """[Service]
User=consul
ExecStart=/usr/local/bin/run-consul
[Install]
WantedBy=multi-user.target
"""


@pytest.fixture
def host(lab: Lab, ready: str, upstream: Upstream, installer: Installer) -> Iterator[Host]:
    """Give a host with the package at hand, and with Consul's files, but nothing running."""
    with lab.host(ready, name="existing", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        yield host


def start_consul(host: Host, text: str = CONFIG) -> str:
    """Start a server of one as its administrator set it up, and return its process."""
    host.put("/etc/consul.d/consul.hcl", text + f'bind_addr = "{host.address()}"\nretry_join = ["{host.address()}"]\n')
    host.run("chown consul:consul /etc/consul.d/consul.hcl; systemctl enable --now consul", seconds=90)
    host.wait_until(f"curl -fsS {API}/status/leader | grep -q :8300", seconds=60)
    return host.output(PROCESS)


def test_a_script_that_starts_consul_is_not_changed(host: Host, installer: Installer) -> None:
    host.put("/usr/local/bin/run-consul", "#!/bin/sh\nexec consul agent -config-dir=/etc/consul.d\n", mode=0o755)
    host.put("/etc/systemd/system/consul.service", WRAPPED)
    host.run("systemctl daemon-reload")
    process = start_consul(host)
    output = installer.install(host).output
    assert "consul is not changed: /etc/systemd/system/consul.service:3 runs /usr/local/bin/run-consul" in output
    assert "to its client_addr" in output
    host.run([NAME, "apply"], check=False)
    assert host.output(PROCESS) == process
    host.run("systemctl restart consul", seconds=60)
    host.wait_until(f"curl -fsS {API}/status/leader | grep -q :8300", seconds=60)


def test_a_file_that_consul_would_refuse_keeps_the_running_agent(host: Host, installer: Installer) -> None:
    process = start_consul(host)
    host.put("/etc/consul.d/half-done.hcl", "no_such_key = 1\n")
    output = installer.install(host).output
    assert "consul is not restarted and runs as before" in output
    assert "no_such_key" in output
    assert host.output(PROCESS) == process
    refused = host.run([NAME, "apply"], check=False)
    assert refused.returncode == 1
    assert "no_such_key" in refused.output
    assert host.output(PROCESS) == process
    host.run("rm /etc/consul.d/half-done.hcl")
    host.run([NAME, "apply"])
    host.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", seconds=60)


def test_an_agent_at_every_address_is_not_restarted(host: Host, installer: Installer) -> None:
    process = start_consul(host, CONFIG + 'client_addr = "0.0.0.0"\n')
    output = installer.install(host).output
    assert "consul already listens at our address and is not restarted" in output
    assert host.output(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader") != ""
    host.run([NAME, "apply"])
    assert host.output(PROCESS) == process


def test_an_agent_with_data_in_memory_is_not_restarted(host: Host, installer: Installer) -> None:
    """Many tutorials and images run Consul like this, and programs rely on its keys."""
    host.put("/etc/systemd/system/consul.service", DEVELOPMENT)
    host.run("systemctl daemon-reload; systemctl enable --now consul")
    host.wait_until(f"curl -fsS {API}/status/leader | grep -q :8300", seconds=60)
    host.run(f"curl -fsS -X PUT -d precious {API}/kv/precious")
    precious = f"curl -fsS '{API}/kv/precious?raw' | grep -qx precious"
    output = installer.install(host).output
    assert "with -dev it keeps all data in memory, and a restart would delete them" in output
    host.run([NAME, "apply"])
    host.run(["apt-get", "--yes", "--reinstall", "install", installer.target], seconds=120)
    host.run(f"sleep 3; {precious}")
    host.run("systemctl restart consul", seconds=60)
    host.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", seconds=60)
    host.run(f"curl -fsS -X PUT -d precious {API}/kv/precious")
    output = installer.purge(host).output
    assert "to end its use of our address: systemctl restart consul" in output
    host.run(f"sleep 3; {precious}")


@pytest.mark.needs_consul("server_rejoin_age_max")
def test_a_server_with_an_old_timestamp_is_not_taken_out_of_its_cluster(host: Host, installer: Installer) -> None:
    """It would refuse to start until it has noted the time again, which it does every hour."""
    process = start_consul(host)
    noted = "/opt/consul/server_metadata.json"
    host.run(f"echo '{{\"last_seen_unix\": '$(($(date +%s) - 691200))'}}' >{noted}")
    output = installer.install(host).output
    assert f"because it could not start: by {noted} it was away" in output
    assert host.output(PROCESS) == process
    refused = host.run([NAME, "apply"], check=False)
    assert "in an hour: consul-docker-host apply" in refused.output
    assert host.output(PROCESS) == process
    # So it is: Consul itself refuses.
    host.run("systemctl restart consul", seconds=60, check=False)
    host.wait_until(f"{NAME} check | grep -q 'delete server_metadata.json'", seconds=60)
    host.run(f"rm {noted}")
    host.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", seconds=60)


def test_an_installation_that_ends_half_way_leaves_consul_as_it_was(host: Host, installer: Installer) -> None:
    start_consul(host)
    host.run(f"curl -fsS -X PUT -d precious {API}/kv/precious")
    Deb(host).dpkg("--unpack", installer.target)
    # What a boot would do: systemd reads all units again, and starts Consul.
    host.run("systemctl daemon-reload; systemctl restart consul", seconds=90)
    host.wait_until(f"curl -fsS {API}/status/leader | grep -q :8300", seconds=60)
    itself = host.output(f"curl -fsS {API}/agent/self")
    assert '"Datacenter":"eu-1"' in itself
    assert '"Server":true' in itself
    assert host.output(f"curl -fsS '{API}/kv/precious?raw'") == "precious"
    Deb(host).dpkg("--configure", NAME)
    host.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", seconds=60)


def test_without_a_default_route_consul_starts_on_the_only_address(host: Host, installer: Installer) -> None:
    installer.install(host)
    address = host.address()
    host.run("ip route delete default; ip link add docker0 type bridge; ip address add 172.17.0.1/16 dev docker0")
    host.run("ip link set docker0 up; systemctl restart consul", seconds=60)
    host.wait_until(f'curl -fsS http://{ADDRESS}:8500/v1/agent/self | grep -q \'"Addr":"{address}"\'', seconds=60)


def test_an_upgrade_with_other_values_asks_nothing(host: Host, installer: Installer, old: Path) -> None:
    deb = Deb(host)
    deb.apt("install", deb.put(old, name="old.deb"))
    settings = f"/etc/default/{NAME}"
    own = host.file(settings).text + "NODE_NAME=mine\n"
    host.put(settings, own)
    deb.apt("install", installer.target)
    assert deb.status() == "ii"
    assert host.file(settings).text == own
    deb.apt("remove", NAME)
    assert host.file(settings).text == own
    assert host.run("ls /etc/consul.d", check=False).stdout.split() == ["consul.env", "consul.hcl"]
    deb.apt("purge", NAME)
    assert not host.file(settings).exists
