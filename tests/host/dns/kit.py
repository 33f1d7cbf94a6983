"""Run the DNS commands in this process, on a host whose systemd and sockets are files."""

from host_program.cli import dns
from host_program.dns import plan
from host_program.settings import load_host
from host_program.system.changes import execute
from tests.host.conftest import FakeHost

# What ss prints, and the names of the active units.
SOCKETS, RUNNING = "srv/sockets", "srv/running"
SYSTEMCTL = """case "$*" in
    --version) echo "systemd $(cat {root}/srv/version 2>/dev/null)" ;;
    "--quiet is-active "*) grep -qs "$3" {root}/{running} ;;
    is-active*) shift; for unit; do grep -qs "$unit" {root}/{running} && echo active || echo inactive; done ;;
    "--quiet is-enabled dnsmasq.service") exit 1 ;;
    show*) printf 'Id=other.service\\nActiveState=inactive\\n' ;;
esac"""


def boot(host: FakeHost) -> None:
    """Give the host a systemd in which every unit but dnsmasq's is enabled, and a dnsmasq that accepts its files."""
    for unit in ("systemd-resolved", "NetworkManager"):
        host.write(f"run/systemd/system/{unit}.service", "")
    host.fake("systemctl", SYSTEMCTL.format(root=host.root, running=RUNNING))
    host.fake("ss", f"cat {host.root}/{SOCKETS} 2>/dev/null || :")
    host.fake("resolvectl")
    host.replace("dnsmasq", ":")


def update(host: FakeHost, *, forget_servers: bool = False) -> plan.DnsmasqPlan:
    """Write dnsmasq's files."""
    planned = plan.dnsmasq(load_host(str(host.root)), forget_servers=forget_servers)
    assert execute(planned.changes)
    return planned


def apply(host: FakeHost) -> None:
    """Do what the resolver's unit does."""
    assert dns.resolver(load_host(str(host.root)), ["apply"]) == 0


def explain(host: FakeHost) -> str:
    """Return the resolver's decision."""
    return plan.explain(load_host(str(host.root)))
