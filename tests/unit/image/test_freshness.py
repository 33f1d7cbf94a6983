"""A cached base and its archive, compared by the real apt. tests/image/test_updates.py has the real mmdebstrap."""

import dataclasses
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.image import bootstrap, updates
from consul_docker_host.image.bootstrap import KEPT, base_key, base_of, forget_old
from consul_docker_host.image.updates import find_updates, recorded_date, state_of
from tests.support.debian_archive import build_deb, control_of, serving
from tests.unit.image.test_bootstrap import placed
from tests.unit.image.test_disk import REQUEST

MAIN, SECURITY = "bookworm", "bookworm-security"
OURS = dataclasses.replace(REQUEST, architecture=own_architecture())

pytestmark = pytest.mark.needs("apt-utils")


@pytest.fixture
def archive(tmp_path):
    with serving(tmp_path / "archive") as archive:
        archive.publish(MAIN, "2024-01-01", build_deb(tmp_path, "tool", "1"))
        archive.publish(SECURITY, "2024-02-02")
        yield archive


@pytest.fixture
def base(archive):
    """Give the files that apt reads of a base with the package `tool`, after one check."""
    tree = bootstrap.cache_folder(bootstrap.CACHE) / f"bookworm-{base_key(OURS)}-1"
    for folder in ("etc/apt/sources.list.d", "etc/apt/preferences.d", "etc/apt/apt.conf.d", "var/lib/dpkg"):
        (tree / folder).mkdir(parents=True)
    (tree / "etc/apt/sources.list").write_text(f"{archive.line(MAIN)}\n{archive.line(SECURITY)}\n")
    (tree / "var/lib/dpkg/status").write_text(control_of("tool", "1", "Status: install ok installed\n"))
    assert (find_updates(OURS, tree), recorded_date(tree)) == ([], "2024-02-02")
    return tree


def words(capsys):
    return " ".join(capsys.readouterr().err.split())


def test_without_updates_the_date_follows_the_security_archive_and_the_base_is_untouched(
    archive, base, tmp_path, capsys
):
    (base / "etc/apt/apt.conf.d/hook").write_text(f'APT::Update::Pre-Invoke {{ "touch {base}/hooked"; }};\n')
    before = sorted(base.rglob("*"))
    # A release of Debian renames the suite before it.
    archive.publish(MAIN, "2024-04-04", tmp_path / "tool_1.deb", alias="oldstable")
    archive.publish(SECURITY, "2024-03-03", build_deb(tmp_path, "other", "2", "Essential: yes\n"))
    assert (find_updates(OURS, base), recorded_date(base)) == ([], "2024-03-03")
    assert (sorted(base.rglob("*")), words(capsys)) == (before, "")


def test_an_update_is_found_for_the_architecture_of_the_image_and_the_date_stays(archive, base, tmp_path):
    other = "arm64" if OURS.architecture == "amd64" else "amd64"
    newer = build_deb(tmp_path, "tool", "2", "Depends: new\n"), build_deb(tmp_path, "new", "1")
    archive.publish(MAIN, "2024-03-03", architecture=other)
    archive.publish(SECURITY, "2024-03-03", *newer, architecture=other)
    request = dataclasses.replace(OURS, architecture=other)
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(find_updates, [request] * 2, [base] * 2)) == [["tool"], ["tool"]]
    assert recorded_date(base) == "2024-02-02"


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("security is down", "503"),
        ("main is down", "503"),
        ("unsigned", "is not signed"),
        ("hangs", "did not answer within 0.3 s"),
        ("incomplete", "lacks what the updates of tool depend on"),
    ],
)
def test_a_check_that_fails_warns_with_the_earlier_date(archive, base, tmp_path, monkeypatch, capsys, fault, reason):
    broken = [build_deb(tmp_path, "tool", "2", "Depends: missing\n")] if fault == "incomplete" else []
    archive.publish(SECURITY, "2024-03-03", *broken)
    archive.failing = {"security is down": f"/{SECURITY}/", "main is down": f"/{MAIN}/"}.get(fault, "")
    if fault == "unsigned":
        sources = base / "etc/apt/sources.list"
        sources.write_text(sources.read_text().replace("[trusted=yes] ", ""))
        shutil.rmtree(state_of(base) / "var")
    if fault == "hangs":
        archive.is_hanging = True
        monkeypatch.setattr(updates, "CHECK_SECONDS", 0.3)
    with base_of(OURS, epoch=1, fresh=False) as used:
        assert (used, recorded_date(base)) == (base, "2024-02-02")
    warning = words(capsys)
    assert warning.startswith("warning: the image gets the cached packages of 2024-02-02, and may lack security fixes")
    assert reason in warning


def test_a_base_that_cannot_be_renewed_names_the_option_that_keeps_it(archive, base, tmp_path, monkeypatch, capsys):
    archive.publish(SECURITY, "2024-03-03", build_deb(tmp_path, "tool", "2"))
    monkeypatch.setattr(bootstrap, "BOOTSTRAP", ("false",))
    with (
        pytest.raises(BuildError, match="add --cached to build with the packages of 2024-02-02"),
        base_of(OURS, epoch=1, fresh=False),
    ):
        pass
    assert "the archive has 1 update (tool) for the cached base" in capsys.readouterr().out
    archive.requests.clear()
    with base_of(OURS, epoch=1, fresh=False, cached=True):
        assert (archive.requests, recorded_date(base)) == ([], "2024-02-02")


def test_a_mirror_without_a_security_archive_gives_its_own_date_and_a_warning(archive, base, capsys):
    request = dataclasses.replace(OURS, mirrors=(archive.url,))
    updates.warn_without_security(request, base)
    assert words(capsys) == ""
    (base / "etc/apt/sources.list").write_text(f"{archive.line(MAIN)}\n")
    assert (find_updates(request, base), recorded_date(base)) == ([], "2024-01-01")
    updates.warn_without_security(request, base)
    assert "add the line 'deb URL bookworm-security main'" in words(capsys)


def test_another_content_of_a_file_of_sources_is_another_base(tmp_path):
    sources = tmp_path / "own.list"
    request = dataclasses.replace(OURS, mirrors=(str(sources), "deb " + "x" * 300))
    sources.write_text("one")
    before = base_key(request)
    sources.write_text("two")
    assert base_key(request) != before


def test_the_lists_go_with_their_base(tmp_path):
    trees = [placed(tmp_path, f"suite-{number}", number) for number in range(KEPT)]
    for tree in trees:
        state_of(tree).mkdir()
    forget_old(tmp_path / "suite-new")
    assert [state_of(tree).exists() for tree in trees] == [True] * (KEPT - 1) + [False]
