"""Scenario: the package comes to hosts that already serve and ask for names, and takes nothing away.

Each host is one that somebody set up before. The same questions are answered before, after the install, after an
apply, after a reinstallation and after the purge; between install and purge our address answers as well.
"""

import contextlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import docker
import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import derived_image, prepare
from consul_docker_host.testbed.lab import Lab, reboot
from tests.install.test_launcher import network_settings
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, NAME, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

# Downloaded but not installed: a scenario installs the neighbour that it is about.
NEIGHBOURS = ("unbound", "bind9", "openresolv", "resolvconf", "iptables")
# Before Debian 12 and Ubuntu 22.10, resolved is a part of the package systemd.
RESOLVED_PACKAGE = "$(test -e /lib/systemd/systemd-resolved || echo systemd-resolved)"
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends --no-download"
READY_SECONDS = 20.0
UNBOUND = """server:
  interface: 127.0.0.1
  do-ip6: no
  module-config: "iterator"
  local-zone: "site.lan." static
  local-data: "only.site.lan. A 10.7.7.7"
forward-zone:
  name: "."
  forward-addr: {upstream}
"""
CONSUL_ZONE = """server:
  local-zone: "consul." static
  local-data: "consul.service.consul. A 10.8.8.1"
  local-data: "db.service.consul. A 10.8.8.8"
"""
# Stands for the servers of the site's cluster, which answer these names alone.
CONSUL_SERVER = (
    "systemd-run --quiet --unit=site-consul dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv "
    "--bind-interfaces --listen-address=127.0.0.1 --port=8601 "
    "--host-record=consul.service.consul,10.8.8.1 --host-record=db.service.consul,10.8.8.8"
)
# Consul's own documentation leads all questions to it like this. No program listens at port 53.
REDIRECTED = (
    "for way in 'PREROUTING' 'OUTPUT -d localhost'; do for protocol in udp tcp; do "
    "iptables -t nat -A $way -p $protocol --dport 53 -j REDIRECT --to-ports 8600; done; done; "
    "systemctl enable consul; systemctl --no-block start consul"
)
RECURSORS = (
    '{"server": true, "bootstrap_expect": 1, "data_dir": "/opt/consul", "client_addr": "0.0.0.0", '
    '"recursors": ["{upstream}"], "performance": {"raft_multiplier": 1}}'
)
# Stands for a public server: it knows no name of the site, and answers faster than the site's own server.
PUBLIC_SERVER = (
    "ip address add 198.51.100.1/32 dev lo; "
    "systemd-run --quiet --unit=public-server dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file "
    "--no-resolv --bind-interfaces --listen-address=198.51.100.1 --address=/#/"
)
BIND = """options {{
  directory "/var/cache/bind";
  listen-on {{ 127.0.0.1; }};
  listen-on-v6 {{ none; }};
  dnssec-validation no;
  recursion yes;
  forward only;
  forwarders {{ {upstream}; }};
}};
"""


@dataclass(frozen=True, kw_only=True)
class Existing:
    """A host before the package: how it was set up, and the questions that it answers, each with its answer.

    ``{upstream}`` stands for the site's name server and ``{host}`` for the host's address in the network.
    """

    setup: str
    answers: dict[str, str]
    resolv_conf: str = "# written by hand\nnameserver {upstream}\n"
    marks: tuple[pytest.MarkDecorator, ...] = ()
    files: dict[str, str] = field(default_factory=dict)
    # These are asked at our address once the package is there.
    ours: dict[str, str] = field(default_factory=lambda: {upstream.NAME: upstream.ADDRESS})


