"""install.sh: where it finds the package, and what it refuses first; consul.version in all installers."""

import gzip
import hashlib
import shutil
from dataclasses import replace

import pytest
import yaml

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets import cloudinit, installer
from consul_docker_host.snippets.installer import Download, package_installer, package_urls
from consul_docker_host.snippets.standalone import NAMES, standalone_snippet
from tests.support.needs import need
from tests.unit.kit import ARCHIVE_KEY, fake_program, plan_of
from tests.unit.snippets.test_cloudinit import REPOSITORY

SCRIPTS = ROOT / "packaging" / "cloud-init"
DEB = Download(name="acme_1.0+a_all.deb", sha256=hashlib.sha256(b"the deb\n").hexdigest())
USUAL = ("sh", "mktemp", "rm", "cat", "grep", "sed", "cut", "tail", "dirname", "sha256sum", "chmod", "curl")
USUAL += ("awk", "apt-config", "printenv", "tr")
DONE = ["update", "the deb", "apply"]


@pytest.fixture
def install(tmp_path, plan):
    """Give a function that runs install.sh on a host with Docker and Consul, and returns its output and its steps."""
    need("curl")
    programs, log = tmp_path / "bin", tmp_path / "log"
    told = f'for last; do :; done; if [ -f "$last" ]; then cat "$last"; else echo "$last"; fi >>{log}'
    for name in ("apt-get", "docker", "consul", "consul-docker-host"):
        fake_program(programs, name, told)
    for name in USUAL:
        (programs / name).symlink_to(shutil.which(name))

    def started(*arguments, url="", user=0, cut=None, **variables):
        log.write_text("")
        fake_program(programs, "id", f'[ "$1" = -u ] && echo {user} || echo admin')
        script = package_installer(replace(plan, package_url=url), SCRIPTS, {"deb": DEB})
        (tmp_path / "install.sh").write_text(script[:cut])
        argv = ["/bin/sh", str(tmp_path / "install.sh"), *arguments]
        done = run(argv, env={"PATH": str(programs), **variables}, cwd=programs, check=False)
        return done.returncode, done.stderr.removeprefix("consul-docker-host: "), log.read_text().splitlines()

    return started


def test_the_package_beside_it_comes_before_the_url(install, tmp_path):
    (tmp_path / DEB.name).write_text("the deb\n")
    assert install(url=f"file://{tmp_path}/nowhere") == (0, "", DONE)


def test_else_it_is_downloaded(install, tmp_path):
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / DEB.name).write_text("the deb\n")
    assert install(url=f"file://{tmp_path}/site") == (0, "", DONE)


def test_apt_gets_a_proxy_that_is_set_in_upper_case(install, tmp_path):
    (tmp_path / DEB.name).write_text("the deb\n")
    fake_program(tmp_path / "bin", "apt-get", f'echo "$http_proxy $https_proxy $no_proxy" >>{tmp_path}/log')
    assert install(HTTP_PROXY="a", HTTPS_PROXY="b", https_proxy="c", NO_PROXY="d")[2][0] == "a c d"


def test_what_is_refused_installs_nothing(install, tmp_path):
    missing = f"{tmp_path / DEB.name} is missing; copy it there, or build with cloud_init.package_url\n"
    assert install() == (1, missing, [])
    (tmp_path / DEB.name).write_text("another\n")
    assert install(user=1000) == (1, "install.sh needs root, but runs as admin; run it with sudo sh\n", [])
    assert install("--help")[::2] == (1, [])
    code, reason, steps = install()
    assert (code, steps) == (1, ["update"])
    assert reason.endswith(f", not {DEB.sha256}; nothing is installed\n")


def test_a_script_that_was_cut_off_does_nothing(install, tmp_path):
    (tmp_path / DEB.name).write_text("the deb\n")
    for cut in (200, 1000, 3000, -60, -24, -20):
        assert install(cut=cut)[2] == [], cut


@pytest.mark.parametrize(
    ("given", "read"),
    [
        ("https://a.example/c?sv=1&sig=a%2F", "https://a.example/c/?sv=1&sig=a%2F"),
        ("https://a.example/a.deb?s=1 https://a.example/a.rpm?s=2", None),
        ("s3://bucket/a+b", "s3://bucket/a%2Bb/"),
        ("gs://bucket", "gs://bucket/"),
    ],
)
def test_a_directory_ends_with_a_slash_before_its_signature(plan, given, read):
    assert package_urls(replace(plan, package_url=given)) == (read or given)


INSTALLING = '[cloud_init]\ninstall_programs = true\npackage_url = "s3://bucket"\n'


def texts_of(work, settings: str) -> dict[str, str]:
    (work.root / "archive.asc").write_text(ARCHIVE_KEY)
    plan = plan_of(work, REPOSITORY + settings)
    return {
        "install.sh": installer.package_installer(plan, SCRIPTS, {"deb": DEB}),
        "repository/install.sh": installer.repository_installer(plan.repository, SCRIPTS, has_keyring=True),
        "package.yaml": cloudinit.package_snippet(plan, SCRIPTS, {"deb": DEB}),
        "repository.yaml": cloudinit.repository_snippet(plan),
        **{name: standalone_snippet(plan, work, family) for family, name in NAMES.items()},
    }


def test_each_installer_has_the_version_and_its_pin_and_fits_ec2_as_text(work):
    for name, text in texts_of(work, f'{INSTALLING}[consul]\nversion = "1.22.7"\n').items():
        script = text if name.endswith(".sh") else yaml.safe_load(text)["runcmd"][0][-1]
        run(["sh", "-n", "-c", script])
        assert "CONSUL_VERSION=1.22.7\n" in text, name
        assert script.index("pin_consul()") < script.index("choose()") < script.index("\nchoose "), name
        assert script.count("choose()") == 1, name
        # install.sh also renews keys, which no first boot needs.
        assert len(gzip.compress(text.encode()) if name.endswith(".sh") else text) <= 16_384, name
        assert not [mark for mark in ("${", "%{") if mark in text], name


def test_without_a_version_each_installer_pins_the_default_series_and_fits_ec2_as_text(work):
    wanted = {"standalone.yaml": "/^2[.]1([.+-]|$)/", "standalone-dnf.yaml": " consul-2.1[0123456789]*"}
    for name, text in texts_of(work, INSTALLING).items():
        run(["sh", "-n", "-c", text if name.endswith(".sh") else yaml.safe_load(text)["runcmd"][0][-1]])
        assert wanted.get(name, "CONSUL_VERSION=2.1\n") in text, name
        assert len(gzip.compress(text.encode()) if name.endswith(".sh") else text) <= 16_384, name


@pytest.mark.parametrize("name", ["package.yaml", "repository.yaml"])
def test_a_snippet_that_installs_no_consul_pins_none(work, name):
    assert "CONSUL_VERSION" not in texts_of(work, '[consul]\nversion = "2.0"\n')[name]
