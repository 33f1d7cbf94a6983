"""A real cluster in one network namespace: a server, the package's client behind its dnsmasq, and a stock client.

The stock client is the control: it has none of the package's settings, only the site's name server as its recursor.
"""

import contextlib
import http.client
import json
import re
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

import dns.exception
import dns.message
import dns.query
import dns.rdatatype

from consul_docker_host.testbed.speed import scaled
from host_program.system import netns
from tests.host.conftest import COMMAND, FakeHost, render
from tests.host.judge import consul_program
from tests.support.needs import need

OURS, SERVER, CLIENT, STOCK, REMOTE = "169.254.1.1", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"
# The site's name servers. Each has another address for the outside name.
SITE, NEXT_SITE = "10.0.0.53", "10.0.0.54"
OUTSIDE = "db.cloud.example"
OUTSIDE_AT = {SITE: SERVER, NEXT_SITE: "192.0.2.8"}
PORT_53, CONTROL, FORWARDER = (OURS, 53), (STOCK, 8600), ("127.0.0.1", 153)
RUN = "run/consul-docker-host"
SITE_OPTIONS = "etc/dnsmasq.d/site.conf"
DROP_IN = "usr/lib/systemd/system/dnsmasq.service.d/50-consul-docker-host.conf"
BARE_DNSMASQ = ("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--user=root")
# As on Debian, with the directory of further files first.
DNSMASQ_UNIT = "[Service]\nExecStart=/usr/sbin/dnsmasq -k -7 /etc/dnsmasq.d\n"
CONSUL_UNIT = (
    f"[Service]\nExecStart=/usr/bin/consul agent -config-dir=/{RUN}/base.d -config-dir=/etc/consul.d"
    f" -config-dir=/{RUN}/consul.d\n"
)
# What systemd does for the forwarder.
ACTIVATE = f"""
import os, socket, sys
links = [socket.socket(type=socket.SOCK_DGRAM), socket.create_server({FORWARDER})]
links[0].bind({FORWARDER})
for link in links:
    link.set_inheritable(True)
os.environ["CONSUL_DOCKER_HOST_ROOT"] = sys.argv[1]
os.execl(sys.executable, "python3", "-ISB", sys.argv[1] + "/usr/lib/consul-docker-host", "forwarder")
"""


def wait_until(condition, what, seconds=30):
    """Return the seconds after which the condition held."""
    begin = time.monotonic()
    while True:
        with contextlib.suppress(OSError, EOFError, dns.exception.Timeout):
            if condition():
                return time.monotonic() - begin
        assert time.monotonic() - begin < scaled(seconds), f"timeout: {what}"
        time.sleep(0.02)


