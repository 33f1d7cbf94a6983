"""Scenarios: a Consul that ran before the package stays what it is, and answers at the package's address as well."""

import json
import shlex
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest

from consul_docker_host.core.run import Result
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-12")]

OWN_UNIT = """[Unit]
Description=Consul of the administrator
After=network-online.target

[Service]
User=consul
Group=consul
EnvironmentFile=-/etc/default/consul
ExecStart={command}
ExecReload=/bin/kill -HUP $MAINPID
KillSignal=SIGINT
Restart=on-failure

[Install]
WantedBy=multi-user.target
"""
PLAIN = "/usr/bin/consul agent -config-dir=/etc/consul.d/"


@dataclass(frozen=True)
class Layout:
    """How somebody set Consul up: its files, the unit's command (empty: HashiCorp's), and where its API answers."""

    files: dict[str, str]
    command: str = ""
    override: str = ""
    api: str = "127.0.0.1:8500"
    name: str = "existing"
    datacenter: str = "eu-1"
    is_server: bool = True
    folders: tuple[str, ...] = ()
    environment: dict[str, str] = field(default_factory=dict)
    # The address of a network card for the cluster alone, which the default route does not lead to.
    card: str = ""


# HashiCorp's unit is ready only after a join, and a server may join itself.
SERVER = (
    'datacenter = "eu-1"\nserver = true\nbootstrap_expect = 1\nnode_name = "existing"\nretry_join = ["{address}"]\n'
)
DATA = 'data_dir = "/opt/consul"\n'
LAYOUTS = {
    "hashicorp": Layout(
        files={
            "/etc/consul.d/consul.hcl": DATA
            + SERVER
            + 'client_addr = "0.0.0.0"\nui_config {\n  enabled = true\n}\nbind_addr = "{address}"\n'
        }
    ),
    "two-addresses": Layout(
        files={
            "/etc/consul.d/consul.hcl": DATA,
            "/etc/consul.d/00-site.json": json.dumps(
                {
                    "datacenter": "eu-1",
                    "server": True,
                    "bootstrap": True,
                    "node_name": "existing",
                    "addresses": {"http": "127.0.0.1", "dns": "127.0.0.1"},
                    "advertise_addr": "{address}",
                    "log_level": "WARN",
                    "retry_join": ["{address}"],
                }
            ),
        }
    ),
    "ansible": Layout(
        command="/usr/bin/consul agent -config-file=/etc/consul/config.json -config-dir=/etc/consul/consul.d"
        " -pid-file=/run/consul/consul.pid",
        folders=("/etc/consul/consul.d", "/var/consul", "/run/consul"),
        files={
            "/etc/consul/config.json": json.dumps(
                {
                    "datacenter": "eu-1",
                    "data_dir": "/var/consul",
                    "client_addr": "{address} 127.0.0.1",
                    "bind_addr": "{address}",
                    "node_name": "existing",
                    "server": True,
                    "bootstrap_expect": 1,
                }
            )
        },
    ),
    "terraform-aws": Layout(
        command="/usr/bin/consul agent -config-dir /opt/consul/config -data-dir /opt/consul/data",
        folders=("/opt/consul/config", "/opt/consul/data"),
        files={
            "/opt/consul/config/default.json": json.dumps(
                {
                    "advertise_addr": "{address}",
                    "bind_addr": "{address}",
                    "client_addr": "0.0.0.0",  # noqa: S104 - in a network of its own
                    "datacenter": "eu-1",
                    "node_name": "existing",
                    "server": True,
                    "bootstrap_expect": 1,
                    "ui": True,
                }
            )
        },
    ),
    "chef": Layout(
        command="/usr/bin/env consul agent -config-file=/etc/consul/consul.json -config-dir=/etc/consul/conf.d",
        folders=("/etc/consul/conf.d", "/var/lib/consul"),
        files={
            "/etc/consul/consul.json": json.dumps(
                {"data_dir": "/var/lib/consul", "datacenter": "eu-1", "server": True, "bootstrap_expect": 1}
            ),
            "/etc/consul/conf.d/name.json": json.dumps({"node_name": "existing", "advertise_addr": "{address}"}),
        },
    ),
    "override": Layout(
        override="[Service]\nExecStart=\nExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/ -server"
        " -bootstrap-expect 1 -datacenter eu-1 \\\n  -node=existing\n",
        files={"/etc/consul.d/consul.hcl": DATA + 'bind_addr = "{address}"\nretry_join = ["{address}"]\n'},
    ),
    "variables": Layout(
        command="/usr/bin/consul agent $CONSUL_FLAGS",
        folders=("/srv/consul", "/srv/consul/data", "/srv/consul/conf"),
        files={
            "/etc/default/consul": 'CONSUL_FLAGS="-server -ui -bootstrap-expect=1 -data-dir=/srv/consul/data'
            ' -config-dir=/srv/consul/conf -client=0.0.0.0 -bind={address} -node=existing -datacenter eu-1"\n'
        },
    ),
    "lines": Layout(
        command="/usr/bin/consul agent \\\n  -config-file=/etc/consul/a.json \\\n  # the addresses\n"
        "  -config-file /etc/consul/b.json \\\n  -data-dir=/srv/consul",
        folders=("/etc/consul", "/srv/consul"),
        files={
            "/etc/consul/a.json": json.dumps(
                {"datacenter": "eu-1", "server": True, "bootstrap_expect": 1, "node_name": "existing"}
            ),
            "/etc/consul/b.json": json.dumps({"addresses": {"http": "127.0.0.1"}, "advertise_addr": "{address}"}),
        },
    ),
    "template": Layout(
        files={
            "/etc/consul.d/consul.hcl": DATA
            + SERVER
            + 'bind_addr = "{{ GetInterfaceIP \\"eth0\\" }}"\nnode_meta {\n  note = <<EOT\nseveral\nlines\nEOT\n}\n'
        }
    ),
    "another card": Layout(
        files={"/etc/consul.d/consul.hcl": DATA + SERVER + 'bind_addr = "{address}"\n'}, card="10.88.0.5"
    ),
    "no addresses": Layout(files={"/etc/consul.d/consul.hcl": DATA + SERVER}),
}


