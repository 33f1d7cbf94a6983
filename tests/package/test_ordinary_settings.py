"""Values with special characters arrive intact in the packages of both backends, as dpkg, rpm and lintian read them."""

import email.utils
import itertools

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.settings.metadata import version
from tests.package.conftest import BACKENDS, artefact
from tests.support.needs import need
from tests.unit.kit import copy_checkout, inv

NAME, MAIL = 'Acme, Inc. "Ops" 100%name O\'Neil #1 @ Zoë', "o'n+x@acme.example"
HOMEPAGE = "https://git.acme.example/infra%2Fcdh/a%20b%defined?x=1&y=(2)#readme"


@pytest.mark.slow
@pytest.mark.parametrize("backend", BACKENDS)
def test_maintainer_homepage_and_version_arrive_intact(tmp_path, cache, backend):
    need("rpm", "lintian", *(["fpm"] if backend == "fpm" else []))
    work = copy_checkout(tmp_path)
    (tmp_path / "my.toml").write_text(
        f"[package]\nversion = 'v1.2.0-rc1'\nrevision = 2\nmaintainer = '''{NAME} <{MAIL}>'''\n"
        f"homepage = '{HOMEPAGE}'\n[[services]]\nname = 'node_exporter'\n",
    )
    done = inv(work, "build", "--backend", backend, "--settings", "my.toml", env={"XDG_CACHE_HOME": str(cache)})
    assert done.returncode == 0, done.output
    deb, rpm = str(artefact(work, ".deb")), str(artefact(work, ".rpm"))

    fields = run(["dpkg-deb", "--show", "--showformat=${Version}\n${Homepage}\n${Maintainer}", deb]).stdout.split("\n")
    assert fields[:2] == ["1.2.0~rc1", HOMEPAGE]
    assert email.utils.getaddresses(fields[2:]) == [(NAME, MAIL)]
    checks = "--check-part=fields/mail-address,fields/homepage,fields/version,debian/changelog"
    assert run(["lintian", "--allow-root", "--pedantic", checks, deb], check=False, timeout=300).stdout == ""

    query = "%{version}-%{release}\n%{url}\n%{packager}\n%{changelogname}"
    header = run(["rpm", "--query", "--package", "--queryformat", query, rpm]).stdout.split("\n")
    assert header == ["1.2.0~rc1-2", HOMEPAGE, f"{NAME} <{MAIL}>", f"{NAME} <{MAIL}> - 1.2.0~rc1-2"]


def test_pre_releases_sort_before_their_release():
    need("rpm")
    written = ["1.1.9", "1.2.0-beta.1", "1.2.0-beta.10", "1.2.0-rc1", "v1.2.0-rc1-3-g1a2b3c4", "1.2.0rc2", "v1.2.0"]
    for older, newer in itertools.pairwise(map(version, [*written, "v1.2.0-3-g1a2b3c4", "1.2.1"])):
        assert run(["dpkg", "--compare-versions", older, "lt", newer], check=False).returncode == 0
        assert run(["rpm", "--eval", f"%{{lua:print(rpm.vercmp('{older}', '{newer}'))}}"]).stdout.strip() == "-1"