# The fixture has the name of the module.
OUTSIDE_NAME, OUTSIDE_ADDRESS = upstream.NAME, upstream.ADDRESS
OUTSIDE = f"getent hosts {upstream.NAME} | cut -d ' ' -f 1"
HOSTS = {
    "a stock dnsmasq that serves the LAN": Existing(
        setup="systemctl restart dnsmasq",
        files={"/etc/dnsmasq.d/lan.conf": "host-record=router.lan,10.9.9.9\n"},
        answers={
            f"{DIG} router.lan @{{host}}": "10.9.9.9",
            f"{DIG} router.lan @127.0.0.1": "10.9.9.9",
            OUTSIDE: upstream.ADDRESS,
        },
        ours={"router.lan": "10.9.9.9", upstream.NAME: upstream.ADDRESS},
    ),
    "dnsmasq with servers in a file of its own": Existing(
        # dnsmasq never reads a file of servers from 1970, which is the time of files that the lab writes.
        setup="touch /etc/resolv.dnsmasq; systemctl restart dnsmasq",
        files={
            "/etc/dnsmasq.d/site.conf": "resolv-file=/etc/resolv.dnsmasq\n",
            "/etc/resolv.dnsmasq": "nameserver {upstream}\n",
        },
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: upstream.ADDRESS, f"{DIG} {upstream.NAME} @{{host}}": upstream.ADDRESS},
    ),
    "unbound at 127.0.0.1": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} unbound && systemctl restart unbound",
        files={"/etc/unbound/unbound.conf.d/site.conf": UNBOUND},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={
            OUTSIDE: upstream.ADDRESS,
            f"{DIG} only.site.lan @127.0.0.1": "10.7.7.7",
            "getent hosts only.site.lan | cut -d ' ' -f 1": "10.7.7.7",
        },
        ours={"only.site.lan": "10.7.7.7", upstream.NAME: upstream.ADDRESS},
    ),
    "BIND at 127.0.0.1": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} -o Dpkg::Options::=--force-confold bind9 && "
        "systemctl restart named",
        files={"/etc/bind/named.conf.options": BIND},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: upstream.ADDRESS, f"{DIG} {upstream.NAME} @127.0.0.1": upstream.ADDRESS},
    ),
    # The names that lead through a tunnel. dnsmasq adds what it learns, and nothing from its cache.
    "dnsmasq that fills a set of the firewall": Existing(
        setup="nft add table inet vpn; nft add set inet vpn via '{ type ipv4_addr; }'; systemctl restart dnsmasq",
        files={"/etc/dnsmasq.d/site.conf": f"nftset=/{upstream.NAME}/4#inet#vpn#via\n"},
        marks=(pytest.mark.not_on("debian-11"),),  # nftset= came with dnsmasq 2.87
        answers={
            "nft flush set inet vpn via; kill -HUP $(cat /run/dnsmasq/dnsmasq.pid); "
            f"{DIG} {upstream.NAME} @127.0.0.1 >/dev/null; nft list set inet vpn via | grep -c {upstream.ADDRESS}": "1",
            OUTSIDE: upstream.ADDRESS,
        },
    ),
    # unbound gets its servers from resolvconf, which also knows dnsmasq's address.
    "unbound that gets its servers from resolvconf": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} resolvconf; {INSTALL} unbound; systemctl restart unbound; "
        "chmod +x /etc/resolvconf/update.d/unbound; resolvconf -a eth0.site </srv/servers; "
        "timeout 20 sh -c 'until grep -q \"^nameserver 127\" /etc/resolv.conf; do sleep 0.2; done'",
        files={
            "/srv/servers": "nameserver {upstream}\n",
            "/etc/unbound/unbound.conf.d/site.conf": "server:\n  interface: 127.0.0.1\n  do-ip6: no\n"
            '  module-config: "iterator"\nremote-control:\n  control-enable: yes\n',
        },
        answers={OUTSIDE: upstream.ADDRESS, f"{DIG} {upstream.NAME} @127.0.0.1": upstream.ADDRESS},
    ),
    "a site whose server forwards Consul's names": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} unbound && systemctl restart unbound",
        files={
            "/etc/unbound/unbound.conf.d/site.conf": UNBOUND,
            "/etc/unbound/unbound.conf.d/consul.conf": CONSUL_ZONE,
        },
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: upstream.ADDRESS, "getent hosts db.service.consul | cut -d ' ' -f 1": "10.8.8.8"},
        ours={"db.service.consul": "10.8.8.8", upstream.NAME: upstream.ADDRESS},
    ),
    "dnsmasq that asks the site's Consul servers": Existing(
        setup=f"{CONSUL_SERVER}; systemctl restart dnsmasq",
        files={"/etc/dnsmasq.d/site.conf": "no-resolv\nserver={upstream}\nserver=/consul/127.0.0.1#8601\n"},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: upstream.ADDRESS, "getent hosts db.service.consul | cut -d ' ' -f 1": "10.8.8.8"},
        ours={"db.service.consul": "10.8.8.8", upstream.NAME: upstream.ADDRESS},
    ),
    "a firewall that leads all questions to Consul": Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} iptables; {REDIRECTED}",
        files={"/etc/consul.d/own.json": RECURSORS},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: upstream.ADDRESS, "getent hosts consul.service.consul | grep -c .": "1"},
    ),
    "a server that knows the site's names before one that does not": Existing(
        setup=f"systemctl disable --now dnsmasq; {PUBLIC_SERVER}",
        resolv_conf="nameserver {upstream}\nnameserver 198.51.100.1\n",
        answers={OUTSIDE: upstream.ADDRESS},
    ),
    "servers that are asked in turn": Existing(
        setup="systemctl disable --now dnsmasq",
        resolv_conf="options rotate\nnameserver {upstream}\nnameserver {upstream}\nsearch example",
        answers={OUTSIDE: upstream.ADDRESS},
    ),
}


