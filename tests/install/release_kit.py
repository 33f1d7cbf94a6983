"""What the tests of upgrades from released versions share."""

import json
from pathlib import Path

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from tests.support.machines.hosts import registrator_tar
from tests.support.packages import ADDRESS, DIG, NAME, READY_SECONDS, Installer, wait_for_consul
from tests.support.releases import released_package
from tests.support.rpm.tools import provide_tools

FORMER_REGISTRAR, REGISTRAR = "registrator.service", f"{NAME}-registrator.service"
SETTINGS, KEY, DAEMON = f"/etc/default/{NAME}", f"/etc/{NAME}/gossip.key", "/etc/docker/daemon.json"
# Registrator's image in the first release.
FORMER_IMAGE = "fayrus/registrator:v9.2.0"
OWN_DAEMON = '{"log-level": "warn"}\n'
CONFIGURE = f"""set -e
consul keygen | install -m 0640 -g consul /dev/stdin {KEY}
printf '%s\\n' DATACENTER=eu-1 NODE_NAME=kept GOSSIP_KEY_FILE={KEY} >>{SETTINGS}
echo host-record=own.example,192.0.2.7 >>/etc/dnsmasq.d/consul.conf
echo '{{"service": {{"name": "web", "port": 80}}}}' >/etc/consul.d/web.json
mkdir -p /etc/docker
printf %s '{OWN_DAEMON}' >{DAEMON}
{NAME} docker-dns on
"""


def install_release(host: Host, version: str, family: Family) -> None:
    """Install the package of a released version."""
    if family is Family.RPM:
        provide_tools(host)
    Installer(package=released_package(version, family), family=family).install(host)


def load_former_image(host: Host, registrator: Path) -> None:
    """Give Docker the image that the first release starts."""
    host.put("/var/tmp/registrator.tar", registrator_tar(registrator))
    host.run(["docker", "import", '--change=ENTRYPOINT ["/registrator"]', "/var/tmp/registrator.tar", FORMER_IMAGE])


def wait_for_upgrade(host: Host) -> None:
    """Wait until the Consul of a cluster of one answers after an upgrade."""
    # An upgrade leaves the restart of Consul to a unit.
    idle = f'[ -z "$(systemctl list-jobs --no-legend)" ] && ! systemctl --quiet is-active {NAME}-restart.service'
    host.wait_until(idle, 2 * READY_SECONDS, what="no restart is pending")
    wait_for_consul(host)


def state_of(host: Host) -> dict[str, object]:
    """Return what an upgrade must keep."""
    agent = json.loads(host.output(f"curl --silent --fail http://{ADDRESS}:8500/v1/agent/self"))
    files = f"{SETTINGS} {KEY} {DAEMON} /etc/dnsmasq.d/consul.conf"
    return {
        "files": host.output(f"sha256sum {files} && stat -c '%n %a %U:%G' {files}").splitlines(),
        **{key: agent["Config"][key] for key in ("Datacenter", "NodeName", "NodeID", "Server")},
        "encrypted": agent["Stats"]["serf_lan"]["encrypted"],
        "is given the key": host.run(f"grep -rqFf {KEY} /run/{NAME}/*.d", check=False).returncode == 0,
        "kv": host.output("consul kv get site/motto"),
        "service": host.output(f"{DIG} web.service.eu-1.consul"),
        "own name": host.output(f"{DIG} own.example"),
        "docker-dns": host.output(f"{NAME} docker-dns status"),
    }
