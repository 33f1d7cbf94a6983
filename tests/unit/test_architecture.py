"""Rules for the layout and the dependencies that no linter checks; pyproject.toml has the import contracts."""

import ast
import fnmatch
import importlib
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import grimp
import pytest
from packaging.requirements import Requirement

from consul_docker_host.core.environment import Environment, declared
from consul_docker_host.core.workspace import ROOT
from tests.unit.kit import walk

BUILDER = ROOT / "packaging" / "consul_docker_host"
PREFIX = "consul_docker_host"
MODULES = {
    str(path.relative_to(BUILDER).with_suffix("")).replace("/", ".").removesuffix(".__init__"): path
    for path in walk(BUILDER)
    if path.suffix == ".py" and path != BUILDER / "__init__.py"
}
OTHERS = [path for top in ("pyinfra_deploy", "tools") for path in walk(ROOT / top) if path.suffix == ".py"]
SOURCES = [ROOT / "tasks.py", *MODULES.values(), *OTHERS]


def name_of(path: Path) -> str:
    return str(path.relative_to(ROOT))


def nodes_of(path: Path) -> list[ast.AST]:
    return list(ast.walk(ast.parse(path.read_text())))


def imported(nodes: list[ast.AST]) -> Iterator[str]:
    """Yield what a module imports, also within functions."""
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


@pytest.fixture(scope="module")
def graph():
    return grimp.build_graph(PREFIX, cache_dir=None)


def test_import_linter_sees_every_module_and_subpackages_are_flat(graph):
    assert graph.find_descendants(PREFIX) == {f"{PREFIX}.{name}" for name in MODULES}, "an __init__.py is missing"
    assert [name for name in MODULES if name.count(".") > 1] == []


def test_no_import_cycle_passes_through_an_init_file(graph):
    """The contract against cycles compares only siblings."""
    for package in graph.find_children(PREFIX):
        assert not graph.find_upstream_modules(package) & graph.find_downstream_modules(package), package


def test_upper_layers_take_the_settings_only_to_make_plans(graph):
    takers = graph.find_modules_that_directly_import(f"{PREFIX}.settings.model")
    planners = graph.find_modules_that_directly_import(f"{PREFIX}.package.plans")
    # The tables [image] and [test] are no part of a package, so no plan has them.
    readers = {"settings", "package", "image"}
    assert not [name for name in takers - planners if name.split(".")[1] not in readers]


@pytest.mark.parametrize("path", SOURCES, ids=name_of)
def test_one_module_alone_starts_programs(path: Path) -> None:
    doors = {"subprocess", "pty", "os.system", "os.popen", "os.spawnl", "os.posix_spawn", "asyncio.subprocess"}
    nodes = nodes_of(path)
    used = set(imported(nodes))
    for node in nodes:
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in {"os", "asyncio"}:
            used.add(f"{node.value.id}.{node.attr}")
        if isinstance(node, ast.keyword) and node.arg == "shell":
            used.add("shell=")
    found = {name for name in used if name in doors or name.startswith(("os.exec", "os.spawn", "asyncio.create_sub"))}
    # speed.py measures how long the bare start of a process takes.
    allowed = {BUILDER / "core" / "run.py": {"subprocess"}, BUILDER / "testbed" / "speed.py": {"os.posix_spawn"}}
    # These run on hosts of every release, whose own module for it has different names.
    scripts = ("applications.py", "healthy.py", "pull.py")
    allowed |= {ROOT / "pyinfra_deploy/remote/scripts" / name: {"subprocess"} for name in scripts}
    assert found == allowed.get(path, set())
    assert "shell=" not in used


def test_a_script_has_defined_all_its_functions_before_it_starts():
    for path in SOURCES:
        after = path.read_text().partition('\nif __name__ == "__main__":')[2]
        assert not re.search(r"^(def|class) ", after, re.MULTILINE), path


# What a text has that a shell is to run: operators, redirections, expansions, pipes.
SHELL = re.compile(
    r"\|\| |&& |\$\(|\$[@#*1-9]|[0-9]?>/dev/|; (then|do|done|fi) *$|\| (awk|grep|head|jq|sed|tail|tr)\b", re.MULTILINE
)
# Texts for hosts that no file can hold, each with its reason.
SHELL_IN_PYTHON = {
    "packaging/consul_docker_host/compose/variables.py": "the variables of Compose look like those of a shell",
    "packaging/consul_docker_host/core/incomplete.py": "its errors name the commands that a user runs",
    "pyinfra_deploy/executing/admission.py": "a remedy that it only prints",
    "tools/release/status.py": "remedies that it only prints",
    "packaging/consul_docker_host/snippets/cloudinit.py": "runcmd's lines are part of a snippet, which is YAML",
    "packaging/consul_docker_host/testbed/images.py": "mmdebstrap's hooks are arguments, and the key of its image",
    "packaging/consul_docker_host/testbed/rpm.py": "mmdebstrap's hooks are arguments, and the key of its image",
    "pyinfra_deploy/steps/old_package.py": "a remedy that it only prints",
}


