"""Stand-ins for the Python and the Go that a job downloads: conda-forge's Python, and the test machine's Go.

A job finds them only after the step that would have downloaded them.
"""

import platform

from docker.types import Mount

from consul_docker_host.core.run import run
from consul_docker_host.testbed.golang import go_program
from tests.support.programs import pythons

GO = "/srv/go"
PYTHON_VERSION = pythons.NEWEST.rpartition(".")[0]


def go_mount():
    """Return the mount that gives a machine Go at GO, which is not on its PATH."""
    return Mount(GO, run([str(go_program()), "env", "GOROOT"]).stdout.strip(), type="bind", read_only=True)


def install_python(runner, version):
    """Put a Python with pip first on the PATH. It belongs to the job's user, who can install packages into it."""
    assert version == PYTHON_VERSION, f"the rehearsal has no Python {version}"
    pythons.lend(runner.host.container)
    runner.host.run(["chown", "--recursive", runner.user, pythons.PREFIX])
    # The other programs of the conda environment, such as xz, would hide that a job lacks them.
    runner.step(f"find {pythons.PREFIX}/bin -mindepth 1 ! -name 'python*' -delete")
    runner.step(f"{pythons.PYTHON} -m ensurepip --default-pip")
    runner.add_to_path(f"{pythons.PREFIX}/bin")


def offer_python_to_uv(runner):
    """Put a Python where uv keeps its downloads, so that nothing but uv finds it."""
    pythons.lend(runner.host.container)
    directory = f"~/.local/share/uv/python/cpython-{pythons.NEWEST}-linux-{platform.machine()}-gnu"
    # uv ignores a link in place of the directory.
    runner.step(f"mkdir -p {directory} && ln -s {pythons.PREFIX}/* {directory}")
    runner.variables["UV_PYTHON_DOWNLOADS"] = "never"
