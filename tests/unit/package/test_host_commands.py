"""The commands of the host's program, as the templates read them; and the manual pages that are made of tables."""

import gzip
import re
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.package.plan import Plan
from consul_docker_host.settings.host_keys import read_host_keys
from host_program.cli.commands import COMMANDS
from tests.support.needs import need
from tests.unit.kit import copy_checkout, plan_of

KEY = re.compile(r"SERVICE_[A-Z_]*[A-Z]\b")


@pytest.fixture(scope="module")
def plan(tmp_path_factory: pytest.TempPathFactory) -> Plan:
    return plan_of(copy_checkout(tmp_path_factory.mktemp("pages") / "checkout"))


def shown(plan: Plan, page: str) -> str:
    """Return a manual page as man shows it, in lines that are long enough for each paragraph."""
    path = plan.tree / f"usr/share/man/man{page[-1]}/{page}.gz"
    need("man-db")
    done = run(["man", "--warnings", "--encoding=UTF-8", "--local-file", str(path)], env={"MANWIDTH": "1000"})
    assert done.stderr == "", "groff has nothing to complain about"
    return done.stdout


def test_the_manual_explains_every_key_of_the_settings_file(plan: Plan) -> None:
    page = shown(plan, "consul-docker-host.5")
    for key in read_host_keys():
        assert re.search(rf"^ +{key.name}\b", page, re.MULTILINE), key.name
    assert "Value: one of client, server. Built in: client." in page


def test_the_manual_explains_every_label_of_the_documentation_and_the_code(plan: Plan) -> None:
    page = shown(plan, "consul-docker-host-labels.7")
    documented = set(KEY.findall((ROOT / "docs/operate/containers.md").read_text().partition("## What")[0]))
    checks = ROOT / "host_program/containers/registrar/checks.py"
    read = {f"SERVICE_{key.upper()}" for key in re.findall(r'"(check_[a-z_]+)"', checks.read_text())}
    refused = {"SERVICE_CHECK_CMD", "SERVICE_CHECK_SCRIPT"}
    assert len(read - refused) > 5
    assert documented | (read - refused) <= set(KEY.findall(page))


def test_the_pages_have_the_day_of_the_version(plan: Plan) -> None:
    pages = [plan.tree / entry.path for entry in plan.entries if "/man/" in entry.path]
    assert len(pages) == 3
    days = {gzip.decompress(page.read_bytes()).decode().split(" ")[3] for page in pages}
    assert days == {plan.releases[0].day.isoformat()}


def test_a_host_without_registrator_has_no_page_of_its_labels(tmp_path: Path) -> None:
    work: Workspace = copy_checkout(tmp_path / "checkout")
    paths = {entry.path for entry in plan_of(work, "[registrator]\nenabled = false\n").entries}
    assert "usr/share/man/man5/consul-docker-host.5.gz" in paths
    assert not [path for path in paths if "/man7/" in path]


def test_the_manual_has_every_command_and_option(plan):
    page = shown(plan, "consul-docker-host.8")
    for name, command in COMMANDS.items():
        assert re.search(rf"^ +{name}\b", page, re.MULTILINE), name
        assert [word.name for word in command.words if word.meaning not in page] == []
    assert "settings, disk, link, address" in page
