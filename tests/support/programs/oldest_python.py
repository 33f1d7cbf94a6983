"""The oldest Python that hosts may have, from conda-forge, because no supported Debian has it."""

from consul_docker_host.core import run
from consul_docker_host.core.workspace import built_once, cache_folder
from consul_docker_host.testbed.consul_binary import architecture
from consul_docker_host.testbed.images import put_file
from tests.support.programs.conda import environment_with

NAME, VERSION = "python", "3.9.23"


def cached_name():
    return f"{NAME}-{VERSION}-{architecture()}.tar"


def fetch(target):
    with environment_with(NAME, f"{NAME}=={VERSION}") as prefix:
        run.run(["tar", "--create", f"--file={target}", "--exclude=site-packages", "bin", "lib"], cwd=prefix)


def install(host):
    """Make it the python3 of a host."""
    put_file(host.container, "/var/tmp/python.tar", built_once(cache_folder(NAME) / cached_name(), fetch))
    host.run("mkdir /usr/lib/oldest && tar -xf /var/tmp/python.tar -C /usr/lib/oldest && rm /var/tmp/python.tar")
    host.run("ln -sf /usr/lib/oldest/bin/python3 /usr/bin/python3")
    assert host.output("python3 -V") == f"Python {VERSION}"
