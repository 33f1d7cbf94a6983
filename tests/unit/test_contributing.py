"""What contributors read and what GitHub asks them: the files that are named exist, and so do the commands."""

import re
import tomllib
from itertools import chain
from typing import Any

import pytest
import yaml

import tasks
from consul_docker_host.core.workspace import ROOT
from host_program.cli.commands import COMMANDS
from tests.unit.kit import walk
from tools.release.status import KEY_FILE

DOCUMENTS = ("CONTRIBUTING.md", "docs/dev/adding.md", "docs/dev/releasing.md")
FORMS = sorted((ROOT / ".github/ISSUE_TEMPLATE").glob("[0-9]*.yml"))
HOST = "files/usr/lib/consul-docker-host"
# A name is meant from the checkout, or from a directory that the same paragraph names.
PLACES = (
    "",
    "packaging/",
    "tests/",
    f"{HOST}/",
    "host_program/",
    "packaging/consul_docker_host/",
    "pyinfra_deploy/",
    "packaging/consul_docker_host/settings/",
    ".github/workflows/",
)
# What a contributor creates, or a build; and keys of TOML files.
MADE = re.compile(r"(package|project)\.|(dist|build|docs)/|.*(NAME|SUITE|FILE|GROUP)|locks/(test|build)\.txt")


def text_of(name: str) -> str:
    return (ROOT / name).read_text()


def yaml_of(name: str) -> dict[str, Any]:
    loaded: dict[str, Any] = yaml.safe_load(text_of(name))
    return loaded


@pytest.mark.parametrize("name", DOCUMENTS)
def test_every_file_that_is_named_exists(name: str) -> None:
    text = text_of(name)
    named = set(re.findall(r"`([\w.-]*(?:/[\w.-]+)*(?:/|\.[a-z0-9]+))`", text))
    missing = {path for path in named if not any((ROOT / place / path).exists() for place in PLACES)}
    assert {path for path in missing if not MADE.match(path)} <= {KEY_FILE, ".venv", "cdh.toml", "install.sh"}
    assert named


def test_the_table_of_the_builder_has_its_layers_from_the_lowest_up() -> None:
    contracts = tomllib.loads(text_of("pyproject.toml"))["tool"]["importlinter"]["contracts"]
    (layers,) = [each["layers"] for each in contracts if each.get("containers") == ["consul_docker_host"]]
    listed = re.findall(r"\| `(\w+)/` \|$", text_of("CONTRIBUTING.md"), re.MULTILINE)
    assert listed == layers[::-1]


def test_the_page_of_the_host_program_names_its_files_and_layers() -> None:
    program = ROOT / "host_program"
    page = text_of("docs/dev/host-program.md")
    named = set(re.findall(r"`(\w[\w./-]*(?:/|\.py|\.sh))`", page))
    directories = (ROOT, ROOT / HOST, program, ROOT / "tests/host")
    assert {path for path in named if not any((each / path).exists() for each in directories)} == set()
    subpackages = {path.parent.name for path in program.glob("*/__init__.py")}
    assert subpackages <= {path.partition("/")[0] for path in named}
    assert subpackages <= set(re.findall(r">(\w+)</text>", text_of("docs/pictures/program.svg")))


def test_every_task_that_contributors_read_of_exists() -> None:
    known = set(chain.from_iterable((context.name, *context.aliases) for context in tasks.ns.to_contexts()))
    named = {task for name in DOCUMENTS for task in re.findall(r"\./inv ([a-z][a-z.-]*[a-z])", text_of(name))}
    assert len(named) > 5
    assert {task for task in named if task not in known and f"{task}.all" not in known} == set()


def test_a_report_of_a_host_begins_with_its_check() -> None:
    fields = {field["id"]: field for field in yaml_of(str(FORMS[0].relative_to(ROOT)))["body"] if "id" in field}
    assert fields["check"]["attributes"]["label"] == "consul-docker-host check --json"
    assert fields["check"]["validations"]["required"] is True
    assert "--json" in {word.name for word in COMMANDS["check"].words}
    assert fields["plan"]["attributes"]["label"].split()[1] in COMMANDS


def test_the_hook_before_a_push_is_the_linter_of_the_project() -> None:
    ((hook,),) = [repository["hooks"] for repository in yaml_of(".pre-commit-config.yaml")["repos"]]
    assert hook["entry"] == "./inv lint"
    assert hook["pass_filenames"] is False


def test_dependabot_looks_where_versions_are_pinned() -> None:
    places = {
        entry["package-ecosystem"]: ROOT / entry["directory"][1:]
        for entry in yaml_of(".github/dependabot.yml")["updates"]
    }
    assert (places["pip"] / "pyproject.toml").is_file()
    assert (places["gomod"] / "go.mod").is_file()
    assert list(walk(places["github-actions"] / ".github/workflows"))
