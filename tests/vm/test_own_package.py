"""`cdh test` with applications on a current machine: cgroup v2, AppArmor, and Docker 29 with containerd's image store.

The guest reaches no archive, so it gets the image of the test hosts from this machine's engine.
"""

import json
import os
import shutil
import sys
import xml.etree.ElementTree as ET
from dataclasses import replace
from functools import partial

import pytest

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.acceptance.images import host_image
from consul_docker_host.acceptance.runner import engine
from consul_docker_host.acceptance.subject import Application, Subject
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary
from consul_docker_host.testbed.distributions import select
from tests.install.own_kit import IMAGE, application
from tests.support.containers.publishing import SETTINGS
from tests.support.machines.disk import changed_disk
from tests.support.machines.guest import COUNTED, FEW_PROFILES, KVM, QUICK_ARGUMENTS
from tests.support.machines.hosts import Uplink, ifupdown
from tests.support.machines.kvm import has_kvm
from tests.support.pipelines.runner import CERTIFICATES
from tests.support.pipelines.systems import proxies
from tests.support.programs import pythons
from tests.support.programs.docker_release import PROGRAMS, docker_folder
from tests.vm.test_newest_docker import ENGINE

pytestmark = [pytest.mark.long, pytest.mark.timeout(6000), pytest.mark.needs("micromamba")]

PROJECT = "/root/project"
OTHER_IMAGE = "localhost/own-blog:1"
INSTALL = f"""
apt-get update --quiet
apt-get install --yes --quiet --no-install-recommends mmdebstrap
{pythons.PYTHON} -m venv /opt/cdh
/opt/cdh/bin/pip install --cert /var/tmp/trusted --no-deps --requirement /var/tmp/build.txt
/opt/cdh/bin/pip install --no-deps /var/tmp/*.whl
"""
# The guest's own Docker loads the images before the boot, because an emulated one takes a second for each megabyte.
ENTER = """
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
mount -t tmpfs run "$1/run"
mount --rbind /dev "$1/dev"
mount --rbind --mkdir /sys/fs/cgroup "$1/sys/fs/cgroup"
exec chroot "$1" sh -ec "$2"
"""
LOAD = """
containerd &
containerd=$!
dockerd --containerd=/run/containerd/containerd.sock --bridge=none --iptables=false --ip6tables=false &
dockerd=$!
until docker version; do kill -0 $dockerd; sleep 1; done
docker load --input /var/tmp/images.tar
rm /var/tmp/images.tar
for daemon in $dockerd $containerd; do kill $daemon; wait $daemon; done
"""
# One application has its image in a file of `docker save`, and the other only in the machine's engine.
MAKE_IMAGES = f"""set -e
mkdir -p /srv/image/bin && cd /srv/image
cp /usr/bin/busybox bin/
bin/busybox --install bin
tar -c . | docker import - {IMAGE}
docker save --output {PROJECT}/shop.tar {IMAGE}
docker image rm {IMAGE}
touch other
tar -c . | docker import - {OTHER_IMAGE}
"""


def install_tools(wheel, tree):
    """Put cdh, its Python, its Consul, its images and Docker's programs into a guest's root."""
    pythons.unpack(tree)
    consul = consul_binary()
    shutil.copytree(consul.parent, tree / "root/.cache/consul-docker-host/consul" / consul.parent.name)
    for name in PROGRAMS:
        shutil.copy(docker_folder() / name, tree / "usr/local/bin")
    for file in (wheel, ROOT / "locks/build.txt"):
        shutil.copy(file, tree / "var/tmp")
    shutil.copyfile(os.environ.get("SSL_CERT_FILE", CERTIFICATES), tree / "var/tmp/trusted")
    shutil.copyfile("/etc/resolv.conf", tree / "etc/resolv.conf")
    run(["chroot", str(tree), "sh", "-ec", INSTALL], timeout=900, env=proxies())
    save_host_image(tree / "var/tmp/images.tar")
    alone = ["unshare", "--mount", "--net", "--pid", "--kill-child"]
    run([*alone, "sh", "-ec", ENTER, "enter", str(tree), LOAD], timeout=900)


