"""Pythons from conda-forge, for containers and guests: no supported Debian has the hosts' oldest, or the builder's.

They need only the C library. Mark their tests with ``needs("micromamba")``.
"""

from functools import partial

from consul_docker_host.core import run
from consul_docker_host.core.workspace import built_once, cache_folder
from consul_docker_host.testbed.consul_binary import architecture
from tests.support.programs.conda import environment_with

NAME = "python"
OLDEST, NEWEST = "3.9.23", "3.15.1"
PREFIX = "/usr/lib/lent-python"
PYTHON = f"{PREFIX}/bin/python3"


def cached_name(version):
    return f"{NAME}-{version}-{architecture()}-root.tar"


def archive(version=NEWEST):
    """Return a tar that puts this Python at PREFIX if it is unpacked in a root directory."""
    return built_once(cache_folder(NAME) / cached_name(version), partial(_fetch, version))


def _fetch(version, target):
    with environment_with(NAME, f"{NAME}=={version}", f"--relocate-prefix={PREFIX}") as prefix:
        # The flag S keeps the targets of symbolic links.
        options = ("--exclude=site-packages", f"--transform=s,^,{PREFIX[1:]}/,S", "--mode=go+rX")
        run.run(["tar", "--create", f"--file={target}", *options, "bin", "lib", "ssl"], cwd=prefix)


def lend(container, version=NEWEST):
    """Put this Python into a container as PYTHON, which is not on the PATH."""
    with archive(version).open("rb") as file:
        container.put_archive("/", file)


def unpack(root):
    """Put the builder's Python into the root directory of a guest's disk as PYTHON."""
    run.run(["tar", "--extract", f"--file={archive()}", f"--directory={root}"])


def replace_python3(host, version):
    """Make this Python the python3 of a host."""
    lend(host.container, version)
    host.run(f"ln -sf {PYTHON} /usr/bin/python3")
    assert host.output("python3 -V") == f"Python {version}"
