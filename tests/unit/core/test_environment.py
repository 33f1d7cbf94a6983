"""The launcher and the environment it makes: the real venv and pip, and packages of our own instead of an index."""

import ast
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest

from consul_docker_host.core.environment import Environment, ensure, read_requirements
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.support.wheels import make_wheel, write_lock
from tests.unit.kit import fake_program, path_with

# Stands for the tasks: prints what it was given, and can stay for as long as its standard input is open.
TASKS = """
import sys
from pathlib import Path
import invoke
print("invoke", *sys.argv[1:], flush=True)
if "--stay" in sys.argv:
    sys.path.insert(0, str(Path(__file__).parent / "packaging"))
    from consul_docker_host.core.environment import Environment, hold
    from consul_docker_host.core.workspace import ROOT
    hold(Environment(root=ROOT))
    print("stays", flush=True)
    sys.stdin.read()
"""
ENSURE = """
import sys
sys.path.insert(0, sys.argv[1] + "/packaging")
from consul_docker_host.core.environment import Environment, ensure
from consul_docker_host.core.workspace import ROOT
try:
    import tiny
except ImportError:
    print("not yet there")
ensure(Environment(root=ROOT), "extra", task="some.task")
import tiny
print("tiny", tiny.VERSION)
"""
CREATED = "inv: creating .venv from locks/build.txt (once, half a minute at most)\n"
ADDED = "inv: adding locks/extra.txt to .venv (once, two minutes at most)\n"
PROJECT = """
[project]
dependencies = ["invoke==1.0"]
[project.optional-dependencies]
all = ["builder[extra]"]
extra = ["tiny==1.0"]
[dependency-groups]
test = ["Other.Name[option]==2; python_version > '3'"]
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Checkout:
    """A checkout with the real launcher, and an index in a directory that has a few small packages."""

    root: Path
    index: Path

    @property
    def venv(self) -> Path:
        """The environment that the launcher makes."""
        return self.root / ".venv"

    def environment(self, extra: Mapping[str, str] | None = None) -> dict[str, str]:
        """Return the variables by which pip knows the directory as its only index, and ``extra``."""
        return {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(self.index), **(extra or {})}

    def inv(self, *arguments: str, program: Path | None = None, env: Mapping[str, str] | None = None) -> Result:
        """Run the launcher, by a link to it where ``program`` is one, from a directory beside the checkout."""
        argv = [str(program or self.root / "inv"), *arguments]
        return run(argv, cwd=self.index, env=self.environment(env), timeout=120, check=False)

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        """Start the launcher in the background; the caller ends it."""
        return subprocess.Popen(
            [str(self.root / "inv"), *arguments],
            env={**os.environ, **self.environment()},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def python(self, code: str, env: Mapping[str, str] | None = None) -> Result:
        """Run a program in the environment."""
        argv = [str(self.venv / "bin" / "python"), "-c", code, str(self.root)]
        return run(argv, env=self.environment(env), check=False)

    def lock(self, group: str, name: str, version: str = "1.0") -> None:
        """Put a package into the index and lock it as the one package of a group."""
        write_lock(self.root / "locks" / f"{group}.txt", make_wheel(self.index, name, version))


def make_checkout(parent: Path, name: str = "checkout") -> Checkout:
    root, index = parent / name, parent / "index"
    (root / "locks").mkdir(parents=True)
    index.mkdir()
    builder = Path("packaging", "consul_docker_host", "core")
    shutil.copytree(ROOT / builder, root / builder, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / builder.parent / "__init__.py", root / builder.parent)
    shutil.copy(ROOT / "inv", root / "inv")
    (root / "pyproject.toml").write_text(PROJECT)
    (root / "tasks.py").write_text(TASKS)
    checkout = Checkout(root=root, index=index)
    checkout.lock("build", "invoke")
    checkout.lock("extra", "tiny")
    return checkout


@pytest.fixture
def checkout(tmp_path: Path) -> Checkout:
    return make_checkout(tmp_path)


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    checkout = make_checkout(tmp_path_factory.mktemp("template"))
    ended = checkout.inv("--list")
    assert (ended.returncode, ended.stderr) == (0, CREATED)
    return checkout


@pytest.fixture
def installed(template, checkout):
    """Give the checkout a current .venv without running pip."""
    shutil.copytree(template.root.parent, checkout.root.parent, symlinks=True, dirs_exist_ok=True)
    environment = Environment(root=checkout.root)
    environment.marker.write_text(environment.maker())
    assert environment.is_current()


@pytest.mark.long
def test_the_first_start_makes_the_environment_and_the_second_does_nothing(checkout: Checkout, tmp_path: Path) -> None:
    # It is started by a link, beside which is an environment of somebody else's.
    elsewhere = tmp_path / "bin"
    (elsewhere / ".venv").mkdir(parents=True)
    (elsewhere / ".venv" / "precious").touch()
    (elsewhere / "inv").symlink_to("inv-link")
    (elsewhere / "inv-link").symlink_to(checkout.root / "inv")
    # python3 is too old, and a newer one is beside it.
    fakes = tmp_path / "fakes"
    fake_program(fakes, "python3", "exit 1")
    fake_program(fakes, "python3.15", f'exec {sys.executable} "$@"')
    first = checkout.inv(
        "build", "--settings", "my file.toml", program=elsewhere / "inv", env={"PATH": path_with(fakes)}
    )
    assert (first.returncode, first.stdout) == (0, "invoke build --settings my file.toml\n")
    assert first.stderr == CREATED
    installed = {path.name for path in (checkout.venv / "lib").glob("python*/site-packages/*")}
    assert {"invoke", "pip"} <= installed
    assert "tiny" not in installed
    # Were anything asked of pip again, an index that is gone would show it.
    shutil.rmtree(checkout.index)
    checkout.index.mkdir()
    assert checkout.inv("build").stderr == ""
    assert [path.name for path in (elsewhere / ".venv").iterdir()] == ["precious"]


SETTINGS = {
    "PIP_USER": "1",
    "PIP_TARGET": "/nonexistent/target",
    "PIP_PREFIX": "/nonexistent/prefix",
    "PIP_ROOT": "/nonexistent/root",
    "PIP_REQUIRE_VIRTUALENV": "1",
    "PIP_DRY_RUN": "1",
    "PYTHONHOME": "/nonexistent/home",
    "PYTHONSAFEPATH": "1",
    "CDPATH": "/usr",
}


@pytest.mark.long
def test_a_checkout_may_lie_anywhere_and_no_setting_of_the_caller_leads_elsewhere(tmp_path: Path) -> None:
    checkout = make_checkout(tmp_path, """-a b 100% it's "quoted" $HOME back\\slash *""")
    temporary = tmp_path / "tmp dir"
    temporary.mkdir()
    first = checkout.inv("--list", env={"TMPDIR": str(temporary), **SETTINGS})
    assert (first.returncode, first.stdout, first.stderr) == (0, "invoke --list\n", CREATED)
    assert checkout.python(ENSURE).stdout == "not yet there\ntiny 1.0\n"
    assert checkout.inv("--list").stderr == ""


