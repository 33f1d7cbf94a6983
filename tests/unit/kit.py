"""Tools of the unit and package tests: copies of the checkout, fake programs, readers of what is shipped."""

import functools
import json
import os
import shutil
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from pydantic import BaseModel

from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT, Workspace, file_digest
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.model import Table
from tools.docs.site import build_site
from tools.release.version import write_version

DEFAULTS = ROOT / "packaging" / "settings.toml"
GOLDEN = ROOT / "tests" / "golden"
RICH = GOLDEN / "rich.toml"
# All that a build reads, and the tasks that start one.
CHECKOUT_FOLDERS = ("files", "host_program", "packaging", "pyinfra_deploy", "tools", "locks")
CHECKOUT_FILES = ("CHANGELOG.md", "pyproject.toml", "tasks.py", "LICENSE")
TASK_TIMEOUT = 120.0
# For a pytest within a test, which names the plugins that it needs: to find them all takes longer than such a run.
OWN_PLUGINS = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
# The version of each copy of the checkout.
VERSION = "0.2.0"
# Armoured as a public key is; no key.
ARCHIVE_KEY = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmQINBGX=\n-----END PGP PUBLIC KEY BLOCK-----\n"


def model_keys(model: type[BaseModel], prefix: str = "") -> list[str]:
    """Return every key of the model's tables, dotted; lists of tables are documented apart."""
    keys = []
    for name, field in model.model_fields.items():
        annotation = field.annotation
        if isinstance(annotation, type) and issubclass(annotation, Table):
            keys += model_keys(annotation, f"{prefix}{name}.")
        elif prefix or name not in {"services", "applications"}:
            keys.append(f"{prefix}{name}")
    return keys


@functools.cache
def checkout_names() -> list[str]:
    """Return the paths of all that a build reads."""
    paths = [path.relative_to(ROOT) for folder in CHECKOUT_FOLDERS for path in walk(ROOT / folder)]
    return [*map(str, paths), *CHECKOUT_FILES]


def copy_checkout(target: Path, *, reverse: bool = False) -> Workspace:
    """Copy what a build reads and return the copy as a workspace; ``reverse`` makes the files in reversed order."""
    names = sorted(checkout_names(), reverse=reverse)
    for folder in dict.fromkeys(name.rpartition("/")[0] for name in names):
        (target / folder).mkdir(parents=True, exist_ok=True)
    for name in names:
        shutil.copy(f"{ROOT}/{name}", f"{target}/{name}")
    # Tests name artefacts by their version, and a release changes that of the project.
    write_version(Workspace(root=target), VERSION)
    return Workspace(root=target)


def built_site(root: Path) -> Path:
    """Build the documentation's site of this checkout in a copy at ``root`` and return the site's folder."""
    shutil.copytree(ROOT / "docs", root / "docs")
    (root / "packaging").mkdir()
    shutil.copy(ROOT / "packaging/settings.toml", root / "packaging")
    return build_site(Workspace(root=root)).parent


def walk(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder, sorted, without Python's caches."""
    yield from (path for path in sorted(folder.rglob("*")) if path.is_file() and "__pycache__" not in path.parts)


def snapshot(folder: Path) -> dict[str, tuple[str, int, int]]:
    """Return content (as SHA-256), mode and time stamp of every file below a folder, hidden ones too."""
    return {
        str(path.relative_to(folder)): (file_digest(path), path.stat().st_mode & 0o7777, path.stat().st_mtime_ns)
        for path in walk(folder)
    }


def replace_in(path: Path, old: str, new: str) -> None:
    """Replace a text that a file holds exactly once."""
    text = path.read_text()
    assert text.count(old) == 1, f"{path} holds {old!r} {text.count(old)} times"
    path.write_text(text.replace(old, new))


def plan_of(work: Workspace, settings: str = "") -> Plan:
    """Render a workspace with the text of a settings file."""
    if not settings:
        return make_plan(project_settings(work), work)
    path = work.root / "my.toml"
    path.write_text(settings)
    return make_plan(project_settings(work, path), work)


def fake_program(folder: Path, name: str, body: str) -> Path:
    """Write a shell script that stands for a program; put its folder first on the PATH."""
    folder.mkdir(parents=True, exist_ok=True)
    program = folder / name
    program.write_text(f"#!/bin/sh\n{body}\n")
    program.chmod(0o755)
    return program


def path_with(folder: Path) -> str:
    """Return a PATH that begins with a folder."""
    return f"{folder}{os.pathsep}{os.environ['PATH']}"


def inv(work: Workspace, *arguments: str, env: Mapping[str, str] | None = None, before: str = "") -> Result:
    """Run a task in a workspace as ./inv does and return how it ended; ``before`` is shell text that runs first."""
    argv = [sys.executable, str(work.root / "tasks.py"), *arguments]
    if before:
        argv = ["sh", "-c", f'{before}\nexec "$@"', "sh", *argv]
    return run(argv, cwd=work.root, env=env, timeout=TASK_TIMEOUT, check=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class Directive:
    """One ``Name=value`` of a unit, with its section."""

    section: str
    name: str
    value: str


def read_unit(text: str) -> list[Directive]:
    """Read a unit as systemd.syntax(7) has it: comments, sections, directives, continued lines."""
    found: list[Directive] = []
    section, pending = "", ""
    for line in text.split("\n"):
        if not pending and (not line.strip() or line.lstrip().startswith(("#", ";"))):
            continue
        if pending and line.lstrip().startswith(("#", ";")):
            continue
        logical = pending + line
        if logical.endswith("\\"):
            pending = logical[:-1] + " "
            continue
        pending = ""
        if logical.startswith("[") and logical.rstrip().endswith("]"):
            section = logical.strip()[1:-1]
            continue
        name, equal, value = logical.partition("=")
        assert equal, f"neither a section nor Name=value: {logical!r}"
        assert section, f"before the first section: {logical!r}"
        found.append(Directive(section=section, name=name.strip(), value=value.strip()))
    return found


def report_line(name, outcome, when):
    """Return a line of pytest-reportlog for one phase of a test."""
    error = {"reprcrash": {"message": "assert 1 == 2"}} if outcome == "failed" else None
    report = {"nodeid": name, "when": when, "outcome": outcome, "duration": 1.5, "longrepr": error}
    return json.dumps({"$report_type": "TestReport", **report})
