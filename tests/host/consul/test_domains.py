"""A Consul whose administrator set another domain or port for DNS: its names are found, and check asks for them."""

import json
from collections.abc import Callable

import pytest

from tests.host.conftest import FakeHost
from tests.host.faults_existing import existing
from tests.host.healthy import ADDRESS, DATA, HealthyHost, in_process

SITE = "etc/consul.d/site.hcl"
SERVERS = "run/consul-docker-host/consul.servers"
NONE = ""
LINES = {
    "nothing": (NONE, NONE),
    "our own values": ('domain = "consul."\nports { dns = 8600 }\n', NONE),
    "a domain": ('domain = "Corp.internal."\n', f"server=/corp.internal/{ADDRESS}#8600\n"),
    "a second domain": ('alt_domain = "site"\n', f"server=/site/{ADDRESS}#8600\n"),
    "a port": ("ports { dns = 8700 }\n", f"server=/consul/{ADDRESS}#8700\n"),
    "a domain and a port": (
        'domain = "corp"\nports { dns = 53 }\n',
        "server=/corp/127.0.0.1#53\n",
    ),
    "port 53 at all addresses, where dnsmasq does not listen": (
        'client_addr = "0.0.0.0"\nports { dns = 53 }\n',
        f"server=/consul/{ADDRESS}#53\n",
    ),
    "DNS that is off": ("ports { dns = -1 }\n", NONE),
    "servers for outside names": (
        'recursors = ["192.0.2.1", "192.0.2.2:53", "[2001:db8::3]:53", "2001:db8::4", "192.0.2.5:5353", "a.example"]\n',
        "".join(f"# nameserver {each}\n" for each in ("192.0.2.1", "192.0.2.2", "2001:db8::3", "2001:db8::4")),
    ),
    "what dnsmasq would not start with": ('domain = "a/b"\nalt_domain = "x y"\n', NONE),
    "an address that dnsmasq would not start with": (
        'ports { dns = 53 }\naddresses { dns = "10.0.0.1/x" }\n',
        "server=/consul/127.0.0.1#53\n",
    ),
    "another address, to which ours is added": ('addresses { dns = "127.0.0.1" }\n', NONE),
}


@pytest.mark.parametrize("has_unit", [True, False])
@pytest.mark.parametrize(("text", "expected"), LINES.values(), ids=LINES.keys())
def test_dnsmasq_gets_the_domains_of_the_administrators_files(
    host: FakeHost, text: str, expected: str, *, has_unit: bool
) -> None:
    for path, content in existing(text) if has_unit else ((SITE, text),):
        host.write(path, content)
    host.script("render", "consul", "--now")
    assert (host.read(SERVERS) if (host.root / SERVERS).exists() else "") == expected


def test_the_resolver_gives_them_to_dnsmasq_until_the_key_is_gone(host: FakeHost) -> None:
    host.write(SITE, 'domain = "corp.internal."\n')
    host.script("render", "consul", "--now")
    host.script("resolver", "apply")
    assert host.read("run/consul-docker-host/servers") == f"server=/corp.internal/{ADDRESS}#8600\n"

    host.write(SITE, "")
    host.script("render", "consul", "--now")
    host.script("resolver", "apply")
    assert host.read("run/consul-docker-host/servers") == ""


def test_consuls_own_servers_are_asked_where_a_firewall_leads_all_queries_to_it(host: FakeHost) -> None:
    host.write("etc/resolv.conf", "nameserver 127.0.0.1\n")
    host.write(SITE, f'recursors = ["{ADDRESS}", "192.0.2.1"]\n')
    host.script("render", "consul", "--now")
    host.script("resolver", "apply")
    assert host.read("run/consul-docker-host/resolv.conf") == "nameserver 192.0.2.1\n"
    host.write("etc/resolv.conf", "nameserver 127.0.0.1\nnameserver 192.0.2.9\n")
    host.script("resolver", "apply")
    assert host.read("run/consul-docker-host/resolv.conf") == "nameserver 192.0.2.9\n"


def test_private_addresses_of_the_other_domain_are_not_removed(host: FakeHost) -> None:
    host.write(SITE, 'domain = "corp"\n')
    host.write("etc/dnsmasq.d/site.conf", "stop-dns-rebind\n")
    host.script("render", "consul", "--now")
    host.script("dnsmasq", "--now", "none")
    assert "--rebind-domain-ok=/corp/" in host.read("run/consul-docker-host/dnsmasq.env")


