"""Install Python packages into .venv: those of a build, and the groups that single tasks need.

The launcher runs this module before .venv exists, so it imports only the standard library. locks/GROUP.txt pins each
group with hashes. A copy of that file in .venv/locks means that the group is installed: it is written last, so an
interrupted install is repeated.
"""

import atexit
import contextlib
import importlib
import importlib.metadata
import importlib.util
import os
import re
import shutil
import signal
import sys
import tomllib
import venv
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError, describe
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import ROOT, give, write_text

BUILD = "build"
# Another process may be installing, and a slow network may need long for it.
WAIT_SECONDS = 3600.0
# A process that runs in .venv holds its lock until the process exits.
_held: list[Lock] = []
INSTALL_SECONDS = 3600.0
# Other variables of pip, such as PIP_USER and PIP_TARGET, would install elsewhere.
PIP_SETTINGS = (
    *("CACHE_DIR", "CERT", "CLIENT_CERT", "CONFIG_FILE", "DEFAULT_TIMEOUT", "EXTRA_INDEX_URL", "FIND_LINKS"),
    *("INDEX_URL", "KEYRING_PROVIDER", "NO_CACHE_DIR", "NO_INDEX", "PROXY", "RETRIES", "TIMEOUT", "TRUSTED_HOST"),
)
# The variables by which programs that fetch packages find certificates and passwords.
FETCHING = ("CURL_CA_BUNDLE", "NETRC", "REQUESTS_CA_BUNDLE", "XDG_CONFIG_HOME")


@dataclass(frozen=True, slots=True, kw_only=True)
class Environment:
    """The virtual environment of a checkout, examined without starting its Python."""

    root: Path

    @property
    def path(self) -> Path:
        """The directory of the environment."""
        return self.root / ".venv"

    @property
    def python(self) -> Path:
        """The environment's interpreter."""
        return self.path / "bin" / "python"

    @property
    def marker(self) -> Path:
        """The file that shows that ./inv created this environment and may remove it; empty until it is complete."""
        return self.path / "made-by"

    def lock(self, group: str) -> Path:
        """Return the file that pins a group."""
        return self.root / "locks" / f"{group}.txt"

    def copy(self, group: str) -> Path:
        """Return the copy of a group's lock that records what is installed."""
        return self.path / "locks" / f"{group}.txt"

    def maker(self) -> str:
        """Return the marker's content for a complete environment: its own path and its interpreter's."""
        return f"{self.path} {os.path.realpath(self.python)}"

    def is_ours(self) -> bool:
        """Return whether ./inv created this environment."""
        return self.marker.is_file()

    def has(self, group: str) -> bool:
        """Return whether a group is installed as its lock pins it."""
        return self.copy(group).is_file() and self.copy(group).read_bytes() == self.lock(group).read_bytes()

    def is_current(self) -> bool:
        """Return whether the environment is complete, its interpreter exists, and its groups match their locks."""
        if not (self.is_ours() and self.marker.read_text().rstrip("\n") == self.maker()):
            return False
        groups = [path.stem for path in self.copy(BUILD).parent.glob("*.txt")]
        return os.access(self.python, os.X_OK) and all(self.lock(name).is_file() and self.has(name) for name in groups)

    def is_running(self) -> bool:
        """Return whether this process runs in the environment."""
        return self.is_ours() and os.path.realpath(sys.prefix) == os.path.realpath(self.path)


def make(environment: Environment) -> None:
    """Create the environment for builds, unless it exists by now: another process may have been quicker."""
    with _installing(environment):
        if environment.is_current():
            return
        with _emptied(environment):
            print_line("creating .venv from locks/build.txt (once, half a minute at most)")
            create_venv(environment.path)
            _install(environment, BUILD)
            write_text(environment.marker, environment.maker() + "\n")


def ensure(environment: Environment, group: str, *, task: str) -> None:
    """Install a group into .venv before a task imports it, or report the missing packages.

    An environment that ./inv did not create belongs to its owner: nothing is installed into it.
    """
    if not environment.is_running():
        absent = missing(read_requirements(environment, group))
        if absent:
            # pip checks the hashes of a lock by itself. Without --no-deps, pip 23.2 rejects extras as not pinned.
            way = f"./inv {task} installs them into .venv; or: pip install --no-deps -r locks/{group}.txt"
            raise BuildError(f"not installed in {sys.prefix}: {', '.join(absent)}", hint=way)
        return
    if environment.has(group):
        return
    with _installing(environment):
        if environment.has(group):
            return
        if not environment.is_current():
            raise BuildError(".venv is older than locks/", hint=f"./inv {task} updates it")
        print_line(f"adding locks/{group}.txt to .venv (once, two minutes at most)")
        _install(environment, group)
    # Python remembers which modules a directory has.
    importlib.invalidate_caches()


def hold(environment: Environment) -> None:
    """Keep other processes from replacing .venv while this one runs in it.

    Under sudo, .venv is given to the checkout's owner at the exit, who could neither extend nor replace it otherwise.
    """
    if environment.is_running():
        _held.append(_use(environment))
        _held[-1].acquire(shared=True)
        owner = environment.root.stat()
        if os.geteuid() == 0 and owner.st_uid != 0:
            atexit.register(give, environment.path, owner.st_uid, owner.st_gid)


