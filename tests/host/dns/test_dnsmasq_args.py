"""Where dnsmasq answers and which servers it asks: what the administrator chose stays, and our address is added."""

from dataclasses import dataclass, field

import pytest

from host_program.dns import dnsmasq_args, dnsmasq_conf, files, order
from host_program.health.probes import ports
from host_program.settings import load_host
from tests.host.conftest import FakeHost, needs_root
from tests.host.dns.kit import RUNNING, SOCKETS, apply, update
from tests.host.dns.test_vendor_unit import UNIT, given
from tests.host.inplace import run_in_place
from tests.support.packages import NAME

OURS = "--listen-address=169.254.1.1"
LOOPBACK = "--listen-address=127.0.0.1"
WITHOUT_LO = "--except-interface=lo"
BEFORE = f"var/lib/{NAME}/dnsmasq-everywhere"
TAKEN = f"var/lib/{NAME}/loopback-server"
WILDCARD = f"var/lib/{NAME}/everywhere-server"
CONF = "etc/dnsmasq.conf"
LAN = "etc/dnsmasq.d/lan.conf"
DIRECTORY = "-7 /etc/dnsmasq.d,.dpkg-dist,.dpkg-old,.dpkg-new"
OFF = f"var/lib/{NAME}/dnsmasq-off"
DAEMON, BRIDGED = "etc/docker/daemon.json", '{\n  "log-driver": "local",\n  "bridge": "br0"\n}\n'
NETWORKS = "var/lib/docker/network/files/local-kv.db"
PODMAN = "etc/containers/networks/lan.json"
GROUP = "cgroup:/system.slice/{}"
pytestmark = pytest.mark.usefixtures("booted")


def listening(*places: tuple[str, str]) -> dict[str, str]:
    """Return the file that stands for the sockets: each is an address and the unit of its program."""
    lines = [f"udp UNCONN 0 0 {at}:53 0.0.0.0:* {GROUP.format(unit)} <->" for at, unit in places]
    return {SOCKETS: "\n".join(lines) + "\n"}


@dataclass(frozen=True, kw_only=True)
class Case:
    """The files of a host, and the words about addresses on dnsmasq's command line."""

    files: dict[str, str] = field(default_factory=dict)
    arguments: str = DIRECTORY
    words: tuple[str, ...]