@pytest.mark.long
def test_a_colon_in_the_path_needs_one_place_without(tmp_path: Path) -> None:
    checkout = make_checkout(tmp_path, "job:7")
    ended = checkout.inv("--list", env={"XDG_CACHE_HOME": str(tmp_path / "a:b")})
    assert ended.returncode == 1
    assert "PATH separator" in ended.stderr
    assert "set XDG_CACHE_HOME to a directory without a colon" in ended.stderr
    cache = {"XDG_CACHE_HOME": str(tmp_path / "cache")}
    first, second = checkout.inv("--list", env=cache), checkout.inv("--list", env=cache)
    assert (first.returncode, first.stderr, second.returncode, second.stderr) == (0, CREATED, 0, "")
    assert "Traceback" not in ended.stderr


def test_an_environment_of_somebody_else_is_left_alone(checkout: Checkout) -> None:
    (checkout.venv / "bin").mkdir(parents=True)
    (checkout.venv / "bin" / "precious").touch()
    ended = checkout.inv("--list")
    way = "move it away, or install locks/build.txt into it and run its own invoke"
    assert (ended.returncode, ended.stdout) == (1, "")
    assert ended.stderr == f"inv: {checkout.venv} was not made by ./inv (it has no made-by)\n  {way}\n"
    assert (checkout.venv / "bin" / "precious").exists()


