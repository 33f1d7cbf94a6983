"""Scenario: what others set up works before the package comes, with it, after a boot, and when it has gone.

Each host has the shape of those that roles, cookbooks and tutorials make. At a boot all programs start at once, and
what lay below /run is gone, so it shows what an installation alone does not.
"""

import json
import re
from dataclasses import dataclass
from typing import Any

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.test_existing_names import INSTALL, UNBOUND, neighbours
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer

__all__ = ["neighbours"]  # pytest finds the fixture here
pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

READY_SECONDS = 60.0
# A login shell has the variables of /etc/profile.d, as a person and most scripts have them.
MEMBERS = "bash -lc 'consul members' | grep -q ' alive .* {}'"
OUTSIDE_WORKS = f"getent hosts {OUTSIDE} | grep -q '^{OUTSIDE_ADDRESS} '"
NAME_WORKS = "getent hosts consul.service.consul"
API_WORKS = f"curl -fsS -m 2 http://{ADDRESS}:8500/v1/status/leader | grep -q :8300"
UNIT = """[Unit]
After=network-online.target
[Service]
User=consul
Group={group}
AmbientCapabilities=CAP_NET_BIND_SERVICE
ExecStart={command}
Restart=on-failure
RestartSec=42s
[Install]
WantedBy=multi-user.target
"""


def agent(datacenter: str, **more: Any) -> str:
    """Return the file of a server that looks for the host's only private address, and elects itself quickly."""
    common = {"server": True, "bootstrap_expect": 1, "datacenter": datacenter, "domain": datacenter}
    common["performance"] = {"raft_multiplier": 1}
    return json.dumps({**common, "bind_addr": "0.0.0.0", "data_dir": f"/srv/{datacenter}", **more})  # noqa: S104


ACCOUNT = "userdel consul; groupdel consul; useradd --system --gid bin consul; chown consul /srv/*"
PORTS = {"http": 9500, "dns": 9600, "server": 9300, "serf_lan": 9301, "serf_wan": 9302, "grpc_tls": 9503}


@dataclass(frozen=True, kw_only=True)
class Existing:
    """A host before the package: its files, how it was set up, its units, and what works on it.

    ``{upstream}`` stands for the site's name server and ``{host}`` for the host's address. ``ours`` works as long as
    the package is there.
    """

    files: dict[str, str]
    setup: str
    units: str
    works: tuple[str, ...]
    ours: tuple[str, ...] = ()
    resolv_conf: str = "nameserver 127.0.0.1\n"


# A container's port is opened some time after the boot, and the engine does not try twice. The engines do not run here,
# so a program in the same control group opens it.
BOXED = "sleep 6\nexec unbound -d -c /srv/unbound.conf\n"


def boxed(unit: str, script: str, **more: Any) -> Existing:
    """Return a host whose network asks a name server in a container; ``unit`` is the one that starts it."""
    everywhere = UNBOUND.replace("interface: 127.0.0.1", "interface: 0.0.0.0\n  access-control: 0.0.0.0/0 allow")
    return Existing(
        files={
            "/srv/unbound.conf": everywhere,
            "/srv/run": f"set -e\n{script}",
            f"/etc/systemd/system/{unit}.service": "[Service]\nExecStart=/bin/sh /srv/run\n"
            "[Install]\nWantedBy=multi-user.target\n",
        },
        setup=f"systemctl disable --now dnsmasq; {INSTALL} unbound; systemctl disable --now unbound",
        units=unit,
        works=(OUTSIDE_WORKS, f"{DIG} only.site.lan @{{host}} | grep -qx 10.7.7.7"),
        **more,
    )