ADDRESSES = {
    "a dnsmasq that came with us": Case(words=(OURS, LOOPBACK, "--bind-interfaces")),
    "one that served everybody before": Case(files={BEFORE: ""}, words=()),
    "one that ran before, and that nobody has configured": Case(
        files={BEFORE: "unconfigured\n"}, words=(OURS, LOOPBACK, "--bind-interfaces")
    ),
    "one that nobody has configured, and that an upgrade has left open": Case(
        files={BEFORE: "unconfigured-open\n"}, words=()
    ),
    "one that served everybody beside resolved's stub": Case(
        files={BEFORE: "", **listening(("127.0.0.53%lo", "systemd-resolved.service"))}, words=("--bind-dynamic",)
    ),
    "one that served the LAN by its interface": Case(
        files={BEFORE: "", LAN: "interface=eth1 # the LAN\n"}, words=(OURS, LOOPBACK, "--bind-dynamic")
    ),
    "by its interface in an argument": Case(
        files={BEFORE: ""}, arguments="-i eth1 -7 /etc/dnsmasq.d", words=(OURS, LOOPBACK, "--bind-dynamic")
    ),
    "by an argument without a blank": Case(
        files={BEFORE: ""}, arguments="-a192.0.2.1", words=(OURS, LOOPBACK, "--bind-dynamic")
    ),
    "by its address, in a file that another file names": Case(
        files={BEFORE: "", CONF: "conf-file = /opt/a.conf\n", "opt/a.conf": "  listen-address = 192.0.2.1\n"},
        words=(OURS, LOOPBACK, "--bind-dynamic"),
    ),
    "in a directory that another file names": Case(
        files={BEFORE: "", CONF: "conf-dir=/opt/d/,*.conf\n", "opt/d/a.conf": "interface=eth1\n"},
        words=(OURS, LOOPBACK, "--bind-dynamic"),
    ),
    "in files that dnsmasq does not read": Case(
        files={
            BEFORE: "",
            CONF: "#interface=eth1\nconf-dir=/opt/d/,*.conf\n",
            "opt/d/a.conf.bak": "interface=eth1\n",
            "etc/dnsmasq.d/a.dpkg-old": "interface=eth1\n",
            "etc/dnsmasq.d/.a.swp": "interface=eth1\n",
            "etc/dnsmasq.d/a~": "interface=eth1\n",
        },
        words=(),
    ),
    "all but one interface": Case(files={BEFORE: "", LAN: "except-interface=eth0\n"}, words=()),
    "a DHCP server of the LAN that came later": Case(files={LAN: "dhcp-range=10.0.0.9,10.0.0.99\n"}, words=()),
    "the administrator does not want it on lo": Case(
        files={LAN: "interface=eth1\nexcept-interface=lo\n"}, words=(OURS, "--bind-dynamic")
    ),
    "Fedora's, which served the loopback interface": Case(
        files={BEFORE: "", CONF: "local-service=host\n", **listening(("127.0.0.53%lo", "systemd-resolved.service"))},
        words=(OURS, LOOPBACK, "--bind-interfaces"),
    ),
    "bind-interfaces": Case(files={LAN: "bind-interfaces\n"}, words=(OURS, LOOPBACK)),
    "bind-dynamic": Case(files={LAN: "bind-dynamic\n"}, words=(OURS, LOOPBACK)),
    "unbound at 127.0.0.1": Case(files=listening(("127.0.0.1", "unbound.service")), words=(OURS, "--bind-interfaces")),
    "unbound at 127.0.0.1, and dnsmasq with an interface": Case(
        files={LAN: "interface=eth1\n", **listening(("127.0.0.1", "unbound.service"))},
        words=(OURS, WITHOUT_LO, "--bind-dynamic"),
    ),
    "unbound at 127.0.0.1, and dnsmasq everywhere": Case(
        files={BEFORE: "", **listening(("127.0.0.1", "unbound.service"))}, words=(WITHOUT_LO, "--bind-dynamic")
    ),
    "a container that publishes port 53": Case(
        files=listening(("*", "docker.service")), words=("--port=0", "--bind-dynamic")
    ),
    "BIND at every address": Case(
        files=listening(("127.0.0.1", "named.service"), ("169.254.1.1", "named.service")),
        words=("--port=0", "--bind-dynamic"),
    ),
    "a program at our address alone": Case(
        files=listening(("169.254.1.1", "other.service")), words=(LOOPBACK, "--bind-dynamic")
    ),
    "BIND at every address, and dnsmasq with one of its own": Case(
        files={LAN: "listen-address=10.9.9.9\n", **listening(("127.0.0.1", "a.service"), ("169.254.1.1", "a.service"))},
        words=("--bind-dynamic",),
    ),
    "unbound that has not started yet": Case(files={TAKEN: "unbound.service\n"}, words=(OURS, "--bind-interfaces")),
    "dnsmasq's own sockets": Case(
        files=listening(("127.0.0.1", "dnsmasq.service"), ("169.254.1.1", "dnsmasq.service")),
        words=(OURS, LOOPBACK, "--bind-interfaces"),
    ),
    "another instance on a bridge": Case(
        files=listening(("192.168.122.1", "libvirtd.service"), ("[::1]", "named.service")),
        words=(OURS, LOOPBACK, "--bind-interfaces"),
    ),
}


