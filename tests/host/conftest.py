"""A rendered tree in a temporary folder, and how its scripts are run."""

import os
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest

from consul_docker_host.core.run import Result, failure_text
from consul_docker_host.package.description import collect_payload, collect_program, load_package
from consul_docker_host.package.plans import render_files
from consul_docker_host.settings.load import load_settings
from consul_docker_host.testbed.machine import COMMAND_SECONDS, File, Machine
from consul_docker_host.testbed.speed import scaled
from host_program.system import queries
from tests.host.questions import fake_program, unknown_questions
from tests.support.needs import need

if TYPE_CHECKING:
    from tests.host.healthy import HealthyHost
    from tests.host.network import Network

REPOSITORY = Path(__file__).parents[2]
SCRIPTS = "usr/lib/consul-docker-host"
COMMAND = "usr/bin/consul-docker-host"
HOST_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
IP = shutil.which("ip", path=HOST_PATH)
# The guard's rules name bridges, which other suites make and delete on this machine at any time.
IP_WITHOUT_THIS_MACHINE = f"""#!/bin/sh
[ "$*" = "-d -o link show" ] && [ /proc/self/ns/net -ef /proc/{os.getpid()}/ns/net ] && exit
exec {IP} "$@"
"""


def render(target: Path, own: str = "") -> Path:
    """Render the payload below ``target``, with the settings in the TOML text ``own`` in place of the defaults."""
    override = target.with_suffix(".toml")
    override.write_text(own)
    settings = load_settings(REPOSITORY / "packaging/settings.toml", override)
    package = load_package(REPOSITORY / "packaging/packages/consul-docker-host.toml")
    payload = collect_payload(package, REPOSITORY / "files") + collect_program(REPOSITORY / "host_program")
    for rendered in render_files(settings, payload, REPOSITORY / "files", epoch=0):
        path = target / rendered.path
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(rendered.content)
        path.chmod(rendered.mode)
    # As the maintainer scripts do.
    (target / "etc/default").mkdir(exist_ok=True)
    shutil.copyfile(target / SCRIPTS / "templates/settings", target / "etc/default/consul-docker-host")
    compile_program(target)
    return target


def copy_tree(source: Path | str, target: Path | str) -> None:
    """Copy a host's tree. Python's modules are most of the files, and are linked: replace one, never write into it."""
    # Two thousand tests begin with this, and shutil.copytree takes almost twice as long.
    os.makedirs(target)  # noqa: PTH103
    with os.scandir(source) as entries:
        for entry in entries:
            copied = f"{target}/{entry.name}"
            if entry.is_dir(follow_symlinks=False):
                copy_tree(entry.path, copied)
            elif entry.name.endswith((".py", ".pyc")):
                os.link(entry.path, copied)
            else:
                shutil.copy2(entry.path, copied, follow_symlinks=False)
    shutil.copymode(source, target)


def compile_program(root: Path) -> None:
    """Translate the host's program once, as after an installation; each command does so otherwise."""
    # By the Python that the commands find; hashes keep the translation valid in copies of the tree.
    argv = ["python3", "-I", "-m", "compileall", "-q", "--invalidation-mode", "checked-hash", str(root / SCRIPTS)]
    subprocess.run(argv, env={"PATH": HOST_PATH}, check=True)


