"""Which Consul an image pins, with real dpkg-deb and a directory for /."""

import shutil

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.image.bake import BAKE
from tests.support.small_deb import write_deb
from tests.unit.kit import fake_program


@pytest.mark.parametrize(
    ("setting", "package", "has_consul", "pins"),
    [
        ("", "acme", False, ["2.1"]),
        ("", "acme", True, []),
        ("", "consul", True, ["1.22"]),
        ("1.22.7", "consul", False, ["1.22.7"]),
    ],
)
def test_an_image_pins_the_consul_that_it_gets(tmp_path, setting, package, has_consul, pins):
    write_deb(tmp_path, "1.22.7-1", package)
    (tmp_path / "pin-deb.sh").write_text('pin_consul() { echo "$1"; }\n')
    fake_program(tmp_path / "bin", "consul" if has_consul else "other", "")
    for name in ("dpkg-deb", "tar", "cut", "rm"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    script = (ROOT / "packaging/images/consul.sh").read_text().replace(f"/{BAKE}", str(tmp_path))
    done = run(["/bin/sh", "-c", script, "consul.sh", "pin", setting, "2.1"], env={"PATH": str(tmp_path / "bin")})
    assert done.stdout.split() == pins
