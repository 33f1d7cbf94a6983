"""An installation in a chroot changes nothing outside it, and leaves nothing of the build machine in the image."""

import pytest

from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import put_file
from tests.install.chroot_kit import COPY, IMAGE, Way, entered, quiet_state_of, state_of
from tests.support.packages import ADDRESS, NAME
from tests.support.tested import DIST

pytestmark = [
    pytest.mark.long,
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("rpm-12"),
    pytest.mark.timeout(900),
]

MACHINE = "build-machine-7"
WITH_ALL = Way("dev proc sys run")
WAYS = {
    "without-run": Way("dev proc sys"),
    "without-proc": Way("dev run"),
    "with-policy": Way("dev proc sys run", has_policy=True),
    # systemctl does not recognise this chroot, because its first process has the same root.
    "own-processes": Way("dev sys run", prefix=f"unshare --fork --pid --mount-proc={IMAGE}/proc"),
}
STEPS = {
    Family.DEB: ("dpkg --install {}", "dpkg --install {}", f"dpkg --remove {NAME}", f"dpkg --purge {NAME}"),
    Family.RPM: ("rpm -i --force-debian {}", "rpm -U --force --force-debian {}", f"rpm -e --force-debian {NAME}"),
}
CONFIGURE = f"{NAME} set ROLE=server BOOTSTRAP_EXPECT=3 OPEN_GOSSIP=yes; {NAME} apply; {NAME} docker-dns on"


@pytest.fixture(scope="module")
def machine(lab, ready, upstream, installer):
    with lab.host(ready, name=MACHINE, resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        host.run(COPY, seconds=300)
        yield host


@pytest.fixture(scope="module")
def bake(machine, installer, upstream):
    """Give a function that takes the package through its life in an image, and returns the files of that image."""
    install, upgrade, *removals = (step.format(installer.target) for step in STEPS[installer.family])

    def baked(way):
        before = quiet_state_of(machine)
        with entered(machine, way) as image:
            for step in (install, CONFIGURE, upgrade):
                image.run(step)
                assert state_of(machine) == before, step
            assert image.files_with(MACHINE, machine.address(), upstream.address) == []
            assert image.run(f"systemctl --root=/ is-enabled {NAME}.target").stdout == "enabled\n"
            files = image.our_files()
            for step in removals:
                image.run(step)
                assert state_of(machine) == before, step
        return files

    return baked


@pytest.fixture(scope="module")
def expected(bake):
    """Give the files of an image that has seen nothing of its build machine."""
    files = bake(Way("dev", prefix="unshare --net"))
    for text in ("ROLE=server", f"CONSUL_HTTP_ADDR={ADDRESS}:8500", '"dns": [', "rendered/dnsmasq.env"):
        assert text in files
    return files


@pytest.fixture(scope="module")
def with_package(machine, installer, expected):
    """Let the build machine run the package itself, with settings that an image must not get."""
    machine.put("/etc/consul.d/moved.json", '{"ports": {"http": 8400}}')
    installer.install(machine)
    machine.run([NAME, "set", "ROLE=server", "BOOTSTRAP_EXPECT=1", "OPEN_GOSSIP=yes"], seconds=120)
    machine.wait_until(f"test -s /run/{NAME}/api-moved && systemctl is-active consul dnsmasq", 60)


def test_a_plain_build_machine_gets_no_address_no_rules_and_no_files(bake, expected):
    assert bake(WITH_ALL) == expected


def test_a_gateway_of_the_build_machine_with_our_address_is_no_obstacle(machine, bake, expected):
    machine.run(f"ip route add 198.51.100.0/24 via {ADDRESS} dev eth0 onlink")
    try:
        assert bake(WITH_ALL) == expected
    finally:
        machine.run("ip route delete 198.51.100.0/24")


@pytest.mark.usefixtures("with_package")
@pytest.mark.parametrize("way", [WITH_ALL, *WAYS.values()], ids=["with-all", *WAYS])
def test_a_build_machine_that_runs_the_package_is_left_alone(bake, expected, way):
    assert bake(way) == expected


@pytest.mark.usefixtures("with_package")
@pytest.mark.parametrize("command", ["apply --render", "docker-bind on", "init"])
def test_a_command_for_a_running_host_is_refused(machine, installer, command):
    before = quiet_state_of(machine)
    with entered(machine, WITH_ALL) as image:
        image.run(STEPS[installer.family][0].format(installer.target))
        refused = image.run(f"{NAME} {command}", check=False)
    assert refused.returncode != 0
    assert "image" in refused.stderr
    assert state_of(machine) == before


@pytest.mark.family("deb")
def test_install_sh_leaves_the_docker_of_the_build_machine_alone(lab, bases, distribution, upstream, installer):
    base = consul_image(lab.client, bases.docker_host(), distribution)
    with lab.host(base, name=MACHINE, resolv_conf=upstream.resolv_conf) as machine:
        installer.bring(machine)
        put_file(machine.container, "/var/tmp/install.sh", DIST / "install.sh")
        machine.run(COPY, seconds=300)
        machine.run("sh /var/tmp/install.sh", seconds=400)
        machine.run([NAME, "set", "ROLE=server", "BOOTSTRAP_EXPECT=1", "OPEN_GOSSIP=yes"], seconds=120)
        # A question to its socket would start it again.
        machine.run("systemctl stop docker.service && systemctl start docker.socket")
        before = quiet_state_of(machine)
        with entered(machine, WITH_ALL) as image:
            image.run("sh /var/tmp/install.sh")
            assert image.run(f"{NAME} docker-dns status").stdout == "docker-dns: on\n"
            assert image.files_with(MACHINE, machine.address(), upstream.address) == []
            image.run(f"{NAME} docker-dns off; dpkg --purge {NAME}")
        assert state_of(machine) == before
