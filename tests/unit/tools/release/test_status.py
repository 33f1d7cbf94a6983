"""The conditions of a release, each met and each not met, in a checkout with a remote of its own."""

from collections.abc import Callable
from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import make_key
from tests.support.checkout import commit, make_checkout
from tools.release import status
from tools.release.addresses import check_addresses
from tools.release.status import Candidate, Row, as_table, examine

NEW = Candidate(version="0.2.0", current="0.1.0")
AS_IT_IS = Candidate(version="0.1.0", current="0.1.0")


@pytest.fixture
def checkout(tmp_path: Path) -> Workspace:
    return make_checkout(tmp_path)


def fault(check: Callable[[], str]) -> str:
    with pytest.raises(BuildError) as refused:
        check()
    assert refused.value.hint
    return refused.value.message


def test_a_version_follows_the_last_tag(checkout: Workspace) -> None:
    assert status.check_version(checkout, AS_IT_IS) == "0.1.0, the first release"
    for tag in ("v0.9.0", "v0.10.0", "vendor"):
        run(["git", "tag", tag], cwd=checkout.root)
    assert fault(lambda: status.check_version(checkout, NEW)) == "0.2.0 does not follow 0.10.0, the last release"
    higher = Candidate(version="0.11.0", current="0.1.0")
    assert status.check_version(checkout, higher) == "0.11.0, after 0.10.0"
    site = Candidate(version="0.11.0+site", current="0.1.0")
    assert "is not a version" in fault(lambda: status.check_version(checkout, site))


@pytest.mark.parametrize("note", ["- New.", "A paragraph of\ntwo lines."])
def test_every_version_has_its_notes(checkout: Workspace, note: str) -> None:
    changelog = checkout.root / "CHANGELOG.md"
    assert status.check_changelog(checkout, AS_IT_IS) == "notes of 2026-01-31: 1"
    assert "no note below" in fault(lambda: status.check_changelog(checkout, NEW))
    changelog.write_text(changelog.read_text().replace("## Unreleased\n", f"## Unreleased\n\n{note}\n"))
    assert status.check_changelog(checkout, NEW) == "notes to be dated today: 1"
    assert "not in 0.1.0" in fault(lambda: status.check_changelog(checkout, AS_IT_IS))
    other = Candidate(version="0.3.0", current="0.3.0")
    assert "the newest version is 0.1.0" in fault(lambda: status.check_changelog(checkout, other))


def test_the_checkout_is_what_others_have(checkout: Workspace) -> None:
    assert status.check_checkout(checkout).endswith(" on main, as on origin")
    (checkout.root / "new").touch()
    assert fault(lambda: status.check_checkout(checkout)) == "not committed: new"
    commit(checkout, "new")
    assert "is not what origin has" in fault(lambda: status.check_checkout(checkout))
    run(["git", "switch", "--quiet", "--create", "topic"], cwd=checkout.root)
    assert fault(lambda: status.check_checkout(checkout)) == "on topic, not on main"
    run(["git", "switch", "--quiet", "main"], cwd=checkout.root)
    run(["git", "remote", "set-url", "origin", str(checkout.root / "nowhere")], cwd=checkout.root)
    assert fault(lambda: status.check_checkout(checkout)).startswith("origin does not answer: ")
    run(["git", "remote", "remove", "origin"], cwd=checkout.root)
    assert fault(lambda: status.check_checkout(checkout)) == "this clone has no origin"


def test_a_build_that_depends_on_its_directory_is_named(checkout: Workspace) -> None:
    """The tasks of this checkout write what they are given, so that nothing takes long."""
    tasks = checkout.root / "tasks.py"
    lines = "import pathlib\nfolder = pathlib.Path(__file__).parent / 'dist'\nfolder.mkdir()\n"
    tasks.write_text(f"{lines}(folder / 'a.deb').write_text('same')\n")
    assert status.check_builds(checkout).startswith("1 artefacts, built twice with the same bytes")
    tasks.write_text(f"{lines}(folder / 'a.deb').write_text(str(folder))\n(folder / 'b.rpm').touch()\n")
    assert fault(lambda: status.check_builds(checkout)) == "two builds differ in a.deb"


@pytest.mark.needs("gpg", "gpg-agent", "gpgconf")
def test_the_repository_has_a_key_that_hosts_accept(checkout: Workspace, tmp_path: Path) -> None:
    assert "is missing" in fault(lambda: status.check_key(checkout))
    place = checkout.root / status.KEY_FILE
    place.parent.mkdir(exist_ok=True)
    place.write_text("no key\n")
    assert "is not an ASCII-armoured public key" in fault(lambda: status.check_key(checkout))
    (key,) = make_key(checkout, tmp_path / "keys", add=False)
    place.write_text((tmp_path / "keys" / KEY_NAME).read_text())
    assert status.check_key(checkout) == f"{key.fingerprint}, in {status.KEY_FILE}"


@pytest.mark.parametrize(
    ("mail", "address", "wrong"),
    [
        ("a.example", "https://github.com/example/test", "package.maintainer"),
        ("github.com", "https://www.example.com", "package.homepage, repository.url"),
        ("example.org", "http://localhost:8080/a", "package.maintainer, package.homepage, repository.url"),
        ("github.com", "https://github.com/OWNER/cdh", "package.homepage, repository.url"),
        ("github.com", "", "package.homepage, repository.url"),
    ],
)
def test_no_address_is_a_placeholder(checkout: Workspace, mail: str, address: str, wrong: str) -> None:
    text = f'[package]\nmaintainer = "a <a@{mail}>"\nhomepage = "{address}"\n[repository]\nurl = "{address}"\n'
    (checkout.packaging / "settings.toml").write_text(text)
    assert fault(lambda: check_addresses(checkout)) == f"packaging/settings.toml: placeholders in {wrong}"


def test_each_image_has_a_digest(checkout: Workspace) -> None:
    settings = checkout.packaging / "settings.toml"
    pinned = f'image = "a/one:1@sha256:{"0" * 64}"\n'
    project = checkout.packaging / "project/cdh.toml"
    settings.write_text(f'{pinned}image = "b/two:v2"\n')
    project.write_text('image = "c/three:3"\n')
    movable = "b/two:v2 in packaging/settings.toml, c/three:3 in packaging/project/cdh.toml"
    assert fault(lambda: status.check_images(checkout)) == f"no digest for {movable}"
    settings.write_text(pinned)
    project.write_text(pinned)
    assert status.check_images(checkout) == "pinned by their digests: 2"


def test_the_table_has_every_condition_and_each_remedy(checkout: Workspace, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(status, "check_builds", lambda _: "the same")
    rows = examine(checkout, AS_IT_IS)
    assert [(row.name, bool(row.remedy)) for row in rows] == [
        ("version", False),
        ("changelog", False),
        ("checkout", False),
        ("reproducible", False),
        ("key", True),
        ("addresses", True),
        ("images", False),
    ]
    lines = list(as_table((Row(name="a", text="fine"), Row(name="long", text="bad", remedy="do this\nthen that"))))
    assert lines == ["a     ok  fine", "long  no  bad", "          -> do this", "          -> then that"]