@dataclass(frozen=True, slots=True)
class FakeHost(Machine):
    """A folder that stands for a host's root, with a folder of fake programs first on PATH."""

    root: Path
    fakes: Path

    @property
    def name(self) -> str:
        """The directory that stands for its root."""
        return str(self.root)

    def run(self, command: str | Sequence[str], *, check: bool = True, seconds: float = COMMAND_SECONDS) -> Result:
        """Run a program of this machine, or a line of shell, in the host's root and with the fakes first on PATH."""
        argv = ["sh", "-c", command] if isinstance(command, str) else list(command)
        done = subprocess.run(
            argv,
            cwd=self.root,
            env={
                "PATH": f"{self.fakes}:{HOST_PATH}",
                "LANG": "C.UTF-8",
                "CONSUL_DOCKER_HOST_ROOT": str(self.root),
            },
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=scaled(seconds),
        )
        result = Result(argv=tuple(argv), returncode=done.returncode, stdout=done.stdout, stderr=done.stderr)
        assert not check or result.returncode == 0, failure_text(result)
        return result

    def put(self, path: str, data: str | bytes, *, mode: int = 0o644) -> None:
        """Write a file below the root."""
        self.write(path.lstrip("/"), data).chmod(mode)

    def file(self, path: str) -> File:
        """Return a path below the root."""
        return File(machine=self, path=str(self.root / path.lstrip("/")))

    def report(self) -> str:
        """Return what each fake was asked."""
        calls = sorted(self.fakes.glob("*.calls"))
        return "\n".join(f"--- {path.stem}\n{path.read_text()}" for path in calls)

    def call(self, path: str, *arguments: str, code: int | None = 0, netns: str = "") -> Result:
        """Run a script of the tree, by its path in there; ``code`` is the expected exit code."""
        prefix = ["ip", "netns", "exec", netns] if netns else []
        result = self.run([*prefix, str(self.root / path), *arguments], check=False)
        assert code is None or result.returncode == code, result.output
        return result

    def script(self, name: str, *arguments: str, code: int | None = 0) -> Result:
        """Run one of the scripts below usr/lib/consul-docker-host."""
        return self.call(f"{SCRIPTS}/{name}", *arguments, code=code)

    def write(self, path: str, content: str | bytes) -> Path:
        """Write a file below the root, byte for byte."""
        target = self.root / path
        target.parent.mkdir(parents=True, exist_ok=True)
        if target.suffix == ".py":
            target.unlink(missing_ok=True)
        target.write_bytes(content.encode() if isinstance(content, str) else content)
        return target

    def read(self, path: str) -> str:
        """Return the text of a file below the root, line ends untouched."""
        return (self.root / path).read_bytes().decode()

    def configure(self, text: str) -> None:
        """Write /etc/default/consul-docker-host."""
        self.write("etc/default/consul-docker-host", text)

    def fake(self, name: str, body: str = "") -> Path:
        """Put a program first on PATH that answers its known questions and fails the test on another.

        It writes down its arguments, one call a line; return that record.
        """
        return self.put_program(name, fake_program(name, body))

    def replace(self, name: str, body: str) -> Path:
        """Put a program first on PATH that does the same whatever it is asked: it is broken, or becomes the real one.

        It writes down its arguments, one call a line; return that record.
        """
        # An argument may have several lines, such as a program for awk.
        record = 'call="$*"\necho "${call%%\n*}" >>"$0.calls"'
        return self.put_program(name, f"#!/bin/sh\n{record}\n{body}\n")

    def put_program(self, name: str, text: str) -> Path:
        """Put a program first on PATH, and return the path at which it may write down its calls."""
        program = self.fakes / name
        program.write_text(text)
        program.chmod(0o755)
        return self.fakes / f"{name}.calls"

    def fail_on_unknown_questions(self) -> None:
        """Fail the test where a fake was asked something that it does not know."""
        if unknown := unknown_questions(self.fakes):
            pytest.fail("a fake does not know what it was asked (tests/host/questions.py):\n" + "\n".join(unknown))


@pytest.fixture(autouse=True)
def real_waits_for_programs(monkeypatch):
    """Keep a test's fake clock from `subprocess`, which polls for the end of a program as often as the load has it."""
    monkeypatch.setattr(subprocess, "time", SimpleNamespace(sleep=time.sleep))


@pytest.fixture(autouse=True)
def no_failed_questions():
    """Forget what has failed in earlier tests, which have run the host's program in this process."""
    queries.forget()


@pytest.fixture(scope="session")
def rendered(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return render(tmp_path_factory.mktemp("rendered") / "tree")


@pytest.fixture
def host(rendered: Path, tmp_path: Path) -> Iterator[FakeHost]:
    copy_tree(rendered, tmp_path / "root")
    (tmp_path / "fakes").mkdir()
    made = FakeHost(root=tmp_path / "root", fakes=tmp_path / "fakes")
    if IP:
        made.put_program("ip", IP_WITHOUT_THIS_MACHINE)
    yield made
    made.fail_on_unknown_questions()


@pytest.fixture(scope="session")
def healthy_template(rendered: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    # Here and not above: that module imports this one.
    from tests.host.healthy import make_healthy  # noqa: PLC0415

    folder = tmp_path_factory.mktemp("healthy")
    copy_tree(rendered, folder / "root")
    make_healthy(FakeHost(root=folder / "root", fakes=folder / "fakes"))
    return folder


@pytest.fixture
def healthy(healthy_template: Path, tmp_path: Path) -> Iterator[HealthyHost]:
    """Give a host on which every link of the chain works, without a network."""
    from tests.host.healthy import HealthyHost  # noqa: PLC0415

    copy_tree(healthy_template, tmp_path / "healthy")
    made = FakeHost(root=tmp_path / "healthy/root", fakes=tmp_path / "healthy/fakes")
    yield HealthyHost(host=made)
    made.fail_on_unknown_questions()


@pytest.fixture(scope="session")
def network() -> Iterator[Network]:
    """Give the networks of a host and of a container."""
    from tests.host.network import make_network  # noqa: PLC0415

    need("root", "iproute2", "nftables", "dnsmasq-base")
    with make_network() as network:
        yield network


@pytest.fixture
def connected(healthy: HealthyHost, network: Network) -> HealthyHost:
    """Give the same host with a network, in which its command is run."""
    from tests.host.healthy import PROCESS, HealthyHost  # noqa: PLC0415

    entry = healthy.host.root / f"proc/{PROCESS}/ns/net"
    entry.parent.mkdir(parents=True)
    entry.symlink_to(f"/proc/{network.container.pid}/ns/net")
    return HealthyHost(host=healthy.host, network=network)


@pytest.fixture
def root() -> None:
    """Require the right to make namespaces and mounts."""
    need("root", "iproute2", "nftables", "dnsmasq-base")


needs_root = pytest.mark.usefixtures("root")
