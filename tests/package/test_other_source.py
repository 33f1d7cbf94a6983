"""Nothing of ours breaks an apt that already lists the repository with another key."""

import pytest

from consul_docker_host.backends import choose_backend
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.archive_sources import APT_KEY, PACKAGE, apt_source, apt_source_path
from consul_docker_host.package.plans import make_keyring_plan, make_plan
from consul_docker_host.settings.load import project_settings
from consul_docker_host.snippets.cloudinit import repository_snippet
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.repository import find_other_channels
from tests.support.private_root import PrivateRoot
from tests.support.programs.cloud_init import read_yaml
from tests.unit.kit import ARCHIVE_KEY

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

URL = "https://packages.example.com/a+b"
OURS, LISTS = apt_source_path("stable"), "etc/apt/sources.list.d"
THEIRS = "deb [signed-by=/etc/apt/keyrings/own.asc] {}/apt{} stable main\n"


@pytest.fixture(scope="module")
def work(tmp_path_factory):
    work = Workspace(own=tmp_path_factory.mktemp("keyring"))
    (work.project / "key.asc").write_text(ARCHIVE_KEY)
    (work.project / "own.toml").write_text(f'[repository]\nurl = "{URL}"\nkey_file = "key.asc"\n')
    return work


@pytest.fixture(scope="module")
def keyring(work):
    plan = make_keyring_plan(project_settings(work, work.project / "own.toml"), work)
    choose_backend("nfpm").build(plan, "deb", work.project / "keyring.deb")
    return work.project / "keyring.deb"


@pytest.fixture(scope="module")
def boot_command(work):
    snippet = repository_snippet(make_plan(project_settings(work, work.project / "own.toml"), work))
    return read_yaml(snippet)["bootcmd"][0][3:]


SOURCES = pytest.mark.parametrize(
    ("files", "has_ours"),
    [
        ({"etc/apt/sources.list": THEIRS.format(URL, "")}, False),
        ({f"{LISTS}/own.list": THEIRS.format(URL.replace("https", "http"), "/")}, False),
        ({OURS: apt_source(URL, "stable").replace(APT_KEY, "etc/apt/keyrings/own.asc")}, False),
        ({f"{LISTS}/own.list": f"# {THEIRS.format(URL, '')}{THEIRS.format(URL, '-old')}"}, True),
        ({OURS: apt_source(URL, "stable")}, True),
    ],
)


@SOURCES
def test_the_snippet_adds_no_second_source(tmp_path, boot_command, files, has_ours):
    root = PrivateRoot(tmp_path, "deb")
    root.write(files)
    root.run(*boot_command)
    assert root.read("sources") == files | ({OURS: apt_source(URL, "stable")} if has_ours else {})


@SOURCES
def test_the_deploy_finds_a_source_in_another_file(tmp_path, files, has_ours):
    PrivateRoot(tmp_path, "deb").write(files)
    (tmp_path / "apt.conf").write_text(f'Dir "{tmp_path}";\n')
    listed = run(["sh", "-c", script.command("listed.sh")], env={"APT_CONFIG": str(tmp_path / "apt.conf")}).stdout
    found = find_other_channels(listed.replace(str(tmp_path), "").splitlines(), URL)
    assert found == (set() if has_ours or OURS in files else {"stable"})


@SOURCES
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
