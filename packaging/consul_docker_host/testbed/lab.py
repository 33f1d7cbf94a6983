"""Run systemd containers on an isolated network, as the hosts of the tests.

A privileged container is not asked for: many machines refuse it, and systemd needs only two capabilities. How the
cgroup tree must be given to it differs between machines, so it is tried out, not assumed.
"""

import contextlib
import socket
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import docker
from docker.errors import APIError, NotFound
from docker.models.containers import Container
from docker.models.networks import Network
from docker.types import IPAMConfig, IPAMPool, Mount

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.workspace import cache_folder, content_key
from consul_docker_host.testbed import script
from consul_docker_host.testbed.engine import make_labels
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import UNCONFINED, put_bytes
from consul_docker_host.testbed.shell import close_shells
from consul_docker_host.testbed.speed import scaled

BOOT_SECONDS = 60.0
SHUTDOWN_SECONDS = 120
BOOTED = script("booted.sh")
# How long one question for the boot's end may take, before it is seen whether the container still runs.
ROUND_SECONDS = 5.0
NETWORK_PREFIX = "consul-docker-host-test"
_BRIDGE = "cdh-test"
# A host's root is an overlay, on which Docker cannot mount overlays of its own: it would copy each layer in full, and
# since version 29 start no container. So these are anonymous volumes, which an image that is made of the host omits.
DOCKER_DATA = ("/var/lib/docker", "/var/lib/containerd")

# Docker mounts these three files; a package that replaces resolv.conf by a rename would meet "resource busy", which no
# real host answers. Unless its mounts are its own they come back for a moment whenever a file is copied into it. The
# names of the host itself are as Debian's installer writes them: 127.0.1.1.
BOOT = script("boot.sh")


# Each host's systemd needs some twenty inotify instances, all of them root's, and Linux allows 128 for a user.
INSTANCES = Path("/proc/sys/fs/inotify/max_user_instances")
INSTANCES_NEEDED = 1024


def allow_many_hosts() -> None:
    """Raise the number of inotify instances of a user until the machine's next boot, if this user may."""
    if int(INSTANCES.read_text(encoding="ascii")) < INSTANCES_NEEDED:
        with contextlib.suppress(OSError):
            INSTANCES.write_text(f"{INSTANCES_NEEDED}\n", encoding="ascii")


@dataclass(frozen=True, slots=True, kw_only=True)
class CgroupMode:
    """One way to give systemd its cgroup tree."""

    name: str
    namespace: str
    mount: str = ""  # how the machine's own tree is mounted; empty: the namespace's tree, made writable


MODES = {
    1: (
        CgroupMode(name="v1-ro", namespace="host", mount="ro"),
        CgroupMode(name="v1-rw", namespace="host", mount="rw"),
    ),
    2: (
        CgroupMode(name="v2-private", namespace="private"),
        CgroupMode(name="v2-host", namespace="host", mount="rw"),
    ),
}


def candidates() -> tuple[CgroupMode, ...]:
    """Return the ways worth trying on this machine, the least intrusive first."""
    return MODES[2 if Path("/sys/fs/cgroup/cgroup.controllers").exists() else 1]