def written(host: FakeHost, case: Case) -> list[str]:
    """Return the words of dnsmasq's command line on such a host."""
    host.write(UNIT, f"[Service]\nExecStart=/usr/sbin/dnsmasq {case.arguments}\n")
    for path, text in case.files.items():
        host.write(path, text)
    update(host)
    return given(host)


@pytest.mark.parametrize("case", ADDRESSES.values(), ids=ADDRESSES.keys())
def test_the_addresses_are_those_of_the_administrator_and_ours(host: FakeHost, case: Case) -> None:
    words = written(host, case)
    about = ("--listen-address", "--except-interface", "--bind-", "--port")
    assert tuple(word for word in words if word.startswith(about)) == case.words


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("all", ()),
        ("192.0.2.1", ("--listen-address=192.0.2.1", OURS, LOOPBACK, "--bind-dynamic")),
        (
            "192.0.2.1 2001:db8::1",
            ("--listen-address=192.0.2.1", "--listen-address=2001:db8::1", OURS, LOOPBACK, "--bind-dynamic"),
        ),
    ],
)
def test_the_host_s_own_settings_name_further_addresses(host: FakeHost, value: str, expected: tuple[str, ...]) -> None:
    host.configure(f"DNS_LISTEN='{value}'\n")
    words = written(host, Case(words=()))
    assert tuple(word for word in words if word.startswith(("--listen", "--bind"))) == expected


def test_who_holds_the_loopback_address_is_remembered_for_the_next_boot(host: FakeHost) -> None:
    written(host, ADDRESSES["unbound at 127.0.0.1"])
    assert host.read(TAKEN) == "unbound.service\n"


@pytest.mark.parametrize(
    "server",
    [
        "consul.service",
        "unbound.service",
        "pihole.service/runtime",  # Podman's process that holds the port of a container
        "libpod-conmon-0123456789ab.scope",
        "docker-0123456789ab.scope",
    ],
)
def test_a_server_at_every_address_finds_them_free_after_a_boot(host: FakeHost, server: str) -> None:
    """It does not start if dnsmasq was faster and has one of them."""
    written(host, Case(files=listening(("*", server)), words=()))
    (host.root / SOCKETS).unlink()
    words = written(host, Case(words=()))
    assert "--port=0" in words
    assert not any(word.startswith("--listen-address") for word in words)


def test_a_dnsmasq_that_starts_while_the_sockets_are_listed_is_no_other_server(host: FakeHost) -> None:
    line, seen = "udp UNCONN 0 0 0.0.0.0:53 0.0.0.0:*", host.root / "srv/seen"
    owner = 'users:(("dnsmasq",pid=7,fd=4)) cgroup:/system.slice/dnsmasq.service'
    host.replace("ss", f"[ ! -e {seen} ] || owner='{owner}'; : >{seen}; echo \"{line} $owner\"")
    seen.parent.mkdir(exist_ok=True)
    assert update(host).holder == ""
    seen.unlink()
    assert [each.unit for each in ports.on_port_53(load_host(str(host.root)))] == ["dnsmasq.service"]


@pytest.mark.parametrize(
    ("version", "expected"), [("2.85", True), ("2.86rc1", True), ("2.87", False), ("2.100", False), ("UNKNOWN", False)]
)
def test_the_release_of_dnsmasq_is_read_from_its_banner(version, expected):
    assert dnsmasq_args.is_before(f"Dnsmasq version {version}  Copyright (c) 2000-2021", (2, 87)) is expected


@pytest.mark.parametrize(
    ("is_old", "arguments", "conf", "expected"),
    [
        (True, "--local-service", "", True),
        (True, "", "local-service\n", True),
        (True, "--local-service", "bind-interfaces\n", False),
        (True, "", "", False),
        (False, "--local-service", "", False),
    ],
)
def test_an_old_dnsmasq_for_local_networks_follows_new_bridges(host, monkeypatch, is_old, arguments, conf, expected):
    monkeypatch.setattr(dnsmasq_args, "is_before", lambda *_: is_old)
    words = written(host, Case(files={BEFORE: "", CONF: conf}, arguments=arguments, words=()))
    assert ("--bind-dynamic" in words) is expected