def set_up(host: Host, layout: Layout) -> None:
    """Set Consul up as its administrator did, start it, and write a value."""
    address = layout.card or host.address()
    if layout.card:
        host.run(f"ip link add priv0 type bridge; ip address add {address}/24 dev priv0; ip link set priv0 up")
    for folder in layout.folders:
        host.run(f"mkdir -p {folder} && chown consul:consul {folder}")
    for path, text in layout.files.items():
        host.put(path, text.replace("{address}", address))
    if layout.command:
        host.put("/etc/systemd/system/consul.service", OWN_UNIT.format(command=layout.command))
    if layout.override:
        host.run("mkdir -p /etc/systemd/system/consul.service.d")
        host.put("/etc/systemd/system/consul.service.d/override.conf", layout.override)
    host.run("chown -R consul:consul /etc/consul.d; systemctl daemon-reload; systemctl enable --now consul", seconds=60)
    host.wait_until(f"curl -fsS http://{layout.api}/v1/status/leader | grep -q :8300", seconds=60)
    host.run(f"curl -fsS -X PUT -d precious http://{layout.api}/v1/kv/precious")


# The installation only asks for the restart, and an agent that is told to stop answers until it has left.
IS_RESTARTING = (
    "systemctl is-active consul-docker-host-restart.service | grep -qx activating"
    " || systemctl list-jobs --no-legend --plain | grep -q consul"
)


def assert_is_what_it_was(host: Host, layout: Layout, *, at: str) -> None:
    """Fail unless the member has its name, datacenter, role, address and data."""
    host.wait_until(f"! {{ {IS_RESTARTING}; }}", seconds=60)
    host.wait_until(f"curl -fsS http://{at}/v1/status/leader | grep -q :8300", seconds=60)
    itself: dict[str, Any] = json.loads(host.output(f"curl -fsS http://{at}/v1/agent/self"))
    config, member = itself["Config"], itself["Member"]
    assert (config["Datacenter"], config["NodeName"], config["Server"]) == (
        layout.datacenter,
        layout.name,
        layout.is_server,
    )
    assert member["Addr"] == (layout.card or host.address())
    assert host.output(f"curl -fsS 'http://{at}/v1/kv/precious?raw'") == "precious"


def layouts() -> list[Any]:
    """Return the layouts as parameters."""
    return [pytest.param(layout, id=name) for name, layout in LAYOUTS.items()]