def with_downloads(engine: docker.DockerClient, ready: str, name: str, packages: Sequence[str]) -> str:
    """Return the image of a host in whose package cache these packages lie, each with all that it needs."""
    download = "apt-get -qq update; " + "; ".join(
        f"apt-get install --yes --no-install-recommends --download-only {package}" for package in packages
    )
    return derived_image(
        engine,
        ready,
        name,
        key=[download],
        change=lambda container: prepare(container, download),
        network_mode="host",
        environment=network_settings(),
    )


@pytest.fixture(scope="module")
def neighbours(engine: docker.DockerClient, ready: str) -> str:
    """Give the image of a host that can install the neighbours."""
    return with_downloads(engine, ready, "existing-names", NEIGHBOURS)


@contextlib.contextmanager
def existing_host(
    lab: Lab, image: str, name: str, site: Upstream, existing: Existing, *, files: Mapping[str, bytes] | None = None
) -> Iterator[Host]:
    """Give a host that was set up before the package came; ``files`` are there before it boots."""
    resolv_conf = existing.resolv_conf.replace("{upstream}", site.address)
    with lab.host(image, name=name, resolv_conf=resolv_conf, files=files) as host:
        for path, text in existing.files.items():
            host.run(f"mkdir -p {path.rpartition('/')[0]}")
            host.put(path, text.replace("{upstream}", site.address) if "{{" not in text else filled(text, site))
        host.run(existing.setup, seconds=120)
        yield host


def filled(text: str, site: Upstream) -> str:
    return text.format(upstream=site.address)


def assert_answers(host: Host, answers: dict[str, str], when: str) -> None:
    """Fail where a question has another answer than before; a program that restarts may take a moment."""
    for question, answer in answers.items():
        command = question.replace("{host}", host.address())
        host.wait_until(f'[ "$({command})" = {answer} ]', READY_SECONDS, what=f"{when}: {command} is {answer}")


@pytest.mark.parametrize(
    "existing",
    [pytest.param(existing, id=name.replace(" ", "-"), marks=existing.marks) for name, existing in HOSTS.items()],
)
def test_names_that_resolved_before_the_install_still_resolve(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer, existing: Existing
) -> None:
    with existing_host(lab, neighbours, "existing", upstream, existing) as host:
        assert_answers(host, existing.answers, "before")
        before = host.file("/etc/resolv.conf").text
        installer.install(host)
        ours = {f"{DIG} {name} @{ADDRESS}": address for name, address in existing.ours.items()}
        assert_answers(host, existing.answers | ours, "after the install")
        assert host.failed_units() == ""
        host.run([NAME, "apply"])
        assert_answers(host, existing.answers | ours, "after an apply")
        host.run(["apt-get", "--yes", "--reinstall", "install", installer.target], seconds=120)
        assert_answers(host, existing.answers | ours, "after a reinstallation")
        output = host.run([NAME, "check"], check=False).stdout
        assert "disable --now" not in output
        assert re.search("^ok +upstreams", output, re.MULTILINE), output
        installer.purge(host)
        host.wait_until("! systemctl list-jobs --no-legend --plain | grep -q dnsmasq", READY_SECONDS)
        assert_answers(host, existing.answers, "after the purge")
        assert host.file("/etc/resolv.conf").text == before