@pytest.mark.usefixtures("installed")
@pytest.mark.long
def test_another_lock_or_another_python_makes_it_again(checkout: Checkout) -> None:
    assert checkout.python(ENSURE).stderr == ADDED
    stray = checkout.venv / "stray"
    stray.touch()
    checkout.lock("extra", "tiny", version="1.1")
    assert checkout.inv("--list").stderr == CREATED, "an installed group has changed"
    assert not stray.exists(), "nothing of the old environment is left"
    checkout.lock("extra", "tiny", version="1.2")
    assert checkout.inv("--list").stderr == "", "a group that is not installed has changed"
    (checkout.venv / "made-by").write_text(f"{checkout.venv} /usr/bin/python3.10\n")
    assert not Environment(root=checkout.root).is_current(), "another Python has made it"
    python = checkout.venv / "bin" / "python"
    python.unlink()
    python.symlink_to("/nonexistent/python3.11")
    assert checkout.inv("--list").stderr == CREATED
    moved = checkout.root.rename(checkout.root.parent / "moved")
    assert run([str(moved / "inv")], env=checkout.environment()).stderr == CREATED, "its scripts name its old place"


@pytest.mark.usefixtures("installed")
@pytest.mark.long
def test_a_group_that_failed_is_installed_again(checkout: Checkout) -> None:
    failed = checkout.python(ENSURE, env={"PIP_FIND_LINKS": "/nonexistent"})
    assert failed.stderr.startswith(ADDED)
    assert "BuildError" in failed.stderr
    assert checkout.inv("--list").stderr == "", "what a build needs is there"
    assert checkout.python(ENSURE).stderr == ADDED


@pytest.mark.long
def test_a_wrong_hash_is_refused_and_a_failed_or_interrupted_start_is_repeated(checkout: Checkout) -> None:
    fifo = make_wheel(checkout.index, "invoke", metadata="Summary: not what was locked\n")
    failed = checkout.inv("--list")
    assert failed.returncode == 1
    assert failed.stderr.startswith(CREATED)
    assert "THESE PACKAGES DO NOT MATCH THE HASHES" in failed.stderr
    assert "if it is the network, run the same command again" in failed.stderr
    assert "Traceback" not in failed.stderr

    fifo.unlink()
    os.mkfifo(fifo)  # pip waits for ever for what nobody writes
    with checkout.start("--list") as started:
        assert started.stderr
        assert started.stderr.readline() == CREATED
        os.kill(only_child(started.pid), signal.SIGTERM)
        assert started.stderr.read() == "inv: stopped: .venv is incomplete; the next ./inv creates it again\n"
    assert started.returncode == 130
    fifo.unlink()
    make_wheel(checkout.index, "invoke")
    ended = checkout.inv("--list")
    assert (ended.returncode, ended.stderr) == (0, CREATED)


def only_child(parent: int) -> int:
    """Return the process that a process has started."""
    # A subshell may stand between the launcher and its Python.
    children = [parent]
    while True:
        found = Path(f"/proc/{children[-1]}/task/{children[-1]}/children").read_text(encoding="ascii").split()
        if not found or b"environment" in Path(f"/proc/{children[-1]}/cmdline").read_bytes():
            return children[-1]
        children.append(int(found[0]))


