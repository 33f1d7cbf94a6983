"""Stands in for HashiCorp's repository for Fedora, with a signed rpm of Consul for the tests."""

import platform
import tempfile
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.repository import yum
from consul_docker_host.repository.signing import signer
from consul_docker_host.repository.yum import read_rpm
from consul_docker_host.testbed import rpm
from consul_docker_host.testbed.consul_binary import SOURCE, VERSION, consul_binary

# fedora.sh sets the release.
PATH = f"fedora/43/{platform.machine()}/stable"


def write_rpm_archive(archive: Path, home: Path, label: str = VERSION) -> None:
    """Add the repository to an archive that has its key at gpg; ``home`` has the secret key."""
    folder = archive / PATH
    folder.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as name:
        Path(name, "package").symlink_to(SOURCE / "package")
        Path(name, "consul").symlink_to(consul_binary())
        macros = {
            **dict.fromkeys(("_topdir", "_sourcedir", "_dbpath"), name),
            **dict.fromkeys(("__os_install_post", "debug_package"), "%{nil}"),
            "_rpmdir": folder,
            "_build_name_fmt": "consul.rpm",
            "_build_id_links": "none",
            "_binary_payload": "w0.gzdio",
            "consul_version": label,
        }
        defines = [f"--define={macro} {value}" for macro, value in macros.items()]
        run(["rpmbuild", "-bb", "--quiet", *defines, str(rpm.SOURCE / "consul.spec")])
    with signer((archive / "gpg").read_text(), "stand-in", str(home)) as signing:
        signing.sign_rpms([folder / "consul.rpm"])
        yum.write_metadata(folder, [read_rpm(folder / "consul.rpm", "consul.rpm")], signing)
