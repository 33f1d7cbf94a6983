"""Small made-up roots, with a database that dpkg reads, and their SPDX documents."""

import json

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.image.manifest import read_tree, spdx
from tests.support.programs.scanners import CODENAMES

DEBIAN = "Debian Maintainers <team@lists.debian.org>"
UBUNTU = "Ubuntu Developers <ubuntu-devel-discuss@lists.ubuntu.com>"
CONSUL = "github.com/hashicorp/consul"


def package(name, version, *, maintainer=DEBIAN, status="install ok installed", **more):
    """Return a package's paragraph in dpkg's database."""
    fields = {"package": name, "status": status, "maintainer": maintainer, "architecture": "amd64", "version": version}
    fields |= more | {"description": "made up"}
    return "".join(f"{key.title().replace('_', '-')}: {value}\n" for key, value in fields.items())


def write_file(tree, name, content):
    path = tree / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def write_root(tree, *packages, system="debian 13", link="../usr/lib/os-release"):
    """Write a root with these packages; its /etc/os-release is a link, as on the real systems."""
    name, version = system.split()
    write_file(tree, "var/lib/dpkg/status", "\n".join(packages))
    release = f'NAME="{name.title()}"\nVERSION_ID="{version}"\nVERSION_CODENAME={CODENAMES[system]}\nID={name}\n'
    write_file(tree, "usr/lib/os-release", release)
    write_file(tree, "etc/debian_version", f"{version}.1\n" if name == "debian" else "trixie/sid\n")
    if name == "ubuntu":
        write_file(tree, "etc/lsb-release", f"DISTRIB_ID=Ubuntu\nDISTRIB_RELEASE={version}\n")
    (tree / "etc/os-release").symlink_to(link)
    return tree


def write_document(tree, inputs=None):
    """Write the SPDX document of a root beside it, and return its path."""
    path = tree.with_name(f"{tree.name}.spdx.json")
    path.write_text(spdx(read_tree(tree, inputs or {}), tree.name, epoch=0))
    return path


def packages_of(tree, inputs=None):
    """Return the packages in the SPDX document of a root, by name."""
    return {each["name"]: each for each in json.loads(write_document(tree, inputs).read_text())["packages"]}


def assert_valid(document):
    """Fail unless SPDX's own tools accept a document."""
    done = run([python_program("pyspdxtools"), "--infile", str(document), "--version", "SPDX-2.3"], check=False)
    assert (done.returncode, done.output) == (0, "")
