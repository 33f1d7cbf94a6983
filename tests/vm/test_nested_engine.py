"""`cdh test` in a privileged container under cgroup v2, as in GitLab's pipeline: its own engine boots a test host.

The container has the guest's programs, a lent Python, and this checkout's builder with this environment's Docker SDK.
"""

import importlib.metadata
import json
from dataclasses import replace
from pathlib import Path

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import VARIABLE, scaled
from tests.support import machines
from tests.support.machines.disk import changed_disk
from tests.support.machines.hosts import TOOLS, TOOLS_TAR, Uplink, ifupdown
from tests.support.programs.pythons import NEWEST, PYTHON, unpack

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400), pytest.mark.needs("micromamba")]
SDK = ("docker", "requests", "urllib3", "idna", "certifi", "charset-normalizer")
CODE = "/srv/code"
PYTHONPATH = f"PYTHONPATH={CODE}/packaging:{CODE}/sdk"
# The cache is on a volume, as a job's directory is: overlayfs does not stack.
VOLUMES = "-v /usr:/usr:ro -v /srv:/srv -v /cache -e XDG_CACHE_HOME=/cache"
CONTAINER = f"docker run --rm --network none {VOLUMES} -e {PYTHONPATH}"
PREPARE = f"{PYTHON} -c 'from consul_docker_host.testbed.cgroups import allow_nested_containers as go; go()'"
EMULATION_SLOWNESS = 4
# None of this concerns cgroups, and it takes most of an emulated boot.
MASKED = ("dnsmasq", "networking", "ldconfig", "systemd-journal-catalog-update", "e2scrub_reap")
LEAN = " ".join(("apparmor=0", *(f"systemd.mask={name}.service" for name in MASKED)))
WITHOUT_NETWORK = {"bridge": "none", "iptables": False, "ip6tables": False}


def code():
    """Return the files of the builder, the SDK and the job, by their path in the guest."""
    builder = [*(ROOT / "packaging/consul_docker_host").rglob("*.py"), *(ROOT / "packaging/testbed").glob("*.*")]
    sdk = [file for name in SDK for file in importlib.metadata.files(name) if file.suffix in {".py", ".pem"}]
    return {
        **{f"{CODE}/{path.relative_to(ROOT)}": path for path in builder},
        **{f"{CODE}/sdk/{file}": Path(file.locate()) for file in sdk},
        **{f"{CODE}/{name}": Path(*machines.__path__, name) for name in ("job.py", "systemd_root.sh")},
    }


@pytest.fixture(scope="module")
def runner(lab):
    """Give a machine with Docker and cgroup v2."""
    more = Uplink(files={**code(), "/etc/docker/daemon.json": json.dumps(WITHOUT_NETWORK)})
    plan = lab.plan("runner", 1, distribution="debian-13", uplink=ifupdown(1), has_package=False, more=more)
    disk = changed_disk(plan.disk, "python", [NEWEST, PYTHON], unpack)
    guest = lab.guest(replace(plan, disk=disk, kernel_arguments=LEAN))
    guest.wait_for_boot()
    assert guest.service("docker").is_active, guest.report()
    assert guest.output("stat --file-system --format %T /sys/fs/cgroup") == "cgroup2fs"
    guest.run(f'docker import --change "ENV PATH=/usr/sbin:/usr/bin" {TOOLS_TAR} {TOOLS}')
    return guest


def test_systemd_boots_below_the_engine_of_a_privileged_container(runner):
    runner.run(f"sh {CODE}/systemd_root.sh /srv/root.tar")
    # The shell stays in the container's root cgroup beside Python, as a job's does.
    job = f"sh -c '{PYTHON} {CODE}/job.py /srv/root.tar; exit $?'"
    options = f"--privileged -e {VARIABLE}={scaled(EMULATION_SLOWNESS)}"
    found = json.loads(runner.output(f"{CONTAINER} {options} {TOOLS} {job}", seconds=600))
    assert found == {"before": "0::/", "system": "running", "service": "active", "type": "domain", "limit": "67108864"}


@pytest.mark.parametrize(
    "start",
    [
        pytest.param(f"env {PYTHONPATH}", id="on the machine"),
        pytest.param(f"{CONTAINER} --privileged --cgroupns host {TOOLS}", id="in the machine's namespace"),
    ],
)
def test_the_root_cgroup_of_a_machine_is_left_alone(runner, start):
    line = f"echo 0 >/sys/fs/cgroup/cgroup.procs && {PREPARE} && cat /proc/self/cgroup"
    assert runner.output([*start.split(), "sh", "-c", line], seconds=120) == "0::/"
    assert not runner.file("/sys/fs/cgroup/job").exists


def test_a_container_that_is_not_privileged_is_told_so(runner):
    result = runner.run(f"{CONTAINER} {TOOLS} {PREPARE}", check=False, seconds=120)
    assert result.returncode == 1
    assert "cannot be prepared for a Docker engine: Read-only file system" in result.stderr
    assert "docker run --privileged" in result.stderr
