"""The release task: the table comes first, and nothing is pushed unless every condition is met."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from tools.commands import release
from tools.release import version
from tools.release.status import Candidate, Row

READY = (Row(name="version", text="fine"),)
MISSING = (*READY, Row(name="tests", text="not run", remedy="./inv test"))


@pytest.fixture
def pushed(monkeypatch: pytest.MonkeyPatch) -> list[Candidate]:
    """Return what was pushed."""
    versions: list[Candidate] = []

    def publish(_: object, candidate: Candidate, __: object) -> str:
        versions.append(candidate)
        return f"v{candidate.version}"

    monkeypatch.setattr(release, "publish", publish)
    return versions


def test_a_version_that_is_ready_is_pushed(
    pushed: list[Candidate], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(release, "examine", lambda *_: READY)
    release.release(version="99.0.0", dry=True)
    assert (capsys.readouterr().out, pushed) == ("version  ok  fine\n", [])
    release.release(version="99.0.0")
    assert [(each.version, each.is_new) for each in pushed] == [("99.0.0", True)]
    assert capsys.readouterr().out.endswith("pushed v99.0.0: the release workflow publishes it\n")


@pytest.mark.parametrize("dry", [True, False])
def test_a_version_that_is_not_ready_is_not_pushed(
    pushed: list[Candidate], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], *, dry: bool
) -> None:
    monkeypatch.setattr(release, "examine", lambda *_: MISSING)
    with pytest.raises(BuildError, match=r"99\.0\.0 is not ready: tests"):
        release.release(version="99.0.0", dry=dry)
    assert "-> ./inv test" in capsys.readouterr().out
    assert pushed == []


def test_the_notes_are_those_of_the_tag_or_none(capsys: pytest.CaptureFixture[str]) -> None:
    current = version.current_version(Workspace())
    release.print_notes(version=f"v{current}")
    assert capsys.readouterr().out.count("- ") >= 1
    with pytest.raises(BuildError, match=f"v99.0.0: this checkout builds {current}"):
        release.print_notes(version="v99.0.0")