def test_a_socket_of_systemd_s_own_is_not_remembered(host: FakeHost) -> None:
    written(host, Case(files=listening(("127.0.0.1", "init.scope")), words=()))
    assert not (host.root / TAKEN).exists()


SERVERS = {
    "nothing": ("", ("--resolv-file=@",)),
    "a file": ("resolv-file=/etc/resolv.dnsmasq\n", ()),
    "a file that nobody writes": ("resolv-file=/run/gone/resolv.conf\n", ("--resolv-file=@",)),
    # dnsmasq refuses to start with two files that it does not poll.
    "a file that nobody writes, and no polling": (
        "no-poll\nresolv-file=/run/gone/resolv.conf\n",
        ("--no-resolv", "--server=10.0.0.1"),
    ),
    "no file": ("no-resolv\nserver=192.0.2.1\n", ()),
    "servers beside the host's own": ("server=192.0.2.1\n", ("--resolv-file=@",)),
    "the host's file, which leads back to us": ("resolv-file=/etc/resolv.conf\n", ("--no-resolv", "--server=10.0.0.1")),
    "resolved's file, which leads back to us": ("resolv-file=/run/stub\n", ("--no-resolv", "--server=10.0.0.1")),
}


@pytest.mark.parametrize(("text", "words"), SERVERS.values(), ids=SERVERS.keys())
def test_the_servers_that_the_administrator_chose_stay(host: FakeHost, text: str, words: tuple[str, ...]) -> None:
    host.write("etc/resolv.conf", "nameserver 10.0.0.1\n")
    host.write("etc/resolv.dnsmasq", "nameserver 192.0.2.1\n")
    host.write("run/stub", "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch .\n")
    apply(host)
    copy = f"{host.root}/run/{NAME}/resolv.conf"
    found = written(host, Case(files={CONF: text}, words=()))
    about = ("--no-resolv", "--server=", "--resolv-file=")
    assert tuple(word for word in found if word.startswith(about)) == tuple(word.replace("@", copy) for word in words)


@pytest.mark.parametrize(
    ("servers", "own", "is_forwarded"),
    [
        ("10.0.0.1 10.0.0.2", "", True),
        ("192.0.2.1 10.0.0.1", "", True),
        ("fd00::1 2001:db8::1", "", True),
        ("10.0.0.1", "", False),
        ("10.0.0.1 10.0.0.1", "", False),
        ("169.254.1.1 10.0.0.1", "", False),
        ("127.0.0.1 10.0.0.1", "", False),
        ("10.0.0.1 10.0.0.2", "all-servers\n", False),
    ],
)
def test_several_servers_are_asked_in_their_order(host, servers, own, is_forwarded):
    host.write("etc/resolv.conf", "".join(f"nameserver {server}\n" for server in servers.split()))
    apply(host)
    assert (order.ARGUMENT in written(host, Case(files={CONF: own}, words=()))) is is_forwarded


@pytest.mark.parametrize("own", ["resolv-file=/etc/resolv.conf\n", "no-poll\n"])
def test_the_forwarder_is_the_only_server_where_dnsmasq_cannot_watch_our_file(host, own):
    host.write("etc/resolv.conf", "nameserver 10.0.0.1\nnameserver 10.0.0.2\n")
    apply(host)
    words = written(host, Case(files={CONF: own}, words=()))
    assert [word for word in words if "resolv" in word or "--server=" in word] == ["--no-resolv", order.ARGUMENT]