HOSTS = {
    # A role for Ansible puts its unit below /lib and its user into the group bin.
    "Consul as the name server of its host": Existing(
        files={
            "/srv/a/a.json": agent(
                "consul",
                client_addr="0.0.0.0",  # noqa: S104
                ports={"dns": 53},
                recursors=["{upstream}"],
            ),
            "/usr/lib/systemd/system/consul.service": UNIT.format(
                group="bin", command="/usr/bin/consul agent -config-dir=/srv/a"
            ),
        },
        setup=f"systemctl disable --now dnsmasq; mkdir /srv/consul; {ACCOUNT}",
        units="consul",
        works=(MEMBERS.format("consul"), NAME_WORKS, OUTSIDE_WORKS, f"{DIG} {OUTSIDE} @{{host}} | grep -q ."),
        ours=(API_WORKS, f"{DIG} {OUTSIDE} @{ADDRESS} | grep -q ."),
    ),
    "Consul as the name server of its host alone": Existing(
        files={
            "/srv/a/a.json": agent("consul", ports={"dns": 53}, recursors=["{upstream}"]),
            "/usr/lib/systemd/system/consul.service": UNIT.format(
                group="bin", command="/usr/bin/consul agent -config-dir=/srv/a"
            ),
        },
        setup=f"systemctl disable --now dnsmasq; mkdir /srv/consul; {ACCOUNT}",
        units="consul",
        works=(MEMBERS.format("consul"), NAME_WORKS, OUTSIDE_WORKS),
        ours=(API_WORKS, *(f"{DIG} {name} @{ADDRESS} | grep -q ." for name in (OUTSIDE, "consul.service.consul"))),
    ),
    "agents of two datacenters behind a dnsmasq": Existing(
        files={
            "/srv/a/a.json": agent("consul"),
            "/srv/b/b.json": agent("west", ports=PORTS),
            "/usr/lib/systemd/system/consul.service": UNIT.format(
                group="bin", command="/usr/bin/consul agent -config-dir=/srv/a"
            ),
            "/lib/systemd/system/consul-west.service": UNIT.format(
                group="bin", command="/usr/bin/consul agent -config-dir=/srv/b"
            ),
            "/etc/dnsmasq.d/10-consul": "no-resolv\nno-poll\nbind-interfaces\nlisten-address=127.0.0.1\n"
            "server=/consul/127.0.0.1#8600\nserver=/west/127.0.0.1#9600\nserver={upstream}\ncache-size=65536\n",
        },
        setup=f"mkdir /srv/consul /srv/west; {ACCOUNT}; systemctl restart dnsmasq",
        units="consul consul-west",
        works=(
            MEMBERS.format("consul"),
            "consul members -http-addr=127.0.0.1:9500 | grep -q ' alive .* west'",
            NAME_WORKS,
            "getent hosts consul.service.west",
            OUTSIDE_WORKS,
        ),
        ours=(API_WORKS, f'[ -n "$({DIG} consul.service.west @{ADDRESS})" ]'),
    ),
    # As roles for hardening leave it: processes are hidden, /tmp runs nothing, and dnsmasq has nobody's rights.
    "a hardened host with a dnsmasq for its network": Existing(
        files={
            "/etc/systemd/system/hardening.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
            "ExecStart=/bin/mount -o remount,hidepid=2 /proc\nExecStart=/bin/mount -o remount,noexec /tmp\n"
            "[Install]\nWantedBy=multi-user.target\n",
            "/etc/dnsmasq.d/site.conf": "user=nobody\ngroup=nogroup\nno-resolv\nserver={upstream}\n",
        },
        setup=":",
        units="hardening dnsmasq",
        works=(
            "grep -q 'hidepid=\\(2\\|invisible\\)' /proc/mounts",
            OUTSIDE_WORKS,
            f"{DIG} {OUTSIDE} @{{host}} | grep -q .",
        ),
        ours=(f"{DIG} {OUTSIDE} @{ADDRESS} | grep -q .",),
    ),
    "a slow unbound at every address": Existing(
        files={
            "/etc/unbound/unbound.conf.d/site.conf": UNBOUND.replace(
                "interface: 127.0.0.1", "interface: 0.0.0.0\n  access-control: 0.0.0.0/0 allow"
            ),
            "/etc/systemd/system/unbound.service.d/slow.conf": "[Service]\nExecStartPre=/bin/sleep 4\n",
        },
        setup=f"systemctl disable --now dnsmasq; {INSTALL} unbound",
        units="unbound",
        works=(OUTSIDE_WORKS, f"{DIG} only.site.lan @{{host}} | grep -qx 10.7.7.7"),
    ),
    "a name server in a container of Docker": boxed("docker", BOXED),
    "a name server in a container of Podman": boxed(
        "podman-restart",
        BOXED.replace("exec ", "exec systemd-run --scope --unit=libpod-conmon-0123456789ab "),
    ),
}


