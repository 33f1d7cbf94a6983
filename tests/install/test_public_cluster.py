"""A secure cluster that has only public addresses is upgraded from the last release, and taken back.

No test here sends a packet to a metadata service: tests/host/firewall/test_metadata.py does that in closed namespaces.
"""

import json
import re
from dataclasses import dataclass

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed import lab as testbed
from tests.install import compose_kit
from tests.install.test_private_ports import PROGRAM, build_last_release, wait_for_shop
from tests.support.packages import NAME
from tests.support.releases import export_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.long,
    pytest.mark.needs("history"),
    pytest.mark.sequence,
    pytest.mark.timeout(900),
]
SHOP = """
services:
  db: {image: app, restart: always, ports: ["5432:80", "80"], labels: {SERVICE_NAME: db}}
"""
BLOG = 'services: {web: {image: app, restart: always, ports: ["6000:80"], labels: {SERVICE_NAME: blog}}}'
HOST, MEMBER, STRANGER = "203.0.113.1", "203.0.113.2", "203.0.113.3"
SETTINGS = f"/etc/default/{NAME}"


@dataclass
class Site:
    """The server, a machine with the addresses of a member and of a stranger, and the last release's package."""

    host: object
    other: object
    project: object
    former: object

    def connect(self):
        """Give both machines the public network."""
        pids = []
        for each in (self.host, self.other):
            each.container.reload()
            pids.append(str(each.container.attrs["State"]["Pid"]))
        run(["ip", "link", "add", "eth1", "netns", pids[0], "type", "veth", "peer", "name", "eth1", "netns", pids[1]])
        for each, address in ((self.host, HOST), (self.other, MEMBER), (self.other, STRANGER)):
            each.run(f"ip link set eth1 up && ip address add {address}/24 dev eth1")

    def ports(self):
        """Return the fixed and the random port of the first application, and the port of the second one."""
        published = re.findall(r"0\.0\.0\.0:(\d+)", self.host.output("docker port shop-db-1"))
        return [*sorted(published, key=int), "6000"]

    def reached(self, source):
        """Return the ports that answer an address."""
        curl = f"curl -sf -m 2 -o /dev/null --interface {source} http://{HOST}"
        return [port for port in self.ports() if self.other.run(f"{curl}:{port}/", check=False).returncode == 0]

    def risks(self):
        """Return the lines of `check` about what the upgrade has left open."""
        *former, rules = compose_kit.lines_of(self.host, "guard")
        assert rules["state"] == "ok"
        return former

    def cloud_bridges(self):
        """Return the interfaces from which the kernel lets packets go to the metadata service."""
        return re.findall('iifname "(.*)"', self.host.output("nft list chain ip consul_docker_host cloud"))

    def bridge(self, network):
        """Return the bridge of one of Docker's networks."""
        return "br-" + self.host.output(["docker", "network", "inspect", "--format={{.Id}}", network])[:12]


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    compose_kit.write_files(project, {"shop/compose.yaml": SHOP, "blog/compose.yaml": BLOG})
    built = build_last_release(project, export_last_release(tmp_path_factory.mktemp("release") / "source"))
    former = built.copy(tmp_path_factory.mktemp("former") / built.name)
    with (
        compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host,
        lab.host(host.container.attrs["Config"]["Image"], name="other", resolv_conf=upstream.resolv_conf) as other,
    ):
        made = Site(host, other, project, former)
        made.connect()
        host.put(SETTINGS, f"HOST_IP={HOST}\nDRAIN_SECONDS=1\n")
        other.put(SETTINGS, f"HOST_IP={MEMBER}\nAPPLICATIONS=none\n")
        for each in (host, other):
            compose_kit.install(each, former)
        host.run([NAME, "init"], seconds=180)
        host.run([NAME, "set", "JOIN_TOKEN_COMMAND=false"], seconds=120)
        wait_for_shop(host)
        yield made


def test_the_upgrade_cuts_nobody_off_and_a_new_application_gets_the_new_rules(site):
    host = site.host
    assert site.reached(STRANGER) == site.ports()[:2]
    package = compose_kit.build(site.project, "1.1.0", ["shop", "blog"])
    request = f"curl -sf -m 0.9 -o /dev/null --interface {STRANGER} http://{HOST}:5432/; echo $? >>/run/codes"
    site.other.put("/root/stream", f"for _ in $(seq 1500); do {request}; sleep 0.2; done")
    site.other.run("systemd-run --unit=stream sh /root/stream")
    compose_kit.install(host, package)
    host.wait_until(f"curl -sf http://{HOST}:6000/", 60)
    site.other.run("systemctl stop stream")

    assert set(site.other.output("cat /run/codes").split()) == {"0"}
    assert site.reached(STRANGER) == site.ports()[:2]
    assert site.cloud_bridges() == ["lo", site.bridge("shop_default")]
    ports, cloud = site.risks()
    assert (ports["state"], cloud["state"]) == ("warn", "ok")
    assert "shop: port 5432 of db" in ports["text"]
    assert "shop_default" in cloud["text"]
    assert "blog" not in ports["text"] + cloud["text"]


def test_a_new_member_gets_in_within_seconds(site):
    assert "6000" not in site.reached(MEMBER)
    site.other.put("/root/token", site.host.output([NAME, "token"]), mode=0o600)
    site.other.run([NAME, "join", "/root/token"], seconds=180)
    site.other.wait_until(f"curl -sf -m 1 --interface {MEMBER} http://{HOST}:6000/", 6)


def test_the_remedies_of_check_close_what_was_left_open(site):
    for line in site.risks():
        site.host.run(f"{line['text']} {line['remedy']}".rpartition("run: ")[2], seconds=120)
    assert site.risks() == []
    assert (site.reached(STRANGER), site.reached(MEMBER)) == ([], site.ports())
    assert site.cloud_bridges() == ["lo"]


def test_after_a_boot_without_consul_the_members_still_get_in(site):
    host = site.host
    host.run("systemctl mask consul.service")
    testbed.shut_down(host)
    site.other.wait_until(lambda: not site.other.file("/sys/class/net/eth1").exists, 20)
    testbed.power_on(host)
    site.connect()
    host.wait_until(lambda: len(host.output("docker ps -q").split()) == 2, 60)
    host.wait_until(lambda: site.reached(MEMBER) == site.ports(), 30)
    assert site.reached(STRANGER) == []
    assert site.cloud_bridges() == ["lo"]
    host.run(f"systemctl unmask consul.service && {NAME} apply", seconds=180)


def test_the_last_release_takes_the_host_back(site):
    host = site.host
    compose_kit.install(host, site.former)
    wait_for_shop(host)
    assert site.reached(STRANGER) == site.ports()[:2]
    lines = json.loads(host.run([NAME, "check", "--json"], check=False, seconds=120).stdout)["links"]
    assert {each["state"] for each in lines if each["name"] in {"settings", "guard"}} == {"ok"}