def test_the_order_follows_a_lease_but_not_the_time_between_two(host):
    found = []
    for servers in ("10.0.0.1", "10.0.0.1 10.0.0.2", "", "10.0.0.3"):
        host.write("etc/resolv.conf", "".join(f"nameserver {server}\n" for server in servers.split()))
        apply(host)
        update(host)
        found.append(order.ARGUMENT in host.read(f"run/{NAME}/dnsmasq.env"))
    assert found == [False, True, True, False]


def test_our_own_lines_reach_a_dnsmasq_that_does_not_read_its_directory(host: FakeHost) -> None:
    ours = {"--server=/consul/169.254.1.1#8600", "--rebind-domain-ok=/consul/", "--dns-loop-detect"}
    assert not ours & set(written(host, Case(words=())))
    site = {"opt/site.conf": "cache-size=500\n"}
    assert ours <= set(written(host, Case(files=site, arguments="-C /opt/site.conf", words=())))


def test_consuls_names_are_forwarded_where_a_tool_has_removed_our_file(host: FakeHost) -> None:
    """Puppet and others remove what they do not know from /etc/dnsmasq.d, and no reinstallation restores a conffile."""
    server = "--server=/consul/169.254.1.1#8600"
    assert server not in written(host, Case(words=()))
    (host.root / "etc/dnsmasq.d/consul.conf").unlink()
    assert server in written(host, Case(words=()))
    assert server not in written(host, Case(files={LAN: "server=/consul/127.0.0.1#8600\n"}, words=()))


def test_servers_of_domains_reach_a_dnsmasq_with_a_file_of_servers_of_its_own(host: FakeHost) -> None:
    host.write(f"run/{NAME}/consul.servers", "server=/corp/169.254.1.1#8600\n")
    words = written(host, Case(files={CONF: "servers-file=/etc/site.servers\n"}, words=()))
    assert "--server=/corp/169.254.1.1#8600" in words
    assert not any(word.startswith("--servers-file") for word in words)


@pytest.mark.parametrize("name", ["dnsmasq", "/usr/sbin/dnsmasq", "/usr/{bin,sbin}/dnsmasq"])
def test_a_dnsmasq_that_apparmor_confines_needs_no_file_of_ours(host: FakeHost, name: str) -> None:
    """Its profile names neither of them, and without the right to read one dnsmasq does not start."""
    host.write("etc/resolv.conf", "nameserver 10.0.0.1\n")
    host.write("proc/sys/kernel/hostname", "web1\n")
    host.write("etc/hosts", "127.0.1.1 web1\n")
    profiles = "sys/kernel/security/apparmor/profiles"
    host.write(profiles, f"docker-default (enforce)\n{name} (complain)\n")
    apply(host)
    host.write(f"run/{NAME}/consul.servers", "server=/corp/169.254.1.1#8600\n")
    assert any(f"/run/{NAME}/" in word for word in written(host, Case(words=())))
    host.write(profiles, f"{name}//libvirt_leaseshelper (complain)\n{name} (enforce)\n")
    words = written(host, Case(words=()))
    assert not any(f"/run/{NAME}/" in word for word in words)
    assert {"--server=/corp/169.254.1.1#8600", "--no-resolv", "--server=10.0.0.1"} <= set(words)


def test_the_servers_of_the_host_s_own_settings_win(host: FakeHost) -> None:
    host.configure("UPSTREAMS=192.0.2.9\n")
    words = written(host, Case(files={CONF: "resolv-file=/etc/resolv.dnsmasq\n"}, words=()))
    assert "--no-resolv" in words
    assert "--server=192.0.2.9" in words


HOSTS = {
    "127.0.0.1 localhost\n10.0.0.5 web1.prod web1\n": None,
    "127.0.0.1 localhost\n127.0.1.1 web1.prod web1\n10.0.0.9 db\n": "127.0.0.1 localhost\n10.0.0.9 db\n",
    "127.0.0.1 localhost.localdomain localhost WEB1 # own\n": "127.0.0.1 localhost.localdomain localhost\n",
    "::1 web1.prod ip6-localhost\n": "::1 ip6-localhost\n",
    "127.0.0.1 ads.example web10\n": None,
    "127.0.1.1 localhost other\n": "127.0.1.1 localhost\n",
    "127.0.0.1 localhost # 127.0.1.1 web1\n": None,
}