def put_files(host: Host, files: dict[str, str], site: Upstream) -> None:
    for path, text in files.items():
        host.run(f"mkdir -p {path.rpartition('/')[0]}")
        host.put(path, text.replace("{upstream}", site.address))


def assert_works(host: Host, commands: tuple[str, ...], when: str) -> None:
    """Fail where a command fails that worked before; programs that start may take a while."""
    for command in commands:
        host.wait_until(command.replace("{host}", host.address()), READY_SECONDS, what=f"{when}: {command}")


@pytest.mark.parametrize(
    "existing",
    [pytest.param(existing, id=name.replace(" ", "-")) for name, existing in HOSTS.items()],
)
def test_existing_services_work_after_install_reboot_and_purge(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer, existing: Existing
) -> None:
    with lab.host(neighbours, name="existing", resolv_conf=existing.resolv_conf) as host:
        installer.bring(host)
        put_files(host, existing.files, upstream)
        host.run(existing.setup, seconds=120)
        host.run(f"systemctl daemon-reload; systemctl enable {existing.units}; systemctl restart {existing.units}")
        assert_works(host, existing.works, "before")
        installer.install(host)
        assert_works(host, existing.works + existing.ours, "after the install")
        host.run([NAME, "apply"])
        reboot(host)
        assert_works(host, existing.works + existing.ours, "after a boot")
        assert host.failed_units() == ""
        installer.purge(host)
        assert_works(host, existing.works, "after the purge")
        # It does not start if it counts our address as another one of the host's own.
        assert "Multiple private" not in host.output("journalctl -b --no-pager --unit=consul")
        host.run(f"systemctl restart {existing.units}", seconds=60)
        assert_works(host, existing.works, "after a restart")


SCRIPT = "#!/bin/sh\nexec consul agent -config-dir=/etc/consul.d\n"


def test_the_remedy_for_a_consul_that_a_script_starts_outlives_boots_and_the_package(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    works = (MEMBERS.format("consul"), OUTSIDE_WORKS)
    with lab.host(ready, name="existing", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        host.put("/usr/local/bin/run-consul", SCRIPT, mode=0o755)
        unit = UNIT.format(group="consul", command="/usr/local/bin/run-consul")
        put_files(host, {"/etc/systemd/system/consul.service": unit}, upstream)
        host.put("/etc/consul.d/consul.hcl", agent("consul"))
        host.run("mkdir /srv/consul; chown consul /srv/consul; systemctl daemon-reload; systemctl enable --now consul")
        assert_works(host, works, "before")
        installer.install(host)
        assert_works(host, works, "after the install")
        reboot(host)
        assert_works(host, works, "after a boot")

        output = host.run([NAME, "check"], check=False).stdout
        remedy = re.search(r"add (\{\{.*?\}\}) to its client_addr, which is (\S+) if nothing sets it", output)
        assert remedy, output
        host.put("/etc/consul.d/client.json", json.dumps({"client_addr": f"{remedy[2]} {remedy[1]}"}))
        host.run("systemctl restart consul")
        assert_works(host, (*works, API_WORKS), "with the remedy")
        host.run([NAME, "apply"])
        reboot(host)
        assert_works(host, (*works, API_WORKS, "env -i bash -lc 'echo $CONSUL_HTTP_ADDR' | grep ."), "after a boot")
        installer.purge(host)
        host.run("systemctl restart consul")
        assert_works(host, works, "after the purge")
