"""Scenario: a first installation brings packages along, and a removal leaves them; neither replaces what runs there.

Consul was set up by a role that unpacks its release, the site's name server has 127.0.0.1, and the package archives
that the host knows have a Consul and a Docker as well.
"""

from collections.abc import Iterator

import docker
import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.test_existing_names import INSTALL, UNBOUND, with_downloads
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.containers.upstream import Upstream
from tests.support.packages import Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12"), pytest.mark.sequence]

BINARY, UNIT = "/usr/bin/consul", "/usr/lib/systemd/system/consul.service"
# What a role leaves: no package knows the program, its user and its unit.
BY_HAND = f"""
cp -a {BINARY} {UNIT} /root/
dpkg --purge consul
mv /root/consul {BINARY}
install -D -m 644 /root/consul.service {UNIT}
useradd --system --user-group consul
mkdir -p /etc/consul.d /opt/consul
"""
CONFIG = """data_dir = "/opt/consul"
node_name = "existing"
server = true
bootstrap_expect = 1
bind_addr = "{address}"
retry_join = ["{address}"]
performance { raft_multiplier = 1 }
"""
# An archive with packages of these names, which apt prefers to those that the lab hides.
OFFERED = ("consul", "docker.io")
ARCHIVE = f"""
mkdir -p /srv/archive && cd /srv/archive
for name in {" ".join(OFFERED)}; do
    mkdir -p $name/DEBIAN $name/usr/bin
    echo '#!/bin/sh' >$name/usr/bin/${{name%.io}}
    printf 'Package: %s\\nVersion: 99\\nArchitecture: all\\nMaintainer: site\\nDescription: site\\n' $name \\
        >$name/DEBIAN/control
    dpkg-deb --build $name
    dpkg-deb --field $name.deb
    printf 'Filename: ./%s.deb\\nSize: %s\\n' $name $(stat -c %s $name.deb)
    echo "SHA256: $(sha256sum $name.deb | cut -d ' ' -f 1)"
    echo
done | grep -v '^dpkg-deb:' >Packages
echo 'deb [trusted=yes] file:/srv/archive ./' >/etc/apt/sources.list.d/site.list
printf 'Package: {" ".join(OFFERED)}\\nPin: origin ""\\nPin-Priority: 990\\n' >/etc/apt/preferences.d/a-site
apt-get update -o Dir::Etc::SourceList=sources.list.d/site.list -o Dir::Etc::SourceParts=- -o APT::Get::List-Cleanup=0
"""
FIRST_ADDRESS = "hostname -I | cut -d ' ' -f 1"


@pytest.fixture(scope="module")
def host(
    engine: docker.DockerClient, lab: Lab, consul_base: str, upstream: Upstream, installer: Installer
) -> Iterator[Host]:
    """Give the host before the package, on which nothing is installed that the package depends on."""
    image = with_downloads(engine, consul_base, "existing-packages", ["unbound"])
    with lab.host(image, name="existing", resolv_conf="nameserver 127.0.0.1\n") as host:
        installer.bring(host)
        host.run(f"{BY_HAND}{ARCHIVE}", seconds=60)
        host.run("mkdir -p /etc/unbound/unbound.conf.d")
        host.put("/etc/unbound/unbound.conf.d/site.conf", UNBOUND.format(upstream=upstream.address))
        host.run(f"{INSTALL} unbound", seconds=120)
        host.put("/etc/consul.d/consul.hcl", CONFIG.replace("{address}", host.address()))
        host.run("chown -R consul:consul /etc/consul.d /opt/consul; systemctl enable --now consul", seconds=60)
        assert_works(host)
        yield host


def assert_works(host: Host) -> None:
    """Fail unless the host finds outside names, and Consul is a member of its cluster."""
    host.wait_until(f"getent hosts {OUTSIDE} | grep -q '^{OUTSIDE_ADDRESS} '", 20)
    host.wait_until("consul members -http-addr=127.0.0.1:8500 | grep -q '^existing .* alive '", 60)


def test_the_install_pulls_in_no_second_consul_or_docker(host: Host, installer: Installer) -> None:
    """Their files would replace those that no package owns, and dpkg asks nobody."""
    program = host.output(f"sha256sum {BINARY} {UNIT}")
    first = host.output(FIRST_ADDRESS)

    installer.install(host)

    installed = host.output("dpkg-query --show --showformat='${db:Status-Abbrev}${Package}\\n' | sed -n 's/^ii *//p'")
    assert not set(OFFERED) & set(installed.split())
    assert host.output(f"sha256sum {BINARY} {UNIT}") == program
    assert_works(host)
    assert host.output(FIRST_ADDRESS) == first, "scripts take the first address for the host's own"


def test_dnsmasq_releases_the_address_to_its_owner_after_a_purge(host: Host, installer: Installer) -> None:
    installer.purge(host)
    assert host.failed_units() == ""
    assert not host.service("dnsmasq").is_enabled, "at a boot it might be the first at 127.0.0.1"
    reboot(host)
    assert_works(host)