@pytest.mark.parametrize(("text", "copy"), HOSTS.items())
def test_a_container_never_finds_itself_by_the_host_s_name(host: FakeHost, text: str, copy: str | None) -> None:
    """All other names of the hosts file are answered as before."""
    host.write("proc/sys/kernel/hostname", "web1\n")
    host.write("etc/hosts", text)
    words = written(host, Case(words=()))
    place = f"run/{NAME}/hosts"
    assert ("--no-hosts" in words, f"--addn-hosts={host.root}/{place}" in words) == (copy is not None,) * 2
    if copy is not None:
        assert host.read(place) == copy
        host.write("etc/hosts", f"{text}10.0.0.10 late\n")
        apply(host)
        assert host.read(place) == f"{copy}10.0.0.10 late\n"


def test_an_administrator_s_no_hosts_stays(host: FakeHost) -> None:
    host.write("proc/sys/kernel/hostname", "web1\n")
    host.write("etc/hosts", "127.0.1.1 web1\n")
    assert not [word for word in written(host, Case(files={CONF: "no-hosts\n"}, words=())) if "hosts" in word]


def failures(host: FakeHost, *results: str) -> list[str]:
    """Let dnsmasq end with these results and return the pauses."""
    sleeps = host.fake("sleep")
    for result in results:
        host.run(f"SERVICE_RESULT={result} {host.root}/usr/lib/{NAME}/dnsmasq --stopped")
    return sleeps.read_text().split() if sleeps.exists() else []


def test_a_dnsmasq_that_fails_again_and_again_is_met_with_pauses(host: FakeHost) -> None:
    assert failures(host, *["exit-code"] * 7) == ["2", "2"]


def test_a_stop_on_purpose_makes_no_pause(host: FakeHost) -> None:
    assert failures(host, *["exit-code", "signal", "success"] * 4) == []


def test_after_one_crash_dnsmasq_starts_as_it_was(host: FakeHost) -> None:
    host.script("dnsmasq")
    env = host.root / f"run/{NAME}/dnsmasq.env"
    env.write_text("as it was\n")
    failures(host, "signal")
    host.script("dnsmasq")
    assert env.read_text() == "as it was\n"
    failures(host, "signal")
    host.script("dnsmasq")
    assert env.read_text() != "as it was\n"