@pytest.fixture
def run(
    healthy: HealthyHost, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Callable[..., str]:
    return in_process(healthy, monkeypatch, capsys)


@pytest.mark.parametrize("has_agent", [True, False])
def test_check_asks_for_the_name_in_the_domain_and_at_the_port(
    healthy: HealthyHost, run: Callable[..., str], has_agent: bool
) -> None:
    text = f'domain = "corp.internal."\nports {{ dns = 8700 }}\nclient_addr = "{ADDRESS}"\n'
    for path, content in existing(text):
        healthy.host.write(path, content)
    healthy.set_answer("dns-8700-name", DATA["dns-8600-name"])
    healthy.set_answer("dns-8600-name", "")
    if has_agent:
        debug = '"DebugConfig": {"DNSDomain": "corp.internal."}, "Config"'
        healthy.set_answer("agent.self", DATA["agent.self"].replace('"Config"', debug))
    links = {item["name"]: item for item in json.loads(run("check", "--json"))["links"]}
    assert links["dns"]["text"] == "Consul's DNS answers at port 8700"
    assert links["dnsmasq"]["text"] == "answers for consul.service.corp.internal"
    assert links["resolver"]["state"] == "ok"


STATE = "var/lib/consul-docker-host"
LISTENING = "  sl  local_address rem_address   st\n   0: {}:2198 00000000:0000 0A 0:0 00:0 0 0 0 1\n"


@pytest.mark.parametrize(
    ("mark", "address", "expected"),
    [
        ("other-agent", "0100007F", "server=/consul/127.0.0.1#8600"),
        ("other-agent", "00000000", NONE),
        ("other-agent", "0101FEA9", NONE),
        ("", "0100007F", NONE),
    ],
)
def test_an_agent_of_another_unit_is_asked_where_it_listens_also_after_a_boot(
    host: FakeHost, mark: str, address: str, expected: str
) -> None:
    host.write(f"{STATE}/living-consul", "")
    if mark:
        host.write(f"{STATE}/{mark}", "")
    for path, content in existing(""):
        host.write(path, content)
    host.write("proc/net/tcp", LISTENING.format(address))
    host.script("render", "consul", "--now")
    (host.root / SERVERS).touch()
    assert host.read(SERVERS).partition("\n")[0] == expected

    # The directory below /run is empty after a boot, and nothing renders before that agent starts.
    (host.root / SERVERS).unlink()
    host.script("dnsmasq", "--now", "none")
    assert host.read(SERVERS).partition("\n")[0] == expected


SITE_NAMES = "var/lib/consul-docker-host/site-names"


def line_of_dnsmasq(host: FakeHost) -> list[str]:
    host.script("dnsmasq", "--now", "none")
    return host.read("run/consul-docker-host/dnsmasq.env").partition('="')[2].strip('"\n').split()


@pytest.mark.parametrize(
    ("files", "is_led"),
    [
        ({}, True),
        ({"etc/dnsmasq.d/site.conf": "server=/example/10.0.0.5\n"}, True),
        ({"etc/dnsmasq.d/site.conf.dpkg-old": "server=/consul/10.0.0.5\n"}, True),
        ({"etc/dnsmasq.d/site.conf": "  server = /example/consul/10.0.0.5\n"}, False),
        ({"etc/dnsmasq.conf": "server=/consul/10.0.0.5#8600\n"}, False),
    ],
)
def test_the_sites_servers_answer_until_the_new_agent_has_joined(
    host: FakeHost, files: dict[str, str], *, is_led: bool
) -> None:
    """A line with # would override the administrator's own servers of this domain."""
    host.write(
        "usr/lib/systemd/system/dnsmasq.service", "[Service]\nExecStart=/usr/sbin/dnsmasq -7 /etc/dnsmasq.d,.dpkg-old\n"
    )
    for path, text in files.items():
        host.write(path, text)
    assert "--server=/consul/#" not in line_of_dnsmasq(host)
    host.write(SITE_NAMES, "")
    assert ("--server=/consul/#" in line_of_dnsmasq(host)) is is_led


def test_the_agent_answers_as_soon_as_it_has_joined(healthy: HealthyHost, run: Callable[..., str]) -> None:
    healthy.host.write(SITE_NAMES, "")
    links = {item["name"]: item for item in json.loads(run("check", "--json", code=1))["links"]}
    assert links["dns"]["remedy"] == "consul-docker-host apply"

    healthy.set_answer("status.leader", "")
    run("render-consul", "--now")
    assert (healthy.host.root / SITE_NAMES).exists()

    healthy.set_answer("status.leader", DATA["status.leader"])
    run("render-consul", "--now")
    assert not (healthy.host.root / SITE_NAMES).exists()


def test_dns_at_a_templated_address_beside_dnsmasq_is_asked_where_it_listens(host: FakeHost) -> None:
    """Nobody but Consul can evaluate the template, and after a boot Consul starts later."""
    text = 'addresses { dns = "{{ GetInterfaceIP \\"ens5\\" }}" }\nports { dns = 53 }\n'
    host.write(f"{STATE}/living-consul", "")
    for path, content in existing(text):
        host.write(path, content)
    host.write("etc/systemd/system/consul.service.d/user.conf", "[Service]\nUser=100\n")
    lines = ("0101FEA9:0035 0 0", "0100007F:0035 0 0", "3500007F:0035 0 101", "0500000A:0035 0 100")
    table = "".join(
        f"   {number}: {address} 00000000:0000 0A 0:0 00:0 0 {user} 0 1\n"
        for number, (address, _, user) in enumerate(line.split() for line in lines)
    )
    host.write("proc/net/tcp", f"  sl  local_address rem_address   st\n{table}")
    host.script("render", "consul", "--now")
    assert host.read(SERVERS).partition("\n")[0] == "server=/consul/10.0.0.5#53"
    host.write("proc/net/tcp", "")
    host.script("render", "consul", "--now")
    assert host.read(SERVERS).partition("\n")[0] == "server=/consul/10.0.0.5#53"
