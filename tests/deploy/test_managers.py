"""The deploy waits for the locks of the real apt, dnf and zypper, and does all of its work with zypper alone."""

import pytest

from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import temporary_container
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.repository import KEY_FILES
from tests.deploy.kit import changes, fleet_of, ssh_image, trouble
from tests.repository.client import Client
from tests.repository.site import NEW_VERSION, OLD_VERSION, URL, make_keys, published_site
from tests.support.packages import NAME

pytestmark = pytest.mark.long

SMALL_DEB = """
mkdir -p /tmp/small/DEBIAN && cd /tmp/small/DEBIAN
printf 'Package: small\\nVersion: 1\\nArchitecture: all\\nMaintainer: test\\nDescription: small\\n' >control
dpkg-deb --build /tmp/small
"""
# Holds a lock until /tmp/waited exists. apt, dpkg, rpm and zypper use fcntl; dnf and zypper read the holder's PID.
HOLD = """
import fcntl, os, sys, time
with open(sys.argv[1], "w") as file:
    fcntl.lockf(file, fcntl.LOCK_EX)
    print(os.getpid(), file=file, flush=True)
    if sys.argv[1].endswith("zypp.pid"):
        fcntl.lockf(file, fcntl.LOCK_UN)
    open("/tmp/held", "w").close()
    while not os.path.exists("/tmp/waited"):
        time.sleep(0.1)
    file.truncate(0)
os.remove("/tmp/held")
"""
# The lock is released only when the script pauses, so a script that does not wait fails.
SLEEP = "#!/bin/sh\ntouch /tmp/waited\nwhile [ -e /tmp/held ]; do /bin/sleep 0.1; done\n"
WITHOUT_DNF = "rm /usr/bin/dnf* && mkdir -p /etc/zypp/repos.d && cp /etc/yum.repos.d/* /etc/zypp/repos.d/"
LOCKS = {
    "apt": ("/var/lib/dpkg/lock-frontend", "/var/cache/apt/archives/lock"),
    "dnf": ("/var/lib/dnf/rpmdb_lock.pid", "/var/lib/rpm/.rpm.lock"),
    "zypper": ("/run/zypp.pid",),
}


@pytest.fixture(scope="module")
def with_zypper(lab):
    """Give the image of a host with apt, dnf and zypper."""
    return ssh_image(lab, "rpm-12", "zypper")


@pytest.mark.parametrize("manager", LOCKS)
def test_installation_and_removal_wait_for_another_package_manager(lab, with_zypper, manager):
    with temporary_container(lab.client, with_zypper) as container:
        host = Host(container=container, name=manager)
        if manager == "apt":
            host.run(SMALL_DEB)
            family, name, target = "deb", "small", "/tmp/small.deb"
        else:
            family, name, target = "rpm", "nftables", "nftables"
        if manager == "zypper":
            host.run(WITHOUT_DNF)
        host.put("/tmp/hold.py", HOLD)
        host.put("/usr/local/bin/sleep", SLEEP, mode=0o755)
        for lock in LOCKS[manager]:
            for words in (("install.sh", family, target), ("remove.sh", family, "purge", name)):
                host.run(f"rm -f /tmp/waited; setsid --fork python3 /tmp/hold.py {lock} >/dev/null 2>&1")
                host.run("until [ -e /tmp/held ]; do /bin/sleep 0.1; done")
                host.run(script.command(*words))
                assert host.file("/tmp/waited").exists, (lock, words)
                version = host.output(script.command("installed.sh", family, name)).splitlines()[1:]
                assert bool(version) is (words[0] == "install.sh"), (lock, words)


def test_a_host_with_zypper_alone_is_deployed_from_a_file_and_from_a_repository(lab, with_zypper, tmp_path):
    with fleet_of(lab, tmp_path, ("server", with_zypper)) as fleet:
        host = fleet.server
        host.run(f"{WITHOUT_DNF} && rpm --erase --force-debian consul")
        assert host.output(script.command("consul.sh")) == "asked"
        assert host.output(script.command("offered.sh", "rpm", "refreshed")) == f"{VERSION}-1"
        fleet.write({"cdh_extra_packages": ["consul"]})
        assert changes(fleet, "deploy")[0][0] == "Install the package"

        site = published_site(tmp_path / "site", make_keys())
        Client(host).serve(site.trees["new"])
        key = tmp_path / "archive.asc"

        def deploy(version, signer="old"):
            key.write_text(site.keys.public(signer))
            repository = {"cdh_repository_url": URL, "cdh_repository_key": str(key), "cdh_version": version}
            # The repository's versions are lower than the file's.
            fleet.write(repository | {"cdh_protect": False})
            return fleet.report("deploy")

        refused = deploy(OLD_VERSION, "wrong")
        assert "cdh_repository_key" in refused["hosts"][0]["remedy"], trouble(refused)
        for version in (OLD_VERSION, NEW_VERSION):
            report = deploy(version)
            assert report["ok"], trouble(report)
            assert report["hosts"][0]["after"].startswith(version)
        installed = host.output(script.command("content.sh", NAME))
        assert host.output(script.command("content.sh", NAME, "rpm", f"{NEW_VERSION}-1")) == installed
        host.run(f"rm /usr/bin/{NAME}")
        host.run(script.command("install.sh", "rpm", "--reinstall", f"{NAME}-{NEW_VERSION}"), seconds=180)
        assert host.file(f"/usr/bin/{NAME}").exists
        missing = deploy("7.7.7")
        assert "cdh_version" in missing["hosts"][0]["remedy"], trouble(missing)

        assert "Remove the package" in changes(fleet, "deploy.remove", "--allow=consul:quorum-lost")[0]
        for path in (f"/usr/bin/{NAME}", f"/etc/zypp/repos.d/{NAME}.repo", KEY_FILES["rpm"]):
            assert not host.file(path).exists, path
        host.run("rpm --query consul dnsmasq")