LIMITS = f"run/{NAME}/dnsmasq.limits"
DROP_IN = "etc/systemd/system/dnsmasq.service.d/zz-site.conf"
UNFIT = {
    "PXE and DHCP alone": (Case(files={LAN: "# PXE\nport=0\n"}, words=()), f"port port=0 in /{LAN}:2\n"),
    "another port, in an argument": (
        Case(arguments="-p 5353 -7 /etc/dnsmasq.d", words=()),
        "port port=5353 in the arguments of dnsmasq.service\n",
    ),
    "the usual port": (Case(files={LAN: "port=53\n"}, words=()), ""),
    "protection against rebinding": (
        Case(files={CONF: "  stop-dns-rebind # all\n"}, words=()),
        f"filter stop-dns-rebind in /{CONF}:1\n",
    ),
    "filters in arguments": (
        Case(arguments="-b -D -7 /etc/dnsmasq.d", words=()),
        "".join(f"filter {key} in the arguments of dnsmasq.service\n" for key in ("bogus-priv", "domain-needed")),
    ),
    "BIND at every address": (
        Case(files=listening(("127.0.0.1", "named.service"), ("169.254.1.1", "named.service")), words=()),
        "held named.service listens there\n",
    ),
    "a program without a unit at every address": (
        Case(files={SOCKETS: "udp UNCONN 0 0 0.0.0.0:53 0.0.0.0:*\n"}, words=()),
        "held another program listens there\n",
    ),
    "Consul itself": (Case(files=listening(("*", "consul.service")), words=()), ""),
    "no AAAA records": (Case(files={LAN: "filter-AAAA\n"}, words=()), f"filter filter-AAAA in /{LAN}:1\n"),
    "a standby DHCP server that was switched off": (
        Case(files={OFF: "", LAN: "dhcp-range=10.9.9.10,10.9.9.99\n"}, words=()),
        f"off it was switched off, and would serve DHCP (/{LAN}:1)\n",
    ),
    "one whose DHCP was removed": (Case(files={OFF: "", LAN: "domain=lan\n"}, words=()), ""),
    "containers in the LAN": (
        Case(files={NETWORKS: '\0\0{"name":"lan","networkType":"macvlan","scope":"local"}\0'}, words=()),
        f"lan /{NETWORKS}\n",
    ),
    "Docker's containers in a bridge with the uplink": (
        Case(files={DAEMON: BRIDGED, "sys/class/net/br0/brif/eth0": "", "sys/class/net/eth0/device": ""}, words=()),
        f"lan /{DAEMON}\n",
    ),
    "Docker's containers in a bridge of their own": (
        Case(files={DAEMON: BRIDGED, "sys/class/net/br0/brif/veth1": ""}, words=()),
        "",
    ),
    "containers on bridges": (Case(files={NETWORKS: '\0{"name":"web","networkType":"bridge"}\0'}, words=()), ""),
    "Podman's containers in the LAN": (
        Case(files={PODMAN: '{\n  "name": "lan",\n  "driver": "ipvlan"\n}\n'}, words=()),
        f"lan /{PODMAN}\n",
    ),
    "Proxmox, whose containers have the host's servers": (
        Case(
            files={"etc/pve/lxc/100.conf": "nameserver: 10.0.0.1\n", "etc/pve/lxc/101.conf": "arch: amd64\n"}, words=()
        ),
        "lan /etc/pve/lxc/101.conf\n",
    ),
    "a captive portal": (Case(files={LAN: "address=/#/192.168.4.1\n"}, words=()), f"filter address=/#/ in /{LAN}\n"),
    "a block list": (Case(files={LAN: "address=/ads.example/0.0.0.0\n"}, words=()), ""),
    "no servers at all": (
        Case(files={LAN: "no-resolv\nserver=/lan/10.0.0.1\n"}, words=()),
        f"servers no-resolv in /{LAN}:1\n",
    ),
    "servers of its own": (Case(files={LAN: "no-resolv\nserver = 10.0.0.1\n"}, words=()), ""),
    "a server for all other domains": (Case(files={LAN: "no-resolv\nserver=/#/10.0.0.1\n"}, words=()), ""),
    "an override of its command": (
        Case(files={DROP_IN: "[Service]\nExecStart=\nExecStart=/usr/sbin/dnsmasq -k\n"}, words=()),
        f"command /{DROP_IN}:3 starts dnsmasq without our arguments\n",
    ),
    "an override with our arguments": (
        Case(files={DROP_IN: "[Service]\nExecStart=\nExecStart=/opt/dnsmasq $CONSUL_DOCKER_HOST_DNSMASQ\n"}, words=()),
        "",
    ),
    "an override that ours replaces": (
        Case(files={DROP_IN.replace("zz-", "10-"): "[Service]\nExecStart=/usr/sbin/dnsmasq -k\n"}, words=()),
        "",
    ),
}


@pytest.mark.parametrize(("case", "expected"), UNFIT.values(), ids=UNFIT.keys())
def test_what_keeps_dnsmasq_from_serving_the_host_is_recorded_with_its_place(
    host: FakeHost, case: Case, expected: str
) -> None:
    written(host, case)
    assert host.read(LIMITS) == expected