@pytest.fixture
def old_machine(tmp_path: Path) -> dict[str, str]:
    """Give the variables of a user on whose PATH every Python is too old, and who has no uv."""
    for name in ("python3", "python3.15"):
        fake_program(tmp_path / "fakes", name, "exit 1")
    for name in ("cut", "dirname", "readlink"):
        (tmp_path / "fakes" / name).symlink_to(shutil.which(name))
    return {"PATH": str(tmp_path / "fakes"), "HOME": str(tmp_path / "my home")}


def test_with_an_older_python_one_command_is_named(checkout: Checkout, tmp_path: Path, old_machine) -> None:
    message = "inv: Python 3.15 or later is missing. Run: {} python install 3.15\n"
    ended = checkout.inv("--list", env=old_machine)
    get_uv = f'curl -LsSf https://astral.sh/uv/install.sh | sh && "{tmp_path}/my home/.local/bin/uv"'
    assert (ended.returncode, ended.stdout, ended.stderr) == (1, "", message.format(get_uv))
    fake_program(tmp_path / "fakes", "uv", "exit 1")
    assert checkout.inv("--list", env=old_machine).stderr == message.format("uv")
    assert not checkout.venv.exists()


@pytest.mark.parametrize("variable", ["HOME", "XDG_DATA_HOME", "XDG_BIN_HOME", "UV_PYTHON_BIN_DIR", "SUDO_USER"])
def test_the_python_of_uv_is_found_outside_the_path(checkout: Checkout, tmp_path: Path, old_machine, variable) -> None:
    env = old_machine | {variable: str(tmp_path / "other")}
    (tmp_path / "other").mkdir()
    # The pinned uv says where it would put the link. Under sudo, the user has run it before.
    of_uv = {"HOME": env[variable]} if variable == "SUDO_USER" else env
    directory = Path(run([python_program("uv"), "python", "dir", "--bin"], env=of_uv).stdout.strip())
    directory.mkdir(parents=True, exist_ok=True)
    python = fake_program(tmp_path / "cpython", "python3.15", '[ "$1" = -c ] || { echo "$0"; exit 7; }')
    (directory / "python3.15").symlink_to(python)
    fake_program(tmp_path / "fakes", "getent", 'echo "user:x:1:1::$2:/bin/sh"')
    ended = checkout.inv("--list", env=env)
    assert (ended.returncode, ended.stdout) == (7, f"{python}\n")


@pytest.mark.parametrize("start", ["import tasks", "from consul_docker_host.api import tasks"])
def test_an_import_by_an_older_python_ends_with_the_remedy(start: str) -> None:
    for name in ("tasks.py", "packaging/consul_docker_host/__init__.py"):
        ast.parse((ROOT / name).read_text(), feature_version=(3, 8))
    program = f"import sys; sys.version_info = (3, 14, 0); {start}"
    ended = run([sys.executable, "-c", program], cwd=ROOT, env={"PYTHONPATH": f"{ROOT}/packaging"}, check=False)
    assert ended.returncode == 1
    assert re.fullmatch(r".* needs Python 3\.15 or later, .*\n  run `uv python install 3\.15`.*\n", ended.stderr)


@pytest.mark.long
def test_two_first_starts_at_once_share_one_environment(checkout: Checkout) -> None:
    started = [checkout.start("--list") for _ in range(3)]
    ended = [process.communicate(timeout=scaled(120)) for process in started]
    assert [process.returncode for process in started] == [0, 0, 0]
    assert [out for out, _ in ended] == ["invoke --list\n"] * 3
    assert "".join(error for _, error in ended).count(CREATED) == 1


