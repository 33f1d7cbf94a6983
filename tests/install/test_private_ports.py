"""A host with two networks is upgraded from the last release, and looked at from a machine on each network."""

import sys
from dataclasses import dataclass

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed import lab as testbed
from tests.install import compose_kit
from tests.install.compose_kit import SECRETS
from tests.support.packages import NAME, wait_for_consul
from tests.support.releases import export_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.long,
    pytest.mark.needs("history"),
    pytest.mark.sequence,
    pytest.mark.timeout(900),
]
PROGRAM = b"""#!/bin/sh
trap exit TERM
mkdir -p /www && echo web >/www/index.html && httpd -p 80 -h /www
sleep 3600 &
wait
"""
SHOP = """
services:
  db:
    image: app
    restart: always
    labels: {SERVICE_80_NAME: db}
    ports: ["5432:80", "${PORT}:80", "7000-7001:7000-7001/udp", {target: 80, published: "5434"}]
  web: {image: app, restart: always, ports: ["80"], labels: {SERVICE_NAME: web}}
  proxy: {image: app, restart: always, ports: ["80:80", "0.0.0.0:8080:80"], labels: {SERVICE_IGNORE: "1"}}
"""
OTHER, OTHER6 = "10.77.0.1", "fd77::1"
# Docker binds [::] only if the loopback interface has IPv6, which that of a test host lacks.
WITH_IPV6 = "[Service]\nExecStartPre=sh -c 'echo 0 >/proc/sys/net/ipv6/conf/lo/disable_ipv6'\n"
# Prints the ports that answer. Nothing listens at the UDP port of the container, so its answer is a refusal.
ASK = """
import socket, sys
from concurrent.futures import ThreadPoolExecutor
def ask(port):
    kind = socket.SOCK_DGRAM if port == "7001" else socket.SOCK_STREAM
    with socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, kind) as link:
        link.settimeout(2)
        try:
            link.connect((sys.argv[1], int(port)))
            link.send(b"GET / HTTP/1.0\\r\\n\\r\\n")
            return b" 200 " in link.recv(100)
        except OSError as error:
            return port == "7001" and isinstance(error, ConnectionRefusedError)
print(*(port for port, answers in zip(sys.argv[2:], ThreadPoolExecutor(16).map(ask, sys.argv[2:])) if answers))
"""


@dataclass
class Site:
    """The host, a machine on the cluster's network, and one on the other network."""

    host: object
    member: object
    stranger: object
    project: object

    def connect(self):
        """Give the host its second network."""
        pids = []
        for each in (self.host, self.stranger):
            each.container.reload()
            pids.append(str(each.container.attrs["State"]["Pid"]))
        run(["ip", "link", "add", "eth1", "netns", pids[0], "type", "veth", "peer", "name", "eth1", "netns", pids[1]])
        for number, each in enumerate((self.host, self.stranger), 1):
            each.run("echo 0 >/proc/sys/net/ipv6/conf/eth1/disable_ipv6 && ip link set eth1 up")
            each.run(f"ip address add 10.77.0.{number}/24 dev eth1 && ip address add fd77::{number}/64 dev eth1 nodad")
        self.stranger.run(f"ip route replace {self.host.address()} via {OTHER}")

    def port_of(self, container, address=""):
        """Return a random port at an address; the first line is for IPv4, and the second for IPv6."""
        return self.host.output(f"docker port {container} 80/tcp").split()[":" in address].rpartition(":")[2]

    def private(self, address=""):
        """Return the ports that only the cluster may reach."""
        return ["5432", "5433", "5434", "7001", self.port_of("shop-web-1", address)]

    def public(self, address=""):
        """Return those that keep Docker's meaning."""
        return ["80", "8080", "9000", self.port_of("plain", address), self.port_of("own-web-1", address)]

    def reached(self, machine, address, ports=None, before=()):
        """Return the ports that answer a machine at an address."""
        ports = ports or (*self.private(address), *self.public(address))
        return machine.output([*before, "python3", "-c", ASK, address, *ports]).split()

    def assert_closed(self):
        """Look at the host from both networks."""
        everything, cluster = [*self.private(), *self.public()], self.host.address()
        assert self.reached(self.member, cluster) == everything
        assert self.reached(self.stranger, OTHER) == self.public()
        assert self.reached(self.stranger, cluster) == self.public()
        assert self.reached(self.stranger, OTHER6) == [port for port in self.public(OTHER6) if port != "8080"]

    def starts(self):
        """Return each container with the time of its start."""
        return self.host.output("docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps -q) | sort")


