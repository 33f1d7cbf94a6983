"""The keyring package breaks no apt that already lists the repository with another key."""

import pytest

from consul_docker_host.backends import choose_backend
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.archive_sources import APT_KEY, PACKAGE, apt_source, apt_source_path
from consul_docker_host.package.plans import make_keyring_plan
from consul_docker_host.settings.load import project_settings
from tests.support.private_root import PrivateRoot
from tests.unit.kit import ARCHIVE_KEY

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

URL = "https://packages.example.com/a+b"
OURS, LISTS = apt_source_path("stable"), "etc/apt/sources.list.d"
THEIRS = "deb [signed-by=/etc/apt/keyrings/own.asc] {}/apt{} stable main\n"


@pytest.fixture(scope="module")
def keyring(tmp_path_factory):
    work = Workspace(own=tmp_path_factory.mktemp("keyring"))
    (work.project / "key.asc").write_text(ARCHIVE_KEY)
    (work.project / "own.toml").write_text(f'[repository]\nurl = "{URL}"\nkey_file = "key.asc"\n')
    plan = make_keyring_plan(project_settings(work, work.project / "own.toml"), work)
    choose_backend("nfpm").backend.build(plan, "deb", work.project / "keyring.deb")
    return work.project / "keyring.deb"


@pytest.mark.parametrize(
    ("files", "has_ours"),
    [
        ({"etc/apt/sources.list": THEIRS.format(URL, "")}, False),
        ({f"{LISTS}/own.list": THEIRS.format(URL.replace("https", "http"), "/")}, False),
        ({OURS: apt_source(URL, "stable").replace(APT_KEY, "etc/apt/keyrings/own.asc")}, False),
        ({f"{LISTS}/own.list": f"# {THEIRS.format(URL, '')}{THEIRS.format(URL, '-old')}"}, True),
        ({OURS: apt_source(URL, "stable")}, True),
    ],
)
def test_apt_reads_its_sources_after_the_installation(tmp_path, keyring, files, has_ours):
    root = PrivateRoot(tmp_path, "deb")
    root.write(files)
    for _ in range(2):
        root.install(keyring)
        # With this option, apt only reads its sources.
        listed = run(["apt-get", "-o", f"Dir={tmp_path}", "update", "--print-uris"]).stdout
        assert "b/apt/dists/stable/InRelease" in listed
        assert any(APT_KEY in text for name, text in root.read("sources").items() if name == OURS) == has_ours
    root.run("dpkg", "--purge", PACKAGE)
    assert root.read("sources") == {name: text for name, text in files.items() if not (has_ours and name == OURS)}
    assert root.run("dpkg-divert", "--list") == ""