def declared(environment: Environment) -> dict[str, list[str]]:
    """Return the requirements of each group: a build's, the builder's extras, and the groups for development."""
    file = tomllib.loads((environment.root / "pyproject.toml").read_text())
    extras = {name: texts for name, texts in file["project"]["optional-dependencies"].items() if name != "all"}
    groups = file["dependency-groups"]
    # The tests run every task.
    everything = [text for texts in (*extras.values(), *groups.values()) for text in texts]
    return {BUILD: file["project"]["dependencies"], **extras, **groups, "test": everything}


def read_requirements(environment: Environment, group: str) -> tuple[str, ...]:
    """Return the names of the packages that pyproject.toml lists for a group."""
    return tuple(_normal(re.split(r"[\[=<>!~; ]", text, maxsplit=1)[0]) for text in declared(environment)[group])


def _normal(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def missing(names: Sequence[str]) -> list[str]:
    """Return the packages that this Python cannot import."""
    present = {_normal(package.name) for package in importlib.metadata.distributions() if package.name}
    # A Linux distribution may ship a module without the metadata that pip writes.
    return [name for name in names if name not in present and not importlib.util.find_spec(name.replace("-", "_"))]


def _install(environment: Environment, group: str) -> None:
    # The lock is read before pip reads it: a lock that changes meanwhile must not count as installed.
    content = environment.lock(group).read_text()
    install_lock(environment.path, environment.lock(group))
    write_text(environment.copy(group), content)


def _installing(environment: Environment) -> Lock:
    """Return the lock that prevents a second install into this checkout at the same time."""
    return Lock(
        environment.root / "locks",
        busy=f"{environment.path}: another install has been running for an hour",
        waiting="waiting for another ./inv, which is installing",
        seconds=WAIT_SECONDS,
        report=print_line,
    )


def _use(environment: Environment) -> Lock:
    """Return the lock that processes in the environment share, and that a process which replaces it needs alone."""
    return Lock(
        environment.path,
        busy=f"{environment.path} is out of date, and another ./inv has been using it for an hour",
        waiting="waiting: .venv is out of date, and another ./inv is using it",
        seconds=WAIT_SECONDS,
        report=print_line,
    )


@contextlib.contextmanager
def _emptied(environment: Environment) -> Iterator[None]:
    """Empty the environment's directory, and keep other processes out of it while the block runs."""
    path = environment.path
    path.mkdir(exist_ok=True)
    content = [entry for entry in path.iterdir() if entry != environment.marker]
    if content and not environment.is_ours():
        way = "move it away, or install locks/build.txt into it and run its own invoke"
        raise BuildError(f"{path} was not made by ./inv (it has no made-by)", hint=way)
    with _use(environment):
        # An empty marker means incomplete, so an interrupted install does not count; it still shows that .venv is ours.
        write_text(environment.marker, "")
        for entry in content:
            shutil.rmtree(entry) if entry.is_dir() and not entry.is_symlink() else entry.unlink()
        yield


def print_line(line: str) -> None:
    """Print a line as the launcher does: standard output is the task's."""
    print(f"inv: {line}", file=sys.stderr, flush=True)


def create_venv(path: Path) -> None:
    """Create an environment with pip."""
    try:
        # Python refuses a path with a colon: ./inv gives a link without one, unless the cache has one too.
        venv.create(path.resolve() if path.is_symlink() else path, symlinks=True)
    except ValueError as error:
        raise BuildError(str(error), hint="set XDG_CACHE_HOME to a directory without a colon") from error
    run([str(path / "bin/python"), "-Im", "ensurepip", "--default-pip"], hint="install the package python3.15-venv")


def install_lock(path: Path, lock: Path) -> None:
    """Install a lock into the environment; a lock is complete, so nothing is resolved."""
    variables = fetching_environment("PIP", PIP_SETTINGS)
    argv = [str(path / "bin/python"), "-Im", "pip", "install", "--disable-pip-version-check", "--no-input", "--no-user"]
    argv += ["--no-compile", "--require-hashes", "--no-deps", f"--requirement={lock}"]
    hint = f"if it is the network, run the same command again {proxy.note_of(variables)}"
    run(argv, env=variables, timeout=INSTALL_SECONDS, hint=hint)


def fetching_environment(prefix: str, settings: Sequence[str]) -> dict[str, str]:
    """Return the caller's variables by which a program that fetches packages finds its index."""
    names = (*FETCHING, *(f"{prefix}_{setting}" for setting in settings))
    return network_environment() | {name: os.environ[name] for name in names if name in os.environ}


def main() -> int:
    """Make .venv for the launcher and return its exit code."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        make(Environment(root=ROOT))
    except KeyboardInterrupt:
        print_line("stopped: .venv is incomplete; the next ./inv creates it again")
        return 130
    except (BuildError, OSError) as error:
        print_line(describe(error))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