def test_the_arguments_of_a_drop_in_that_ours_replaces_are_kept(host: FakeHost) -> None:
    text = "[Service]\nExecStart=\nExecStart=/usr/sbin/dnsmasq -k --conf-file=/etc/site.conf\n"
    words = written(host, Case(files={DROP_IN.replace("zz-", "10-"): text}, words=()))
    assert words[:2] == ["-k", "--conf-file=/etc/site.conf"]


def test_the_record_is_emptied_when_the_key_is_gone(host: FakeHost) -> None:
    written(host, Case(files={LAN: "port=0\n"}, words=()))
    inode = (host.root / LIMITS).stat().st_ino
    host.write(LAN, "")
    update(host)
    assert host.read(LIMITS) == ""
    # systemd would not see another file in its place.
    assert (host.root / LIMITS).stat().st_ino == inode


@pytest.mark.parametrize(("age", "is_awaited"), [(0, True), (599, True), (600, False)])
def test_the_name_server_of_a_container_is_awaited_for_ten_minutes(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch, age: int, *, is_awaited: bool
) -> None:
    """By the uptime, because the clock of a boot may be years ahead until it is set."""
    monkeypatch.setattr(files, "uptime", lambda: 1000)
    host.write(f"run/{NAME}/everywhere-seen", f"{1000 - age}\n")
    host.write(WILDCARD, "docker.service\n")
    assert ("--port=0" in written(host, Case(words=()))) is is_awaited
    assert (host.root / WILDCARD).exists() is is_awaited


def test_an_administrator_s_apply_drops_the_claim_of_a_stopped_server(host: FakeHost) -> None:
    host.write(WILDCARD, "named.service\n")
    assert update(host).holder == "named.service"
    assert update(host, forget_servers=True).holder == ""
    assert not (host.root / WILDCARD).exists()


def test_a_dnsmasq_that_would_not_start_again_keeps_running(host: FakeHost, capsys: pytest.CaptureFixture[str]) -> None:
    host.write(RUNNING, "dnsmasq.service")
    host.replace("dnsmasq", "echo; echo dnsmasq: bad option at line 1 of /etc/x >&2; exit 1")
    apply(host)
    assert "is not restarted, because it could not start: bad option at line 1" in capsys.readouterr().err
    host.replace("dnsmasq", ":")
    apply(host)
    apply(host)
    assert (host.fakes / "systemctl.calls").read_text().count("try-restart dnsmasq.service") == 1


def test_long_lists_of_blocked_names_are_not_parsed_at_a_start(host: FakeHost) -> None:
    host.write(CONF, "address=/a.example/\nserver=/b.example/\nlocal=/c/\nserver=/consul/10.0.0.1\nport=0\n")
    options = dnsmasq_conf.read_for(load_host(str(host.root)), []).options
    assert [str(each) for each in options[1:]] == [f"server=/consul/10.0.0.1 in /{CONF}:4", f"port=0 in /{CONF}:5"]


@needs_root
def test_the_guard_replaces_local_service_before_dnsmasq_starts(host: FakeHost) -> None:
    """With --except-interface dnsmasq would answer everybody who reaches it."""
    host.write(CONF, "local-service\n")
    host.write(UNIT, "[Service]\nExecStart=/usr/sbin/dnsmasq\n")
    host.write(SOCKETS, listening(("127.0.0.1", "unbound.service"))[SOCKETS])
    script = f"""set -e; mount -t tmpfs state /var/lib; mkdir /var/lib/{NAME}; /usr/lib/{NAME}/guard up
nft -s list ruleset; echo ====; : >/{BEFORE}; /usr/lib/{NAME}/dnsmasq --now; test -e /run/{NAME}/local-names
nft -s list ruleset; /usr/lib/{NAME}/guard check"""
    before, after = run_in_place(host, script).stdout.split("====")
    assert after.count("dport 53") > before.count("dport 53")