@dataclass
class Cluster:
    """The processes by their names, and the host of the package's client."""

    host: FakeHost
    directory: Path
    processes: dict[str, subprocess.Popen] = field(default_factory=dict)

    @property
    def network(self):
        """The path of the network's namespace."""
        return f"/proc/{self.processes['network'].pid}/ns/net"

    @property
    def enter(self):
        """The words before a command that runs in the cluster's network."""
        return ["nsenter", f"--net={self.network}"]

    def inside(self, function):
        """Call a function in the cluster's network."""
        return netns.inside(self.network, function)

    def start(self, name, *argv):
        """Start a process in place of the one with this name."""
        self.stop(name)
        with (self.directory / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen([*self.enter, *argv], stdout=log, stderr=log)

    def stop(self, name):
        """Kill a process."""
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def start_stock(self, name, address, **settings):
        """Start an agent that has nothing of the package."""
        own = {"node_name": name, "bind_addr": address, "client_addr": address, "disable_update_check": True}
        file = self.directory / f"{name}.json"
        file.write_text(json.dumps(own | settings))
        self.start(name, consul_program(), "agent", f"-data-dir={self.directory / name}", f"-config-file={file}")

    def start_server(self, **settings):
        """Start the only server."""
        self.start_stock("server", SERVER, server=True, bootstrap=True, performance={"raft_multiplier": 1}, **settings)

    def start_client(self):
        """Render the package's settings, and start its agent."""
        self.host.script("render", "consul", "--render")
        layers = (
            f"-config-dir={self.host.root / each}" for each in (f"{RUN}/base.d", "etc/consul.d", f"{RUN}/consul.d")
        )
        self.start("client", consul_program(), "agent", f"-data-dir={self.directory / 'client'}", *layers)

    def start_dnsmasq(self, options=None):
        """Start dnsmasq with the package's command line; ``options`` replace the lines of the administrator's file."""
        if options is not None:
            self.host.write(SITE_OPTIONS, options)
            self.host.script("dnsmasq", "--now")
        words = self.host.read(f"{RUN}/dnsmasq.env").split('"')[1].split()
        words = [f"{self.host.root}{word}" if word == "/etc/dnsmasq.d" else word for word in words]
        main = f"--conf-file={self.host.root}/etc/dnsmasq.conf"
        if "--server=127.0.0.1#153" in words:
            self.start_forwarder()
        # dnsmasq scans a table of a third of this size for each packet.
        files = re.search(r"^LimitNOFILE=(\d+)$", self.host.read(DROP_IN), re.MULTILINE)[1]
        limited = ("prlimit", f"--nofile={files}", "dnsmasq")
        self.start("dnsmasq", *limited, *words, main, "--pid-file=", "--user=root", "--no-hosts")
        wait_until(lambda: self.ask(PORT_53, "cachesize.bind", rdclass="CH", kind="TXT", seconds=0.1), "dnsmasq")

    def start_forwarder(self):
        """Start the forwarder with the Python of the system, and wait until it answers."""
        self.host.script("dnsmasq", "--no-bypass")
        self.start("forwarder", "prlimit", "--nofile=16384", "/usr/bin/python3", "-c", ACTIVATE, str(self.host.root))
        wait_until(lambda: self.ask(FORWARDER, "0123abcd.test", "TXT", seconds=0.1), "the forwarder")

    def start_site(self, address, *options):
        """Start a name server of the site."""
        names = (f"--host-record={OUTSIDE},{OUTSIDE_AT[address]}", "--local=/example/arpa/", "--local-ttl=0")
        place = (f"--listen-address={address}", "--bind-interfaces", "--no-resolv", "--no-hosts")
        self.start(f"site-{address}", *BARE_DNSMASQ, *place, *names, *options)
        wait_until(lambda: self.addresses((address, 53), OUTSIDE, seconds=0.1), "the site's server")

    def wait_for_names(self, *places):
        """Wait until each address and port resolves Consul's own name."""
        for place in places:
            wait_until(lambda place=place: self.addresses(place, "consul.service.consul"), f"names at {place}", 60)

    def warnings(self, *links):
        """Return what `check` finds wrong with these items, each as its text and remedy."""
        done = self.host.run([*self.enter, str(self.host.root / COMMAND), "check", "--json"], check=False)
        lines = [line for line in json.loads(done.stdout)["links"] if line["name"] in links]
        assert {line["name"] for line in lines} == set(links)
        return [f"{line['text']} -> {line['remedy']}" for line in lines if line["state"] != "ok"]

    def api(self, path, body=None, *, method="PUT", at=SERVER, token=""):
        """Return the answer of an agent's API; raise OSError for any other status than 200."""

        def call():
            with contextlib.closing(http.client.HTTPConnection(at, 8500, timeout=scaled(10))) as connection:
                text = None if body is None else json.dumps(body)
                connection.request(method, f"/v1/{path}", text, {"X-Consul-Token": token})
                answer = connection.getresponse()
                content = answer.read()
                if answer.status != http.HTTPStatus.OK:
                    raise OSError(f"{path}: {content}")
                return json.loads(content or "null")

        return self.inside(call)

    def register(self, name, *addresses, node="", token="", **service):
        """Register an instance at each address, on a node without an agent."""
        for number, address in enumerate(addresses):
            instance = {"ID": f"{name}-{number}", "Service": name, "Address": address, "Port": 8000 + number} | service
            entry = {"Node": node or "external", "Address": "10.2.0.1", "Service": instance}
            self.api("catalog/register", entry, token=token)

    def ask(self, place, name, kind="A", *, size=0, is_tcp=False, rdclass="IN", seconds=3):
        """Return the answer to one query; ``size`` is that of EDNS."""
        query = dns.message.make_query(name, kind, rdclass, use_edns=0 if size else False, payload=size or None)
        send = dns.query.tcp if is_tcp else dns.query.udp
        return self.inside(lambda: send(query, place[0], scaled(seconds), place[1], one_rr_per_rrset=True))

    def addresses(self, place, name, **options):
        """Return the IPv4 addresses of a name in the order of the answer."""
        return [each[0].address for each in self.ask(place, name, **options).answer if each.rdtype == dns.rdatatype.A]


@contextlib.contextmanager
def make_cluster(directory, settings=""):
    """Give the network and the host with the rendered package; no agent runs yet."""
    need("root", "iproute2", "dnsmasq-base", "consul")
    (directory / "fakes").mkdir()
    host = FakeHost(root=render(directory / "root", settings), fakes=directory / "fakes")
    host.replace("ip", f"echo '1: lo    inet {CLIENT}/24 scope global lo'")
    for program in ("docker", "getent", "journalctl", "podman", "systemctl"):
        host.replace(program, "exit 1")
    # `check` would let it test the files of this machine.
    host.replace("dnsmasq", "exit 0")
    host.configure(f"HOST_IP={CLIENT}\nRETRY_JOIN={SERVER}\nNODE_NAME=client\nOPEN_GOSSIP=yes\n")
    host.write("etc/consul.d/site.hcl", 'retry_interval = "1s"\n')
    host.write("etc/resolv.conf", f"nameserver {SITE}\n")
    host.write("etc/dnsmasq.conf", "")
    host.write("usr/lib/systemd/system/dnsmasq.service", DNSMASQ_UNIT)
    host.write("usr/lib/systemd/system/consul.service", CONSUL_UNIT)
    host.script("resolver", "apply")
    cluster = Cluster(host, directory)
    addresses = "".join(
        f"ip address add {each}/32 dev lo; " for each in (OURS, SERVER, CLIENT, STOCK, REMOTE, *OUTSIDE_AT)
    )
    argv = ["unshare", "--net", "sh", "-ec", f"ip link set lo up; {addresses}echo; exec cat"]
    # It ends with its input, so also if the tests are killed.
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline(), "the network could not be made"
        cluster.processes["network"] = holder
        try:
            yield cluster
        finally:
            for name in reversed(list(cluster.processes)):
                cluster.stop(name)


@contextlib.contextmanager
def running_cluster(directory, settings="", **of_control):
    """Give a cluster in which port 53 and the control answer."""
    with make_cluster(directory, settings) as cluster:
        cluster.start_site(SITE)
        cluster.start_server()
        cluster.start_dnsmasq()
        wait_until(lambda: cluster.api("status/leader", method="GET"), "a leader", 60)
        cluster.start_client()
        cluster.start_stock("stock", STOCK, **{"retry_join": [SERVER], "recursors": [SITE]} | of_control)
        cluster.wait_for_names(PORT_53, CONTROL)
        yield cluster