@pytest.mark.parametrize("path", SOURCES, ids=name_of)
def test_no_shell_lives_in_the_strings_of_python(path: Path) -> None:
    nodes = nodes_of(path)
    described = (ast.Module, ast.ClassDef, ast.FunctionDef)
    documented = [node.body[0] for node in nodes if isinstance(node, described) and node.body]
    docstrings = {id(first.value) for first in documented if isinstance(first, ast.Expr)}
    texts = [node for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    found = [node.lineno for node in texts if id(node) not in docstrings and SHELL.search(str(node.value))]
    assert bool(found) is (name_of(path) in SHELL_IN_PYTHON), (
        f"lines {found}: a script is a file, which shellcheck sees"
    )


def test_the_name_packaging_stays_pypi_s() -> None:
    assert not (ROOT / "packaging" / "__init__.py").exists()
    version = importlib.import_module("packaging.version")
    assert "site-packages" in str(version.__file__)
    assert str(version.Version("1.0")) == "1.0"


PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
LOCKS = {path.stem: path for path in walk(ROOT / "locks") if path.suffix == ".txt"}
# One requirement, as pip reads it: a version, perhaps a marker, and the hashes of every file that may be installed.
LOCKED = re.compile(r"([a-z0-9-]+)==(\S+)( ; [^\\\n]+)? \\\n((?:    --hash=sha256:[0-9a-f]{64}(?: \\)?\n)+)")


def normal(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def locked(group: str) -> dict[str, tuple[str, frozenset[str]]]:
    """Return every package of a lock with its version and hashes."""
    found = LOCKED.finditer(LOCKS[group].read_text())
    return {match[1]: (match[2], frozenset(re.findall("[0-9a-f]{64}", match[4]))) for match in found}


DECLARED = declared(Environment(root=ROOT))


def test_every_group_has_its_lock() -> None:
    assert set(LOCKS) == set(DECLARED)


@pytest.mark.parametrize("group", LOCKS)
def test_a_lock_is_nothing_but_packages_with_hashes(group: str) -> None:
    text = LOCKS[group].read_text()
    assert "".join(match[0] for match in LOCKED.finditer(text)) == text, "./inv lock writes it"
    assert len(locked(group)) == len(LOCKED.findall(text)), "a package is in it once"


@pytest.mark.parametrize("group", LOCKS)
def test_every_requirement_of_the_project_is_in_its_lock(group: str) -> None:
    versions = {name: version for name, (version, _) in locked(group).items()}
    for wanted in map(Requirement, DECLARED[group]):
        assert versions.get(normal(wanted.name), "0") in wanted.specifier, f"{wanted}: ./inv lock writes it"


def test_all_locks_are_of_one_resolution() -> None:
    # They are installed into one environment, in any order.
    everywhere: dict[str, set[tuple[str, frozenset[str]]]] = {}
    for group in LOCKS:
        for name, content in locked(group).items():
            everywhere.setdefault(name, set()).add(content)
    assert not {name: contents for name, contents in everywhere.items() if len(contents) > 1}
    assert len(everywhere) > 30


def test_actions_of_workflows_are_pinned_by_commit() -> None:
    loose = [
        f"{name_of(path)}: {line.strip()}"
        for path in walk(ROOT / ".github")
        for line in path.read_text().splitlines()
        if re.match(r"\s*-?\s*uses:", line) and not re.search(r"uses:\s*(\./|[^@\s]+@[0-9a-f]{40}(\s|$))", line)
    ]
    assert not loose


def test_no_fixture_of_one_file_keeps_running_beyond_it() -> None:
    """It would hold its port or its hosts during the next files of the same worker."""
    lasting = [
        f"{name_of(path)}: {match[1]}"
        for path in (ROOT / "tests").rglob("test_*.py")
        for match in re.finditer(
            r'(?ms)^@pytest.fixture\(scope="session".*?^def (\w+)(.*?)(?=^[@a-z]|\Z)', path.read_text()
        )
        if "yield" in match[2]
    ]
    assert lasting == []


def test_pytest_finds_the_tests_of_every_directory(pytestconfig: pytest.Config) -> None:
    """It leaves out folders by their names, without a word."""
    folders = {path.parent for path in (ROOT / "tests").rglob("test_*.py")}
    assert len(folders) > 20
    patterns = pytestconfig.getini("norecursedirs")
    parts = {part for folder in folders for part in folder.relative_to(ROOT).parts}
    assert [part for part in sorted(parts) if any(fnmatch.fnmatch(part, pattern) for pattern in patterns)] == []