def save_host_image(target):
    """Write the image of a test host with Compose, under the name of each of its cached layers."""
    (debian,) = select("debian-13")
    # With an engine of its own, cdh uses mmdebstrap, as it does in the guest.
    unbuilt = {"package": target, "settings": {}, "files": {}, "engine": "own"}
    subject = Subject(distribution=debian, applications=(Application(name="shop"),), **unbuilt)
    with engine() as (client, url):
        image = host_image(client, subject, Consul(program=consul_binary(), version=VERSION))
        tags = [tag for each in client.api.images() for tag in each["RepoTags"] or () if image.startswith(tag)]
        # The tests' engine may be older than this client expects.
        variables = {"DOCKER_HOST": url or os.getenv("DOCKER_HOST", ""), "DOCKER_API_VERSION": client.api.api_version}
        run([str(docker_folder() / "docker"), "save", f"--output={target}", *tags], env=variables, timeout=900)


def guest_files():
    shop, blog = application("shop"), application("blog", archive="", image=OTHER_IMAGE)
    project = shop | blog | {"cdh.toml": shop["cdh.toml"] + blog["cdh.toml"]}
    return {
        "/etc/systemd/system/docker.service.d/newest.conf": f"[Service]\nExecStart=\nExecStart={ENGINE}\n",
        "/etc/systemd/system/apparmor.service.d/few.conf": FEW_PROFILES,
        "/etc/docker/daemon.json": json.dumps(SETTINGS),
        **{f"{PROJECT}/{name}": text for name, text in project.items()},
    }


@pytest.fixture(scope="module")
def machine(lab):
    run([sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={lab.folder}"], cwd=ROOT)
    (wheel,) = lab.folder.glob("*.whl")
    more = Uplink(files=guest_files())
    plan = lab.plan("current", 1, distribution="debian-13", uplink=ifupdown(1), has_package=False, more=more)
    key = [INSTALL, LOAD, pythons.NEWEST, docker_folder().name]
    key += [wheel.read_bytes(), (ROOT / "locks/build.txt").read_bytes()]
    disk = changed_disk(plan.disk, "cdh", key, partial(install_tools, wheel))
    # With a clock that counts instructions, the timeouts of the hosts hold in an emulator too.
    plan = replace(plan, accelerator=KVM if has_kvm() else COUNTED, kernel_arguments=QUICK_ARGUMENTS)
    guest = lab.guest(replace(plan, disk=disk, memory="4096"))
    assert guest.wait_for_boot() == "running", guest.report()
    guest.run(MAKE_IMAGES, seconds=300)
    return guest


def test_the_machine_is_a_current_one(machine):
    info = json.loads(machine.output("docker info --format json"))
    assert (info["ServerVersion"].partition(".")[0], info["CgroupVersion"]) == ("29", "2")
    assert ["driver-type", "io.containerd.snapshotter.v1"] in info["DriverStatus"]
    profile = machine.output(f"docker run --rm {OTHER_IMAGE} cat /proc/self/attr/current")
    assert profile == "docker-default (enforce)"


def test_both_applications_pass(machine):
    line = (
        f"cd {PROJECT} && TERM=dumb {VARIABLE}={VERSION} /opt/cdh/bin/cdh test --junit /root/junit >/dev/console 2>&1"
    )
    result = machine.run(line, check=False, seconds=5400)
    print(machine.console)
    assert result.returncode == 0, machine.console
    cases = ET.fromstring(machine.output("cat /root/junit/*.xml")).iter("testcase")  # noqa: S314 - our own report
    passed = {case.get("name") for case in cases if case.find("skipped") is None}
    assert {f"test_application_is_reached[{name}]" for name in ("shop", "blog")} <= passed