def test_the_sites_servers_answer_consuls_names_until_the_agent_has_joined(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer
) -> None:
    question = f"{DIG} consul.service.consul @{ADDRESS}"
    with existing_host(
        lab, neighbours, "joins", upstream, HOSTS["a site whose server forwards Consul's names"]
    ) as host:
        installer.install(host)
        assert_answers(host, {question: "10.8.8.1"}, "before it has joined")
        assert "the site's name servers answer Consul's names" in host.run([NAME, "plan"]).stdout
        host.run("nft flush ruleset")
        host.put(f"/etc/default/{NAME}", "ROLE=server\nBOOTSTRAP_EXPECT=1\nOPEN_GOSSIP=yes\n")
        host.run([NAME, "apply"])
        host.wait_until(f'[ "$({question})" = {host.address()} ]', 60, what="the agent answers")
        host.run("systemctl restart dnsmasq consul")
        host.wait_until(f'[ "$({question})" = {host.address()} ]', 60, what="the agent answers after a restart")


# It ends after dnsmasq, and keeps what the next boot would find.
WITNESS = """[Unit]
Before=dnsmasq.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/cp /etc/resolv.conf /var/tmp/left
[Install]
WantedBy=multi-user.target
"""


def test_a_host_falls_back_to_its_former_name_servers_if_dnsmasq_stops(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    """Ours is the only one while dnsmasq runs, because any of them may be asked."""
    with lab.host(ready, name="alone", resolv_conf=f"options rotate\n{upstream.resolv_conf}") as host:
        count = "[ $(grep -c ^nameserver /etc/resolv.conf) = {} ]"
        installer.install(host)
        host.wait_until(count.format(1), READY_SECONDS)
        for _ in range(2):
            host.run("systemctl stop dnsmasq")
            host.wait_until(count.format(2), READY_SECONDS)
            assert_answers(host, {OUTSIDE: OUTSIDE_ADDRESS}, "while dnsmasq is stopped")
            host.run("systemctl start dnsmasq")
            host.wait_until(count.format(1), READY_SECONDS)
            assert_answers(host, {OUTSIDE: OUTSIDE_ADDRESS}, "while dnsmasq runs")
        host.put("/etc/systemd/system/witness.service", WITNESS)
        host.run("systemctl enable --now witness")
        reboot(host)
        assert host.output("grep -c ^nameserver /var/tmp/left") == "2"


EVERYWHERE = """server:
  interface: 0.0.0.0
  access-control: 0.0.0.0/0 allow
  do-ip6: no
  module-config: "iterator"
forward-zone:
  name: "."
  forward-addr: {upstream}
"""
LISTENING = "ss -Hlun 'sport = :53'"


def test_a_server_at_every_address_starts_again_after_a_pause(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer
) -> None:
    """It does not start at all beside a dnsmasq that has taken one of its addresses meanwhile."""
    existing = Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} unbound && systemctl restart unbound",
        files={"/etc/unbound/unbound.conf.d/site.conf": EVERYWHERE},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: OUTSIDE_ADDRESS},
    )
    with existing_host(lab, neighbours, "pauses", upstream, existing) as host:
        installer.install(host)
        host.run("systemctl stop unbound; sleep 4")
        assert host.output(LISTENING) == ""
        host.run("systemctl start unbound")
        assert_answers(host, existing.answers, "after a pause")
        host.run("systemctl disable --now unbound")
        host.wait_until(f"{LISTENING} | grep -qF {ADDRESS}:53", READY_SECONDS, what="dnsmasq has the address")


