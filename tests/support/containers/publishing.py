"""Docker or Podman with published ports, and a Consul: a whole host of containers in a network of its own.

The engine that all other tests share has no bridge, because it must change nothing on this machine.
"""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar

from consul_docker_host.core import run
from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.consul_binary import consul_binary
from consul_docker_host.testbed.speed import scaled
from tests.support.needs import need
from tests.support.programs.docker_release import docker_folder
from tests.support.programs.podman_release import podman_root

# It has one program, which does everything.
IMAGE = "tiny"
# The name of the engine's process.
ENGINE = "engine"
MAKE_IMAGE = f"""import --change 'ENTRYPOINT ["/bin/busybox"]' --change 'CMD ["sleep", "1000"]' - {IMAGE}"""
START_SECONDS = 60.0
# What Docker's release of today needs to work with the runc of Debian 12 and 13.
SETTINGS = {"features": {"time-namespaces": False}}
# Consul in memory, without what only servers with neighbours need.
AGENT = ("agent", "-dev", "-bind=127.0.0.1", "-grpc-port=-1", "-grpc-tls-port=-1", "-dns-port=-1", "-log-level=warn")

# Podman would raise these limits, which not every machine permits, and the last one needs a controller in cgroup v2.
# The image's program ignores a request to stop.
LIMITS = """[engine]
stop_timeout = 0
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
pids_limit = 0
"""
# The process that keeps a root for other programs: $1 is the root, which stays as it is, and $2 the host's folder.
KEEP_ROOT = """
mount -o bind,ro "$1" "$1"
for each in dev proc sys; do mount --rbind "/$each" "$1/$each"; done
for each in run tmp var; do mount -t tmpfs tmpfs "$1/$each"; done
# Programs of today refuse a machine with both versions of cgroups.
[ ! -d /sys/fs/cgroup/unified ] || mount --bind /sys/fs/cgroup/unified "$1/sys/fs/cgroup"
mkdir "$1/var/tmp" "$1$2"
mount --bind "$2" "$1$2"
exec chroot "$1" sleep infinity
"""