@pytest.mark.long
def test_an_environment_is_replaced_only_after_its_use_and_stays_a_symlink(checkout: Checkout, tmp_path: Path) -> None:
    (tmp_path / "disk").mkdir()
    checkout.venv.symlink_to(tmp_path / "disk")
    assert checkout.inv("--list").returncode == 0
    first = checkout.start("--stay")
    assert first.stdout
    assert first.stdout.readline() == "invoke --stay\n"
    assert first.stdout.readline() == "stays\n"
    checkout.lock("build", "invoke", version="1.1")
    second = checkout.start("--list")
    assert second.stderr
    assert second.stderr.readline() == "inv: waiting: .venv is out of date, and another ./inv is using it\n"
    assert (checkout.venv / "bin" / "python").exists()
    first.communicate(timeout=scaled(30))
    out, error = second.communicate(timeout=scaled(120))
    assert (second.returncode, out, error) == (0, "invoke --list\n", CREATED)
    assert checkout.venv.is_symlink()
    assert (tmp_path / "disk" / "made-by").is_file()


@pytest.mark.long
@pytest.mark.usefixtures("installed")
def test_a_group_is_added_on_first_use_and_can_be_imported_at_once(checkout: Checkout) -> None:
    lock = checkout.root / "locks" / "build.txt"
    current = lock.read_bytes()
    checkout.lock("build", "invoke", version="1.1")
    ended = checkout.python(ENSURE)
    assert "BuildError: .venv is older than locks/\n  ./inv some.task updates it\n" in ended.stderr
    assert "tiny" not in ended.stdout
    lock.write_bytes(current)

    first = checkout.python(ENSURE)
    assert (first.stdout, first.stderr) == ("not yet there\ntiny 1.0\n", ADDED)
    shutil.rmtree(checkout.index)
    second = checkout.python(ENSURE)
    assert (second.stdout, second.stderr) == ("tiny 1.0\n", "")


def test_another_environment_has_the_group_or_hears_what_is_missing(checkout: Checkout) -> None:
    environment = Environment(root=checkout.root)
    text = PROJECT.replace('"tiny==1.0"', '"pytest==0.1", "Hypothesis"')
    (checkout.root / "pyproject.toml").write_text(text)
    ensure(environment, "extra", task="some.task")
    text = PROJECT.replace('"tiny==1.0"', '"pytest==0.1", "no-such.package>2", "none_such"')
    (checkout.root / "pyproject.toml").write_text(text)
    with pytest.raises(BuildError) as raised:
        ensure(environment, "extra", task="some.task")
    assert raised.value.message == f"not installed in {sys.prefix}: no-such-package, none-such"
    way = "./inv some.task installs them into .venv; or: pip install --no-deps -r locks/extra.txt"
    assert raised.value.hint == way
    assert not checkout.venv.exists()


@pytest.mark.needs("root")
@pytest.mark.long
def test_a_run_under_sudo_leaves_the_environment_to_the_owner_of_the_checkout(checkout: Checkout) -> None:
    user = 4321
    os.chown(checkout.root, user, user)
    with checkout.start("--stay") as process:
        process.communicate(timeout=scaled(120))
    assert process.returncode == 0
    owners = {path.stat().st_uid for path in (checkout.venv, *checkout.venv.rglob("*")) if path.is_dir()}
    assert owners == {user}


def test_the_test_group_has_all_others(checkout: Checkout) -> None:
    environment = Environment(root=checkout.root)
    assert read_requirements(environment, "build") == ("invoke",)
    assert read_requirements(environment, "test") == ("tiny", "other-name")


def test_launcher_and_builder_agree_on_the_oldest_python() -> None:
    launcher = (ROOT / "inv").read_text()
    package = (ROOT / "packaging/consul_docker_host/__init__.py").read_text()
    project = (ROOT / "pyproject.toml").read_text()
    oldest = re.search(r'requires-python = ">=3\.(\d+)"', project)
    assert oldest
    for text in (launcher, package):
        assert set(re.findall(r"(?:\(3, |3\.)(\d+)", text)) == {oldest[1]}
