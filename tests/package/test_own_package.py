"""Both backends write the same package of a user's name, dependencies and overlay."""

import hashlib
from pathlib import PurePath

import pytest

from consul_docker_host.backends import choose_backend
from tests.package.conftest import BACKENDS
from tests.package.readers import read_deb, read_rpm
from tests.support.overlay import BINARY, FILES, own_plan

pytestmark = [pytest.mark.slow, pytest.mark.needs("fpm", "rpm")]
BLOB = "/opt/acme-host/my [data]/blob [2].bin"
LINKS = {
    "etc/acme/a link [1]": PurePath("site.conf"),
    "etc/acme/absolute": PurePath("/etc/acme/empty"),
    "etc/systemd/system/masked.service": PurePath("/dev/null"),
    "usr/local/bin/alias": PurePath("acme"),
}


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    return own_plan(tmp_path_factory.mktemp("own") / "my project", FILES | LINKS)


def written(plan, package_format, folder):
    for name in BACKENDS:
        choose_backend(name).build(plan, package_format, folder / f"{name}.{package_format}")
        yield folder / f"{name}.{package_format}"


def test_the_debs_are_equal(own, tmp_path):
    fpm, nfpm = map(read_deb, written(own, "deb", tmp_path))
    assert (fpm.data, fpm.fields) == (nfpm.data, nfpm.fields)
    assert hashlib.sha256(BINARY).hexdigest() in {member.sha256 for member in fpm.data.values()}
    for deb in (fpm, nfpm):
        assert "etc/acme/a b [1] ü.json" in deb.texts["md5sums"]
    assert sorted(fpm.texts["md5sums"].splitlines()) == sorted(nfpm.texts["md5sums"].splitlines())


def test_the_rpms_are_equal(own, tmp_path):
    fpm, nfpm = map(read_rpm, written(own, "rpm", tmp_path))
    for name, text in LINKS.items():
        assert nfpm.files[f"/{name}"]["FILELINKTOS"] == str(text)
        # nfpm gives a symlink no permissions, which Linux ignores anyway.
        nfpm.files[f"/{name}"]["FILEMODES"] = str(int(nfpm.files[f"/{name}"]["FILEMODES"]) | 0o777)
    assert fpm.files == nfpm.files
    assert fpm.files[BLOB]["FILEDIGESTS"] == hashlib.sha256(BINARY).hexdigest()
    assert not {"/opt", "/usr/local", "/usr/local/bin", "/etc/systemd/system"} & set(fpm.files)
    for kind in ("PROVIDE", "OBSOLETE", "CONFLICT"):
        assert fpm.relations[kind] - {name for name in fpm.relations[kind] if "acme-host" in name} == {
            name for name in nfpm.relations[kind] if "acme-host" not in name
        }
        assert any(name.startswith("consul-docker-host") for name in nfpm.relations[kind])
