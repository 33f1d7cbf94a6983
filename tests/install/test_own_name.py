"""A package with its own name and an overlay replaces ours on a working host, is upgraded, and gives way again."""

import pytest

from consul_docker_host.testbed.distributions import Family
from tests.install.deb_kit import Deb
from tests.install.release_kit import install_release, wait_for_upgrade
from tests.install.rpm_kit import Rpm
from tests.support.packages import NAME, Installer
from tests.support.releases import OLDEST_VERSION
from tests.support.variants import build_variant

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13", "rpm-12"), pytest.mark.sequence]
OWN = "acme-host"
SITE = "/etc/acme/site one.conf"
ADDED = "/etc/acme/added.conf"
STATE = f"/var/lib/{NAME}"
EVERYWHERE = f"{STATE}/dnsmasq-everywhere"


def own_package(folder, family, version):
    def change(work):
        file = work.root / f"overlay{SITE}.j2"
        file.parent.mkdir(parents=True)
        file.write_text("version={{ package.version }}\n")
        if version != "1.0":
            (work.root / f"overlay{ADDED}").write_text("packaged\n")

    settings = f'package = {{ name = "{OWN}", version = "{version}" }}\noverlay.directory = "overlay"\n'
    # The conffile of dnsmasq differs from ours.
    settings += "dns.cache_size = 777\n"
    package = build_variant(folder / version, family.value, settings=settings, change=change)
    return Installer(package=package, family=family)


@pytest.fixture(scope="module")
def own(tmp_path_factory, distribution):
    folder = tmp_path_factory.mktemp("own")
    return [own_package(folder, distribution.family, version) for version in ("1.0", "1.1")]


@pytest.fixture(scope="module")
def node(server):
    """Give the agent's ID, on a host with a Consul that is enabled, a stored key, and a file in the package's state."""
    server.run(f"systemctl enable consul && mkdir -p {STATE} && touch {STATE}/sample")
    # As where dnsmasq came with the package: it must not begin to serve the network.
    server.run(f"rm -f {EVERYWHERE} && {NAME} apply")
    server.run("curl -fsS -X PUT -d kept http://169.254.1.1:8500/v1/kv/sample")
    return server.output("cat /opt/consul/node-id")


def installed(host, family):
    query = "dpkg-query --search" if family is Family.DEB else "rpm --query --queryformat '%{NAME}:' --file"
    return host.output(f"{query} /usr/bin/{NAME}").rpartition(":")[0]


def assert_works(host, node, *, may_serve_all=False):
    wait_for_upgrade(host)
    host.wait_until("curl -fsS http://169.254.1.1:8500/v1/kv/sample?raw | grep -qx kept", 30)
    assert host.output("cat /opt/consul/node-id") == node
    assert "\nROLE=server" in host.file(f"/etc/default/{NAME}").text
    assert "CONSUL_HTTP_ADDR" in host.file("/etc/environment").text
    notes = set(host.output(["ls", STATE]).split())
    assert "sample" in notes
    assert may_serve_all or not host.file(EVERYWHERE).exists
    assert not notes & {"living-consul", "taken-over", "preset-due", "upgrade-due", "consul"}
    assert host.service(f"{NAME}.target").is_enabled
    host.wait_until(f"systemctl is-active {NAME}-guard.service && systemctl is-active {NAME}-watch.service", 20)
    assert host.failed_units() == ""


def test_a_renamed_package_replaces_the_default_one(server, node, own, distribution):
    said = own[0].install(server).output
    assert ("takes over the address" in said) is (distribution.family is Family.DEB)
    assert installed(server, distribution.family) == OWN
    assert server.file(SITE).text == "version=1.0\n"
    assert_works(server, node)
    if distribution.family is Family.DEB:
        Deb(server).dpkg("--purge", NAME)
        assert server.output(["dpkg", "--verify", OWN]) == ""
        assert_works(server, node)


def test_an_upgrade_keeps_the_host_s_version_of_the_overlay_s_files(server, node, own, distribution):
    server.put(SITE, "edited\n")
    server.put(ADDED, "by hand\n")
    own[1].install(server)
    assert server.file(ADDED).text == "by hand\n"
    assert server.file(SITE).text == "edited\n"
    assert (
        server.file(SITE + (".dpkg-dist" if distribution.family is Family.DEB else ".rpmnew")).text == "version=1.1\n"
    )
    assert_works(server, node)


def test_the_default_package_replaces_the_renamed_one(server, node, installer, distribution):
    installer.bring(server)
    if distribution.family is Family.DEB:
        installer.install(server)
        Deb(server).apt("purge", OWN)
    else:
        Rpm(server).dnf("install", "--allowerasing", installer.target)
    assert installed(server, distribution.family) == NAME
    # As in any upgrade, an edited file stays although the new version lacks it.
    assert server.file(SITE).text == "edited\n"
    assert SITE in server.run([NAME, "check"], check=False, seconds=120).stdout
    server.run(["rm", SITE])
    assert_works(server, node)


def test_a_renamed_package_replaces_the_default_one_without_apt_or_dnf(server, node, own, distribution):
    is_deb = distribution.family is Family.DEB
    Deb(server).dpkg("--install", own[1].target) if is_deb else Rpm(server).run("--upgrade", own[1].target)
    assert_works(server, node)
    Deb(server).apt("purge", OWN) if is_deb else Rpm(server).run("--erase", OWN)
    for path in (SITE, STATE, f"/etc/default/{NAME}", f"/usr/lib/{NAME}", "/sys/class/net/dummy0"):
        assert not server.file(path).exists, path


def test_a_renamed_package_replaces_the_oldest_release(lab, ready, upstream, own, distribution):
    with lab.host(ready, name=f"{distribution.name}-oldest", resolv_conf=upstream.resolv_conf) as host:
        install_release(host, OLDEST_VERSION, distribution.family)
        own[0].become_server(host)
        host.run(f"mkdir -p {STATE} && touch {STATE}/sample")
        host.run("curl -fsS -X PUT -d kept http://169.254.1.1:8500/v1/kv/sample")
        node = host.output("cat /opt/consul/node-id")
        served_all = host.file(EVERYWHERE).exists
        own[0].install(host)
        if distribution.family is Family.DEB:
            Deb(host).dpkg("--purge", NAME)
        assert_works(host, node, may_serve_all=True)
        assert host.file(EVERYWHERE).exists or not served_all