def test_a_purge_ends_a_dnsmasq_that_came_with_the_package_unless_it_is_used(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    """Debian enables it, and without our arguments it answers the whole network."""
    with lab.host(ready, name="came", resolv_conf=upstream.resolv_conf) as host:
        host.run("systemctl disable --now dnsmasq")
        for files, state in (("", "disabled"), ("host-record=router.lan,10.9.9.9\n", "enabled")):
            installer.install(host)
            host.run("systemctl enable dnsmasq")
            if files:
                host.put("/etc/dnsmasq.d/lan.conf", files)
            installer.purge(host)
            assert host.run("systemctl is-enabled dnsmasq", check=False).stdout.strip() == state
            listening = host.output(f"{LISTENING} | awk '{{ print $4 }}'").splitlines()
            assert {place for place in listening if not place.startswith("[")} == ({"127.0.0.1:53"} if files else set())
        installer.install(host)
        host.wait_until(f"{LISTENING} | grep -qF {ADDRESS}:53", READY_SECONDS, what="dnsmasq has the address again")


def test_a_dnsmasq_that_could_not_start_does_not_begin_to_serve_the_network(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer
) -> None:
    """Debian enables it wherever it is installed, and beside another name server it fails at each boot."""
    existing = Existing(
        setup=f"rm /etc/dnsmasq.d/broken.conf; {INSTALL} unbound; "
        "systemctl restart unbound; systemctl start dnsmasq || :",
        files={"/etc/unbound/unbound.conf.d/site.conf": UNBOUND},
        answers={f"{DIG} {OUTSIDE_NAME} @127.0.0.1": OUTSIDE_ADDRESS},
    )
    files = {"/etc/dnsmasq.d/broken.conf": b"no such key\n"}
    with existing_host(lab, neighbours, "fails", upstream, existing, files=files) as host:
        assert host.run("systemctl is-failed dnsmasq").stdout.strip() == "failed"
        installer.install(host)
        assert_answers(host, existing.answers | {f"{DIG} {OUTSIDE_NAME} @{ADDRESS}": OUTSIDE_ADDRESS}, "afterwards")
        listening = host.output(f"{LISTENING} | awk '{{ print $4 }}'").splitlines()
        assert set(listening) == {f"{ADDRESS}:53", "127.0.0.1:53"}


SITE = "/etc/dnsmasq.d/site.conf"
OVERRIDE = "/etc/systemd/system/dnsmasq.service.d/override.conf"
# A dnsmasq that answers less than the site's server, and what is reported of it.
LESS = {
    f"port=0 in {SITE}:1": (SITE, "port=0\n"),
    f"{OVERRIDE}:3 starts dnsmasq without our arguments": (
        OVERRIDE,
        "[Service]\nExecStart=\nExecStart=/usr/sbin/dnsmasq -x /run/dnsmasq/dnsmasq.pid -u dnsmasq -p 5353\n",
    ),
    f"stop-dns-rebind in {SITE}:1": (SITE, "stop-dns-rebind\n"),
}


def test_resolv_conf_is_not_pointed_at_a_dnsmasq_that_resolves_fewer_names(
    lab: Lab, ready: str, upstream: Upstream, installer: Installer
) -> None:
    """The site's outside name has an address that dnsmasq counts as private."""
    with lab.host(ready, name="less", resolv_conf=upstream.resolv_conf) as host:
        host.put(SITE, "stop-dns-rebind\n")
        host.run("systemctl restart dnsmasq")
        outside = {OUTSIDE: OUTSIDE_ADDRESS}
        assert_answers(host, outside, "before")
        installer.install(host)
        assert_answers(host, outside, "after the install")
        for reason, (path, text) in reversed(LESS.items()):
            host.run(f"mkdir -p {OVERRIDE.rpartition('/')[0]}")
            host.put(path, text)
            # At no moment dnsmasq may answer all, because the resolver would be led to it for that moment.
            host.run(f"{'' if path == SITE else f'rm -f {SITE}; '}systemctl daemon-reload; systemctl restart dnsmasq")
            host.wait_until("! grep -q consul-docker-host /etc/resolv.conf", READY_SECONDS)
            assert_answers(host, outside, reason)
            host.run([NAME, "apply"])
            assert host.file("/etc/resolv.conf").text == upstream.resolv_conf
            assert reason in host.run([NAME, "check"], check=False).stdout
            host.run(f"rm -f {path}; systemctl daemon-reload; systemctl restart dnsmasq")
            host.wait_until("grep -q consul-docker-host /etc/resolv.conf", READY_SECONDS)
            assert_answers(host, outside | {f"{DIG} {OUTSIDE_NAME} @{ADDRESS}": OUTSIDE_ADDRESS}, "afterwards")
            output = host.run([NAME, "plan"]).stdout
            assert "(not yet)" not in output, output
        installer.purge(host)
        assert_answers(host, outside, "after the purge")
        assert host.file("/etc/resolv.conf").text == upstream.resolv_conf


# A neighbour in a network of this host, and somebody behind it whose address is in none.
OUTSIDERS = """
ip netns add lan; ip link add lan0 type veth peer name eth0 netns lan
ip address add 10.44.0.1/24 dev lan0; ip link set lan0 up
ip -n lan address add 10.44.0.2/24 dev eth0; ip -n lan link set eth0 up
ip -n lan address add 203.0.113.7/32 dev eth0; ip -n lan route add default via 10.44.0.1
ip route add 203.0.113.0/24 via 10.44.0.2
"""
FROM = f"ip netns exec lan dig +short +time=1 +tries=1 -b {{}} {OUTSIDE_NAME} @10.44.0.1 | grep -qx {OUTSIDE_ADDRESS}"


def test_dnsmasq_on_all_addresses_does_not_answer_other_machines(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer
) -> None:
    """Alone it answers only the networks of its host, and the others would use it to flood somebody else."""
    existing = Existing(
        setup=f"{OUTSIDERS}systemctl restart dnsmasq",
        answers={OUTSIDE: OUTSIDE_ADDRESS},
    )
    with existing_host(lab, neighbours, "strangers", upstream, existing) as host:
        host.wait_until(FROM.format("10.44.0.2"), READY_SECONDS, what="a neighbour is answered before")
        assert host.run(FROM.format("203.0.113.7"), check=False).returncode != 0
        host.put("/etc/unbound/unbound.conf.d/site.conf", UNBOUND.format(upstream=upstream.address))
        host.run(f"systemctl disable --now dnsmasq; {INSTALL} unbound && systemctl restart unbound", seconds=120)
        host.put(f"/etc/default/{NAME}", "DNS_LISTEN=all\n")
        installer.install(host)
        for when in ("installed", "booted"):
            host.wait_until(FROM.format("10.44.0.2"), READY_SECONDS, what=f"{when}: a neighbour is answered")
            host.wait_until(f"! {FROM.format('203.0.113.7')}", 10, what=f"{when}: a stranger is not answered")
            if when == "installed":
                reboot(host)
                host.run(OUTSIDERS)


def test_bind9_keeps_answering_and_the_remedy_frees_the_address(
    lab: Lab, neighbours: str, upstream: Upstream, installer: Installer
) -> None:
    """Unless it is told otherwise, it takes every address of its host, also one that appears later."""
    options = "/etc/bind/named.conf.options"
    existing = Existing(
        setup=f"systemctl disable --now dnsmasq; {INSTALL} -o Dpkg::Options::=--force-confold bind9; "
        "systemctl restart named",
        files={options: BIND.replace("  listen-on {{ 127.0.0.1; }};\n", "")},
        resolv_conf="nameserver 127.0.0.1\n",
        answers={OUTSIDE: OUTSIDE_ADDRESS, f"{DIG} {OUTSIDE_NAME} @{{host}}": OUTSIDE_ADDRESS},
    )
    ours = {f"{DIG} {OUTSIDE_NAME} @{ADDRESS}": OUTSIDE_ADDRESS}
    with existing_host(lab, neighbours, "bind", upstream, existing) as host:
        assert_answers(host, existing.answers, "before")
        installer.install(host)
        assert_answers(host, existing.answers | ours, "after the install")
        output = host.run([NAME, "check"], check=False).stdout
        remedy = re.search(r"listen-on \{ [^}]*\}", output)
        assert remedy, output
        host.run(f"sed -i '1a {remedy[0]};' {options}; systemctl restart named")
        names = f"{DIG} chaos txt cachesize.bind @{ADDRESS} | grep -q '^\"'"
        for when in ("limited", "booted"):
            host.wait_until(names, 60, what=f"{when}: dnsmasq answers")
            assert_answers(host, existing.answers | ours, when)
            if when == "limited":
                reboot(host)
        installer.purge(host)
        assert_answers(host, existing.answers, "after the purge")