@dataclass(kw_only=True)
class Publishing:
    """The network, its engine and its Consul; each program can be ended and started again."""

    folder: Path
    netns: str
    processes: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    @property
    def socket(self) -> Path:
        """The engine's socket."""
        return self.folder / "docker.sock"

    def inside(self, *argv: str) -> list[str]:
        """Return the command that runs another one in the network, with the files of this machine as they are."""
        return ["nsenter", f"--net=/run/netns/{self.netns}", *argv]

    @property
    def client(self) -> str:
        """The beginning of a command line of the engine's client."""
        return f"docker --host=unix://{self.socket}"

    @property
    def gateway(self) -> str:
        """The host's address in the default network of containers."""
        return "172.17.0.1"

    @property
    def dockerd(self) -> tuple[str, ...]:
        """The beginning of the command of Docker's engine."""
        return ("dockerd",)

    @property
    def settings(self) -> str:
        """The content of Docker's daemon.json."""
        return "{}"

    @property
    def agent(self) -> tuple[str, ...]:
        """The options of Consul's command."""
        return AGENT

    def docker(self, line: str) -> str:
        """Run a command of the engine's client, given as one line, and return its output."""
        return run.run(["sh", "-c", f"{self.client} {line}"], timeout=scaled(60)).stdout.strip()

    def clear(self) -> None:
        """Remove every container."""
        self.docker(f"ps --all --quiet | xargs -r {self.client} rm --force")

    def start(self, name: str, *argv: str, environment: Mapping[str, str] | None = None) -> None:
        """Start a program in the network; its output is in a file of its name."""
        with (self.folder / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen(self.inside(*argv), stdout=log, stderr=log, env=environment)

    def end(self, name: str, *, is_killed: bool = False) -> None:
        """End a program that was started, or kill it."""
        process = self.processes.pop(name)
        if is_killed:
            process.kill()
            # The engine's own containerd would neither end nor answer the next engine.
            containerd = self.folder / "exec/containerd/containerd.pid"
            if name == ENGINE and containerd.exists():
                os.kill(int(containerd.read_text()), signal.SIGKILL)
                containerd.unlink()
        else:
            process.terminate()
        try:
            process.wait(timeout=30)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(timeout=10)

    def start_engine(self) -> None:
        """Start the engine and wait until it answers."""
        own = (f"--data-root={self.folder}/data", f"--exec-root={self.folder}/exec", f"--pidfile={self.folder}/pid")
        apart = (f"--containerd-namespace={self.netns}", f"--containerd-plugins-namespace={self.netns}-plugins")
        (self.folder / "daemon.json").write_text(self.settings)
        settings = f"--config-file={self.folder}/daemon.json"
        self.start(ENGINE, *self.dockerd, f"--host=unix://{self.socket}", settings, *own, *apart)
        self.wait_until(lambda: bool(self.docker("version --format '{{.Server.Version}}'")), "the engine answers")

    def start_consul(self) -> None:
        """Start an empty Consul and wait for its leader."""
        self.start("consul", str(consul_binary()), *self.agent)
        self.wait_until(lambda: self.ask("status/leader") not in {None, ""}, "Consul has a leader")

    def ask(self, path: str) -> Any:
        """Return the JSON that Consul answers; None without an answer."""
        argv = self.inside("curl", "--silent", "--max-time", "5", f"http://127.0.0.1:8500/v1/{path}")
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout else None

    def wait_until(self, condition: Callable[[], object], what: str, seconds: float = START_SECONDS) -> float:
        """Wait until something holds; return how long it took."""
        begin = time.monotonic()
        while True:
            with suppress(BuildError):
                if condition():
                    return time.monotonic() - begin
            ended = [name for name, process in self.processes.items() if process.poll() is not None]
            if ended or time.monotonic() - begin > scaled(seconds):
                logs = "".join(f"--- {path.name}\n{path.read_text()[-3000:]}" for path in self.folder.glob("*.log"))
                raise AssertionError(f"not within {seconds:g} s: {what}; ended: {ended}\n{logs}")
            time.sleep(0.05)


class NewestPublishing(Publishing):
    """The same with Docker's release of today and its own client."""

    @property
    def client(self) -> str:
        """The beginning of a command line of the engine's client."""
        return f"{docker_folder()}/docker --host=unix://{self.socket}"

    @property
    def dockerd(self) -> tuple[str, ...]:
        """The beginning of the command of Docker's engine."""
        folder = docker_folder()
        return str(folder / "dockerd"), f"--userland-proxy-path={folder}/docker-proxy"

    @property
    def settings(self) -> str:
        """The content of Docker's daemon.json."""
        return json.dumps(SETTINGS)


class PodmanPublishing(Publishing):
    """The same with Podman, which runs containers itself and has only its API in a process."""

    @property
    def client(self) -> str:
        """The beginning of a command line of Podman in the network."""
        own = f"--root {self.folder}/data --runroot {self.folder}/exec --events-backend file --cgroup-manager cgroupfs"
        podman = self.inside("env", f"CONTAINERS_CONF={self.folder}/containers.conf", *self.podman)
        return f"{' '.join(podman)} {own}"

    @property
    def podman(self) -> tuple[str, ...]:
        """The beginning of Podman's command."""
        # crun, the default, refuses a machine with hybrid cgroups (v1 and v2). runc comes with Docker.
        return ("podman", "--runtime=runc") if Path("/sys/fs/cgroup/unified").is_dir() else ("podman",)

    @property
    def gateway(self) -> str:
        """The host's address in Podman's default network."""
        return "10.88.0.1"

    def clear(self) -> None:
        """Remove every container at once: the image's program ignores a request to stop."""
        self.docker("rm --all --force --time 0")

    def start_engine(self) -> None:
        """Start Podman's API and wait until it answers."""
        (self.folder / "containers.conf").write_text(LIMITS)
        self.socket.unlink(missing_ok=True)
        self.start(ENGINE, "sh", "-c", f"exec {self.client} system service --time 0 unix://{self.socket}")
        self.wait_until(self.socket.exists, "the engine answers")


class TrixiePodmanPublishing(PodmanPublishing):
    """The same with the Podman of Debian 13, whose mounts and /run are its own."""

    suite: ClassVar[str] = "trixie"

    @property
    def podman(self) -> tuple[str, ...]:
        """The beginning of Podman's command."""
        inside = ("nsenter", f"--target={self.processes['root'].pid}", "--mount", "--root", "--wd")
        # The root's own /etc stays as it is.
        return *inside, "podman", f"--network-config-dir={self.folder}/networks"

    def start_engine(self) -> None:
        """Start Podman's API in its root, which outlives it as the containers do."""
        if "root" not in self.processes:
            root = str(podman_root(self.suite))
            self.start("root", "unshare", "--mount", "sh", "-ec", KEEP_ROOT, "sh", root, str(self.folder))
            name = Path("/proc", str(self.processes["root"].pid), "comm")
            self.wait_until(lambda: name.read_text() == "sleep\n", "the root is there")
        super().start_engine()


class ForkyPodmanPublishing(TrixiePodmanPublishing):
    """The same with the Podman of Debian's next release."""

    suite: ClassVar[str] = "forky"


def make_image(host: Publishing) -> None:
    """Import an image with busybox, which is also its shell."""
    tree = host.folder / "tree/bin"
    tree.mkdir(parents=True)
    shutil.copyfile(str(shutil.which("busybox")), tree / "busybox")
    (tree / "busybox").chmod(0o755)
    (tree / "sh").symlink_to("busybox")
    run.run(["sh", "-c", f"tar -C {tree.parent} -c . | {host.client} {MAKE_IMAGE}"])


@contextmanager
def publishing(kind: type[Publishing] = Publishing, *, has_engine: bool = True) -> Iterator[Publishing]:
    """Give a host of containers in a new network, or one with Consul alone; nothing of it is left."""
    need("root")
    netns = f"cdh-publish-{os.getpid()}"
    # A socket's path ends at 108 bytes, and containerd adds some to the folder's.
    folder = Path(tempfile.mkdtemp(prefix="cdh-", dir="/run"))
    made = kind(folder=folder, netns=netns)
    try:
        run.run(["ip", "netns", "add", netns])
        run.run(["ip", "-n", netns, "link", "set", "lo", "up"])
        made.start_consul()
        if has_engine:
            made.start_engine()
            make_image(made)
        yield made
    finally:
        if ENGINE in made.processes:
            with suppress(BuildError):
                made.clear()
        for name in list(made.processes):
            made.end(name)
        run.run(["sh", "-c", f"ip netns pids {netns} | xargs -r kill -9; ip netns delete {netns}"])
        # A killed engine leaves the file systems of its containers mounted.
        mounts = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
        for mount in reversed([each for each in mounts if each.startswith(f"{folder}/")]):
            subprocess.run(["umount", "--lazy", mount], check=False)
        shutil.rmtree(folder)
