"""A release writes its version, dates its notes, and reaches the remote as a whole or not at all."""

import re
from datetime import date
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.changelog import read_changelog
from tests.support.checkout import commit, make_checkout
from tools.release.status import Candidate
from tools.release.tag import publish
from tools.release.version import current_version

DAY = date(2026, 2, 1)


@pytest.fixture
def checkout(tmp_path: Path) -> Workspace:
    work = make_checkout(tmp_path)
    changelog = work.root / "CHANGELOG.md"
    changelog.write_text(changelog.read_text().replace("## Unreleased\n", "## Unreleased\n\n- New.\n"))
    commit(work, "notes")
    return work


def on_origin(work: Workspace) -> dict[str, str]:
    """Return the commits of the remote's references."""
    lines = run(["git", "ls-remote", "origin"], cwd=work.root).stdout.splitlines()
    return {name: digest for digest, name in (line.split() for line in lines)}


def test_a_new_version_is_committed_tagged_and_pushed(checkout: Workspace) -> None:
    assert publish(checkout, Candidate(version="0.2.0", current="0.1.0"), DAY) == "v0.2.0"
    assert current_version(checkout) == "0.2.0"
    assert "# of the packages" in (checkout.packaging / "settings.toml").read_text()
    newest = read_changelog(checkout.root / "CHANGELOG.md")[0]
    assert (newest.version, newest.day, newest.notes) == ("0.2.0", DAY, ("New.",))
    assert run(["git", "status", "--porcelain"], cwd=checkout.root).stdout == ""
    assert run(["git", "log", "-1", "--format=%s"], cwd=checkout.root).stdout == "release: Publish 0.2.0\n"
    head = run(["git", "rev-parse", "HEAD"], cwd=checkout.root).stdout.strip()
    references = on_origin(checkout)
    assert references["refs/heads/main"] == references["refs/tags/v0.2.0^{}"] == head


@pytest.mark.parametrize(
    ("page", "text"),
    [
        ("README.md", "Copy `dist/consul-docker-host_{}_all.deb`. Release 0.1.0 had acme_0.1.0_all.deb.\n"),
        ("docs/install/rpm.md", "dnf install ./consul-docker-host-{}-1.noarch.rpm\n"),
        ("docs/reference/settings.md", '| `version` | `"{}"` | of the deb |\n'),
    ],
)
def test_the_manual_names_the_packages_that_the_release_builds(checkout, page, text):
    path = checkout.root / page
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text.format("0.1.0"))
    commit(checkout, "page")
    publish(checkout, Candidate(version="0.2.0", current="0.1.0"), DAY)
    assert run(["git", "show", f"v0.2.0:{page}"], cwd=checkout.root).stdout == text.format("0.2.0")


def test_a_version_that_is_prepared_needs_only_its_tag(checkout: Workspace) -> None:
    head = run(["git", "rev-parse", "HEAD"], cwd=checkout.root).stdout.strip()
    publish(checkout, Candidate(version="0.1.0", current="0.1.0"), DAY)
    assert on_origin(checkout)["refs/tags/v0.1.0^{}"] == head


def test_a_push_that_is_refused_changes_nothing_there_and_can_be_taken_back(checkout: Workspace) -> None:
    """Somebody else was faster: neither the branch nor the tag gets through."""
    other = checkout.root.parent / "other"
    origin = str(checkout.root.parent / "origin")
    run(["git", "clone", "--quiet", "--branch=main", origin, str(other)])
    identity = ["-c", "user.name=x", "-c", "user.email=x@site.example"]
    run(["git", *identity, "commit", "--quiet", "--allow-empty", "--message=faster"], cwd=other)
    run(["git", "push", "--quiet"], cwd=other)
    before, head = on_origin(checkout), run(["git", "rev-parse", "HEAD"], cwd=checkout.root).stdout
    with pytest.raises(BuildError, match=r"git push --atomic origin main v0\.2\.0: exited with 1") as refused:
        publish(checkout, Candidate(version="0.2.0", current="0.1.0"), DAY)
    assert on_origin(checkout) == before
    undo = re.search(r"; (git tag .*) takes it back", refused.value.hint)
    assert undo
    run(["sh", "-c", undo[1]], cwd=checkout.root)
    assert run(["git", "rev-parse", "HEAD"], cwd=checkout.root).stdout == head
    assert run(["git", "tag"], cwd=checkout.root).stdout == ""
