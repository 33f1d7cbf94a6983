"""Images of hosts that were set up once: a scenario's host boots from one instead of being installed again.

Each is made of a host of the lab: set up by the steps that a test would take, shut down and committed. It is kept by
the content of all that went into it: the image below it, package, settings, and the modules that take the steps.

What such an image hides from a scenario, and what is done about it:

- identity: machine ID, SSH host keys and Consul's data, with its node ID and the address of its peers, are removed, so
  that each host makes its own (`tests/install/test_lab.py` shows it)
- the journal of the former life is removed; systemd's caches of a first boot are there
- name, addresses and resolv.conf are those of the new host, as the lab writes them at each boot; so the package adds
  its line to resolv.conf at the boot, not at its installation
- Docker's data is in volumes, which the image omits: a scenario loads its container images after the boot
- a boot is not an installation: scenarios about what an installation does or prints install for themselves
- apt knows no archive: all that the package needs is installed, and apt takes longer to read the lists of an archive
  than to install a package. A scenario that installs something else fetches the lists again
"""

from collections.abc import Callable, Iterable
from pathlib import Path

from consul_docker_host.core.locks import Lock
from consul_docker_host.core.workspace import content_key
from consul_docker_host.testbed import lab as lab_module
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import REPOSITORY, commit, has_image, lock_of, prune
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from tests.support import packages
from tests.support.packages import SERVER_SETTINGS, Installer

# Nobody has this address: what an image is made of answers without the site's name server.
RESOLV_CONF = "# written by hand\nnameserver 192.0.2.53\n"
SHUTDOWN_SECONDS = 60
# How the names of these images end, before the key.
READY, SETTLED = "ready", "settled"
WITHOUT_LISTS = "rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb"
DOCKER_OBJECTS = "docker images --quiet; docker volume ls --quiet; docker network ls --quiet --filter type=custom"
# What a host must not share with another one. journald would write a new file for the old machine ID.
FORGET = """
systemctl stop consul.service 2>/dev/null
journalctl --relinquish-var
rm -rf /opt/consul/* /var/log/journal/* /var/lib/systemd/random-seed /etc/ssh/ssh_host_*
: >/etc/machine-id
"""


def committed_image(
    lab: Lab, base: str, name: str, *, key: Iterable[bytes | str], change: Callable[[Host], object]
) -> str:
    """Return the name of an image made of a booted host by ``change``, kept by ``key`` and the base."""
    shaping = [Path(str(module.__file__)).read_bytes() for module in (packages, lab_module)]
    shaping.append(lab_module.BOOT.encode())
    tag = f"{REPOSITORY}:{name}-{content_key([base, *key, Path(__file__).read_bytes(), *shaping])[:12]}"
    with Lock(lock_of(tag)):
        if not has_image(lab.client, tag):
            with lab.host(base, name="image", resolv_conf=RESOLV_CONF) as host:
                change(host)
                assert host.failed_units() == ""
                assert not host.run(DOCKER_OBJECTS, check=False).stdout, "the image would lose Docker's data"
                host.run(FORGET)
                host.run("systemctl poweroff", check=False)
                host.container.wait(timeout=scaled(SHUTDOWN_SECONDS))
                commit(host.container, tag)
            prune(lab.client, tag)
    return tag


def ready_image(lab: Lab, base: str, name: str, installer: Installer) -> str:
    """Return the image of a host on which all that the package depends on is installed, but not the package."""

    def prepare(host: Host) -> None:
        installer.install_dependencies(host)
        host.run(WITHOUT_LISTS)

    return committed_image(lab, base, f"{name}-{READY}", key=installer.requirements(), change=prepare)


def settled_image(lab: Lab, ready: str, name: str, installer: Installer) -> str:
    """Return the image of a cluster of one with the package, which has answered."""

    def settle(host: Host) -> None:
        installer.install(host)
        installer.become_server(host)

    key: list[bytes | str] = [installer.package.name, installer.package.read_bytes(), SERVER_SETTINGS]
    return committed_image(lab, ready, f"{name}-{SETTLED}", key=key, change=settle)
