"""The host's program as a whole: what it may use, what it imports, and what it leaves behind."""

import ast
import re
import subprocess
import sys
from pathlib import Path

import pytest

from host_program.cli.commands import COMMANDS, INTERNAL
from host_program.health.checks import CHECKS
from tests.host.conftest import REPOSITORY

PROGRAM = REPOSITORY / "host_program"
MODULES = sorted(PROGRAM.rglob("*.py"))
# The deploy and the images bring these to a host.
SCRIPTS = sorted([*REPOSITORY.glob("pyinfra_deploy/remote/scripts/*.py"), *REPOSITORY.glob("packaging/images/**/*.py")])
# The oldest Python among the systems that the package supports.
OLDEST = (3, 9)
# Modules of the program itself that a check of a healthy host does not need.
OTHERS = {f"host_program.{name}" for name in ("firewall.trace.drops", "firewall.trace.nft_rules", "consul.restart")}
IMPORTED = "import sys; sys.path.insert(0, sys.argv[1]); import {name}; print(*sys.modules)"


def imports(tree: ast.AST) -> set[str]:
    """Return the top-level packages that a module imports anywhere."""
    found = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            found |= {name.name.partition(".")[0] for name in node.names}
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, "imports name the whole way"
            found.add(str(node.module).partition(".")[0])
    return found


@pytest.mark.parametrize("module", MODULES, ids=lambda path: str(path.relative_to(PROGRAM)))
def test_a_module_needs_no_more_than_the_oldest_python(module: Path) -> None:
    tree = ast.parse(module.read_text(), feature_version=OLDEST)
    foreign = imports(tree) - {"host_program"} - sys.stdlib_module_names
    assert foreign == set()
    # Annotations are not evaluated, so that they may be written as today.
    futures = [node.module for node in tree.body if isinstance(node, ast.ImportFrom)]
    assert futures[:1] in (["__future__"], [])


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: str(path.relative_to(REPOSITORY)))
def test_a_script_has_the_oldest_syntax_and_needs_no_module_that_the_newest_python_lacks(script: Path) -> None:
    tree = ast.parse(script.read_text(), feature_version=OLDEST)
    own = {"host_program", *(path.stem for path in script.parent.glob("*.py"))}
    assert imports(tree) - own - sys.stdlib_module_names == set()


def test_every_command_that_a_script_calls_is_accepted() -> None:
    known = COMMANDS | INTERNAL
    call = re.compile(rf"(?:\bprogram|\battempt|consul-docker-host\"?) ({'|'.join(known)})((?: -*[a-z]+(?:-[a-z]+)*)*)")
    folders = (REPOSITORY / "files/usr/lib", REPOSITORY / "packaging/scripts")
    scripts = [path for folder in folders for path in folder.rglob("*") if path.is_file() and path.suffix != ".py"]
    calls = {match.groups() for path in scripts for match in call.finditer(path.read_text())}
    assert ("guard", "") in calls
    for name, words in calls:
        options = [word for word in words.split() if word.startswith("--")]
        if not known[name].takes_several:
            assert set(options) <= {"--help", *known[name].hidden, *(word.name for word in known[name].words)}, (
                f"{name}{words}"
            )


@pytest.mark.parametrize("name", ["host_program.cli.check", "host_program.cli.status", "host_program.cli"])
def test_a_command_imports_only_its_own_modules(name: str) -> None:
    """Each run of a command pays for what it imports."""
    argv = [sys.executable, "-ISB", "-c", IMPORTED.format(name=name), str(REPOSITORY)]
    done = subprocess.run(argv, capture_output=True, text=True, check=True)
    loaded = set(done.stdout.split())
    assert loaded & OTHERS == set()


def test_every_module_of_a_check_is_an_item() -> None:
    modules = {path.stem for path in (PROGRAM / "health/checks").glob("*.py")}
    assert {name.lstrip("_") for name in modules - {"__init__", "reasons"}} == set(CHECKS)