@pytest.fixture(params=layouts())
def layout(request: pytest.FixtureRequest) -> Layout:
    chosen: Layout = request.param
    return chosen


@pytest.fixture
def host(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer, layout: Layout
) -> Iterator[Host]:
    """Give a host with Consul at work, set up by somebody else, and the package at hand."""
    with lab.host(ready, name="existing", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        set_up(host, layout)
        yield host


def test_an_existing_server_keeps_its_identity_and_listens_at_the_address(
    host: Host, layout: Layout, installer: Installer
) -> None:
    done: Result = installer.install(host)
    assert "consul" in done.output, "the install reports what it does with a Consul that it finds"
    assert_is_what_it_was(host, layout, at=layout.api)
    assert_is_what_it_was(host, layout, at=f"{ADDRESS}:8500")
    host.run([NAME, "apply"])
    assert_is_what_it_was(host, layout, at=f"{ADDRESS}:8500")
    host.run("systemctl restart consul", seconds=60)
    assert_is_what_it_was(host, layout, at=f"{ADDRESS}:8500")
    assert host.failed_units() == ""
    installer.remove(host)
    assert_is_what_it_was(host, layout, at=layout.api)
    host.run("systemctl restart consul", seconds=60)
    assert_is_what_it_was(host, layout, at=layout.api)
    assert host.run(shlex.join(["grep", "-rs", ADDRESS, "/etc/consul.d", "/etc/consul"]), check=False).stdout == ""


def test_a_purge_does_not_wait_for_a_lone_server_to_join(lab, ready, upstream, installer):
    """Its unit has Type=notify, and stays in its start, because Consul reports to be ready only after a join."""
    alone = DATA + 'server = true\nbootstrap_expect = 1\nbind_addr = "{address}"\n'
    with lab.host(ready, name="alone", resolv_conf=upstream.resolv_conf) as host:
        host.put("/etc/consul.d/consul.hcl", alone.replace("{address}", host.address()))
        host.put("/etc/systemd/system/consul.service.d/wait.conf", "[Service]\nTimeoutStartSec=infinity\n")
        host.run("systemctl daemon-reload && systemctl enable consul && systemctl --no-block start consul")
        host.wait_until("curl -fsS http://127.0.0.1:8500/v1/status/leader | grep -q :8300", 60)
        installer.install(host)
        host.run([NAME, "apply"], seconds=120)
        host.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", 60)
        output = installer.purge(host).output
        assert "consul was restarted without our configuration" in output
        assert "not back" not in output


# A client whose administrator joined it by hand, as scripts do too.
CLIENT = DATA + 'datacenter = "eu-1"\nbind_addr = "{address}"\n'
MEMBERS = "consul members -http-addr=127.0.0.1:8500 | grep -c ' alive '"


def test_a_client_that_was_joined_by_hand_stays_in_its_cluster(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    resolv_conf = upstream.resolv_conf
    with (
        lab.host(ready, name="existing", resolv_conf=resolv_conf) as server,
        lab.host(ready, name="client", resolv_conf=resolv_conf) as client,
    ):
        set_up(server, LAYOUTS["hashicorp"])
        installer.bring(client)
        client.put("/etc/consul.d/consul.hcl", CLIENT.replace("{address}", client.address()))
        client.run("systemctl enable consul; systemctl --no-block start consul")
        client.wait_until(f"consul join {server.address()}", 30)

        done = installer.install(client)

        assert f"set RETRY_JOIN='{server.address()}' in /etc/default/{NAME}" in done.output
        assert client.run([NAME, "apply"], check=False).returncode == 1
        output = client.run([NAME, "check"], check=False).stdout
        assert "it joined its cluster by hand" in output
        assert "systemctl restart consul" not in output
        assert client.output(MEMBERS) == "2"

        path = f"/etc/default/{NAME}"
        client.put(path, f"{client.file(path).text}RETRY_JOIN={server.address()}\n")
        client.run([NAME, "apply"])
        client.wait_until(f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300", 60)
        client.wait_until(f'[ "$({MEMBERS})" = 2 ]', 30)

        done = installer.remove(client)
        assert f"systemctl restart consul.service && consul join {server.address()}" in done.output
        assert client.output(MEMBERS) == "2"