def build_last_release(project, source):
    (project / "cdh.toml").write_text(
        '[package]\nversion = "1.0.0"\n[[applications]]\nname = "shop"\ndirectory = "shop"\n'
    )
    cdh = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
    run([*cdh, "build.deb", "--backend=nfpm"], cwd=project, env={"PYTHONPATH": f"{source}/packaging:{source}"})
    return project / f"dist/{NAME}_1.0.0_all.deb"


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    compose_kit.write_files(project, {"shop/compose.yaml": SHOP})
    package = build_last_release(project, export_last_release(tmp_path_factory.mktemp("release") / "source"))
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        image = host.container.attrs["Config"]["Image"]
        with lab.host(image, name="member") as member, lab.host(image, name="stranger") as stranger:
            made = Site(host, member, stranger, project)
            made.connect()
            host.run("mkdir -p /etc/systemd/system/docker.service.d")
            host.put("/etc/systemd/system/docker.service.d/ipv6.conf", WITH_IPV6)
            host.run("systemctl daemon-reload && systemctl restart docker")
            host.run(f"mkdir -p {SECRETS} /root/own && echo HOST_INTERFACE=eth0 >>/etc/default/{NAME}")
            host.put(f"{SECRETS}/shop.env", "PORT=5433\n", mode=0o600)
            compose_kit.install(host, package)
            wait_for_consul(host)
            host.put("/root/own/compose.yaml", 'services: {web: {image: app, restart: always, ports: ["80"]}}')
            host.run("cd /root/own && docker compose up --detach")
            host.run("docker run --detach --restart always --name plain --publish 80 app")
            host.run("docker run --detach --restart always --publish 9000:80 app")
            wait_for_shop(host)
            yield made


def wait_for_shop(host):
    host.wait_until(lambda: [each["state"] for each in compose_kit.lines_of(host)] == ["ok"], 90)


def lines_in(output):
    return [line.partition('ports: ["')[2].rstrip('"]\r') for line in output.splitlines() if "keep it open" in line]


def test_the_upgrade_keeps_the_ports_closed_to_the_other_network_and_keeps_the_containers(site):
    package, before = compose_kit.build(site.project, "1.1.0", ["shop"]), site.starts()
    assert lines_in(compose_kit.install(site.host, package)) == []
    site.assert_closed()
    assert site.starts() == before


def test_the_host_its_containers_and_consul_reach_the_ports(site):
    host, cluster = site.host, site.host.address()
    ports = ["5432", site.port_of("shop-web-1")]
    for address in ("127.0.0.1", "169.254.1.1", cluster, OTHER):
        assert site.reached(host, address, ports) == ports
    for container in ("plain", "shop-proxy-1"):
        process = host.output(["docker", "inspect", "--format={{.State.Pid}}", container])
        for address in ("169.254.1.1", cluster):
            assert site.reached(host, address, ports, ("nsenter", "--net", f"--target={process}")) == ports
    assert host.output("getent ahostsv4 web.service.consul").split()[0] == cluster
    states = [each["state"] for item in ("guard", "services") for each in compose_kit.lines_of(host, item)]
    assert set(states) == {"ok"}
    assert lines_in(host.output([NAME, "plan"])) == []


def test_a_new_random_port_is_closed_before_the_watch_has_seen_it(site):
    host, former = site.host, site.port_of("shop-web-1")
    host.run(f"systemctl kill --signal=STOP {NAME}-watch.service && docker restart shop-web-1 own-web-1 plain")
    try:
        assert site.port_of("shop-web-1") != former
        assert site.reached(site.member, host.address()) == [*site.private(), *site.public()]
        assert site.reached(site.stranger, OTHER) == site.public()
    finally:
        host.run(f"systemctl kill --signal=CONT {NAME}-watch.service")
    host.wait_until(lambda: not site.reached(site.stranger, OTHER6, site.private(OTHER6)), 10)


def test_the_plan_names_a_new_port_and_apply_closes_it(site):
    host = site.host
    host.put(f"{SECRETS}/shop.env", "PORT=5440\n", mode=0o600)
    assert lines_in(host.output([NAME, "plan"])) == ["0.0.0.0:5440:80"]
    host.run([NAME, "apply"], seconds=120)
    assert site.reached(site.member, host.address(), ["5440"]) == ["5440"]
    assert site.reached(site.stranger, OTHER, ["5440", "80"]) == ["80"]
    host.put(f"{SECRETS}/shop.env", "PORT=5433\n", mode=0o600)
    host.run([NAME, "apply"], seconds=120)


def test_after_a_reboot_the_ports_are_closed_before_the_unit_of_the_application_runs(site):
    host, unit = site.host, f"{NAME}-application@shop.service"
    host.run(["systemctl", "mask", unit])
    testbed.shut_down(host)
    site.stranger.wait_until(lambda: not site.stranger.file("/sys/class/net/eth1").exists, 20)
    testbed.power_on(host)
    site.connect()
    host.wait_until(lambda: len(host.output("docker ps -q").split()) == 6, 60)
    assert site.reached(site.stranger, OTHER, site.private()) == []
    wait_for_consul(host)
    site.assert_closed()
    host.run(f"systemctl unmask {unit} && {NAME} apply", seconds=120)


def test_the_ports_follow_the_address_of_the_cluster_and_leave_with_the_application(site):
    host, former = site.host, site.host.address()
    host.run(f"{NAME} unset HOST_INTERFACE && {NAME} set HOST_IP={OTHER}", seconds=180)
    assert site.reached(site.stranger, OTHER, site.private()) == site.private()
    host.wait_until(lambda: not site.reached(site.member, former, site.private()), 20)

    host.run([NAME, "set", "APPLICATIONS=none"], seconds=120)
    host.run("docker run --detach --publish 5432:80 app")
    host.wait_until(lambda: site.reached(site.member, former, ["5432"]) == ["5432"], 10)