@dataclass(kw_only=True)
class Lab:
    """The network and the hosts of one test process; the life of each host is inside ``around``."""

    client: docker.DockerClient
    network: Network
    around: Callable[[Host], contextlib.AbstractContextManager[object]] = contextlib.nullcontext
    _mode: CgroupMode | None = field(default=None, init=False)

    @contextlib.contextmanager
    def host(
        self,
        image: str,
        *,
        name: str,
        resolv_conf: str = "",
        files: Mapping[str, bytes] | None = None,
        seconds: float = BOOT_SECONDS,
    ) -> Iterator[Host]:
        """Give a booted host, removed at the end of the block.

        ``resolv_conf`` is the whole text of the file, as an administrator would have written it; ``files`` are there
        before the host boots; ``seconds`` is the timeout of the boot.
        """
        mode = self._mode or self.probe(image)
        with self.create(image, name=name, mode=mode, resolv_conf=resolv_conf) as container:
            for path, data in (files or {}).items():
                put_bytes(container, path, data)
            container.start()
            host = Host(container=container, name=name)
            if not is_booted(host, seconds):
                raise BuildError(f"{name}: systemd did not come up within {seconds:g} s\n{host.report()}")
            with self.around(host):
                yield host

    @contextlib.contextmanager
    def create(self, image: str, *, name: str, mode: CgroupMode, resolv_conf: str = "") -> Iterator[Container]:
        """Give the container of a host without starting it, removed at the end of the block.

        What its boot needs comes by arguments: an image that is made of the host would keep its environment.
        """
        container = self.client.containers.create(
            image,
            ["sh", "-c", BOOT, "boot", resolv_conf, "" if mode.mount else "yes"],
            name=f"cdh-{name}-{uuid.uuid4().hex[:8]}",
            hostname=name,
            network=self.network.name,
            labels=make_labels(),
            # Docker's `exec` and healthchecks need SYS_PTRACE, and so does the look at a container's storage.
            cap_add=["SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE"],
            security_opt=list(UNCONFINED),
            tmpfs={"/run": "", "/run/lock": "", "/tmp": ""},  # noqa: S108 - of the container
            # An image of the host would inherit entries of `volumes`, but not these.
            mounts=[Mount(target=path, source=None) for path in DOCKER_DATA],
            stop_signal="SIGRTMIN+3",
            cgroupns=mode.namespace,
            volumes=[f"/sys/fs/cgroup:/sys/fs/cgroup:{mode.mount}"] if mode.mount else [],
        )
        try:
            yield container
        finally:
            close_shells(container)
            with contextlib.suppress(APIError):
                container.remove(force=True, v=True)

    def probe(self, image: str) -> CgroupMode:
        """Find out which way of giving the cgroup tree boots systemd here; remembered until the machine's next boot."""
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii")
        memory = cache_folder("bed") / content_key([boot, str(self.client.version().get("Version")), image])[:16]
        modes = candidates()
        known = memory.read_text(encoding="ascii") if memory.exists() else ""
        for mode in sorted(modes, key=lambda mode: mode.name != known):
            if mode.name == known or self.boots(image, mode):
                memory.write_text(mode.name, encoding="ascii")
                self._mode = mode
                return mode
        raise BuildError(
            f"systemd boots in no container here (tried {', '.join(mode.name for mode in modes)})",
            hint="the engine must allow --cap-add SYS_ADMIN and NET_ADMIN, and must not be rootless",
        )

    def boots(self, image: str, mode: CgroupMode) -> bool:
        """Say whether systemd comes up in this way."""
        with self.create(image, name="probe", mode=mode) as container:
            try:
                container.start()
                return is_booted(Host(container=container, name="probe"))
            except APIError:
                return False


def is_booted(host: Host, seconds: float = BOOT_SECONDS) -> bool:
    """Wait until systemd has finished booting; say whether it did."""
    deadline = time.monotonic() + scaled(seconds)
    while time.monotonic() < deadline:
        host.container.reload()
        if host.container.status != "running":
            return False
        if host.run(BOOTED, check=False, seconds=ROUND_SECONDS).returncode == 0:
            # A shell from before systemd's start may be in the root cgroup, where it blocks the controllers of v2.
            close_shells(host.container)
            return True
    return False


def shut_down(host: Host) -> None:
    """Shut the host down in order, with time for its containers to leave DNS."""
    host.container.stop(timeout=int(scaled(SHUTDOWN_SECONDS)))


def power_on(host: Host, connect: Callable[[], None] = lambda: None) -> None:
    """Boot a host that is shut down; ``connect`` runs as soon as its container does."""
    host.container.start()
    connect()
    if not is_booted(host, SHUTDOWN_SECONDS):
        raise AssertionError(f"{host.name}: the boot does not end\n{host.report()}")


def reboot(host: Host) -> None:
    """Boot the host again; what was below /run is gone, and /etc/resolv.conf is as it was given."""
    host.container.restart(timeout=30)
    if not is_booted(host):
        raise BuildError(f"{host.name}: systemd did not come up again within {BOOT_SECONDS:g} s\n{host.report()}")


@contextlib.contextmanager
def test_network(client: docker.DockerClient) -> Iterator[Network]:
    """Give the network of this process.

    Its subnet is fixed by the process (10.213.N.0/24), because what Docker would choose by itself is 172.17.0.0/16,
    which the hosts inside need for a docker0 of their own.
    """
    with Lock(cache_folder("bed") / "network.lock"):
        taken = {network.name for network in client.networks.list()}
        # Another engine on this machine may have bridges too.
        taken |= {name.replace(_BRIDGE, f"{NETWORK_PREFIX}-") for _, name in socket.if_nameindex()}
        number = next(number for number in range(1, 255) if f"{NETWORK_PREFIX}-{number}" not in taken)
        pool = IPAMPool(subnet=f"10.213.{number}.0/24", gateway=f"10.213.{number}.1")
        network = client.networks.create(
            f"{NETWORK_PREFIX}-{number}",
            driver="bridge",
            # No address translation: nothing leads out, whatever the machine forwards.
            options={
                "com.docker.network.bridge.name": f"{_BRIDGE}{number}",
                "com.docker.network.bridge.enable_ip_masquerade": "false",
            },
            ipam=IPAMConfig(pool_configs=[pool]),
            labels=make_labels(),
        )
    try:
        yield network
    finally:
        with contextlib.suppress(NotFound):
            network.remove()
