"""Which settings of DNS an agent gets, and that its recursors neither loop nor break outside names."""

import json
import subprocess

import dns.flags
import dns.rcode
import pytest

from host_program import state
from tests.host.dns_cluster import (
    NEXT_SITE,
    OURS,
    OUTSIDE,
    OUTSIDE_AT,
    PORT_53,
    RUN,
    SERVER,
    SITE,
    SITE_OPTIONS,
    running_cluster,
    wait_until,
)

pytestmark = pytest.mark.long

HCL, SETTINGS = "etc/consul.d/site.hcl", "etc/default/consul-docker-host"
REVERSE = "rev-server=10.0.0.0/8,127.0.0.1#8600\n"
DIRECT = [f"{SITE}:53"]
RECURSORS = {
    "a new host": ({}, [OURS]),
    "a guide's line for Consul's domain": ({SITE_OPTIONS: "server=/consul/127.0.0.1#8600\n"}, [OURS]),
    "a reverse zone of another server": ({SITE_OPTIONS: "rev-server=10.0.0.0/8,10.9.9.9#8600\n"}, [OURS]),
    "a reverse zone": ({SITE_OPTIONS: REVERSE}, DIRECT),
    "a reverse zone in the main file": ({"etc/dnsmasq.conf": f"server=/10.in-addr.arpa/{OURS}#8600 # PTR\n"}, DIRECT),
    "a reverse zone at Consul's other port": (
        {SITE_OPTIONS: REVERSE.replace("8600", "8653"), HCL: "ports { dns = 8653 }\n"},
        DIRECT,
    ),
    "all names go to Consul": ({SITE_OPTIONS: "server=127.0.0.1#8600\n"}, DIRECT),
    "a domain that is not Consul's own": ({HCL: 'domain = "corp"\n'}, DIRECT),
    "dnsmasq serves only DHCP": ({SITE_OPTIONS: "port=0\n"}, DIRECT),
    "UPSTREAMS": (
        {SITE_OPTIONS: REVERSE, SETTINGS: "UPSTREAMS='192.0.2.1#5353 2001:db8::1'\n"},
        ["192.0.2.1:5353", "[2001:db8::1]:53"],
    ),
    "dnsmasq's own servers": ({SITE_OPTIONS: f"{REVERSE}no-resolv\nserver=192.0.2.1\n"}, ["192.0.2.1:53"]),
    "behind systemd-resolved": (
        {
            SITE_OPTIONS: REVERSE,
            "etc/resolv.conf": "nameserver 127.0.0.53\n",
            "run/systemd/resolve/resolv.conf": f"nameserver {OURS}\nnameserver 192.0.2.1\n",
        },
        ["192.0.2.1:53"],
    ),
    "no server but ours": ({SITE_OPTIONS: REVERSE, "etc/resolv.conf": f"nameserver {OURS}\n"}, None),
    "the administrator's own": ({HCL: 'recursors = ["192.0.2.1"]\n'}, None),
    "the administrator wants none": ({HCL: "recursors = []\n"}, None),
    "DNS for the network, which would be an open resolver": ({HCL: 'client_addr = "0.0.0.0"\n'}, None),
    "only the API for the network": ({HCL: 'client_addr = "0.0.0.0"\naddresses { dns = "127.0.0.1" }\n'}, [OURS]),
    "Consul at port 53": ({HCL: "ports { dns = 53 }\n"}, None),
    "a pre-existing Consul": ({state.EXISTING_CONSUL[1:]: "10.0.0.5\n"}, None),
}
JOINS = 'retry_join = ["10.0.0.1"]\n'
CACHES = {
    "a client": ({HCL: JOINS}, True),
    "a client that has no servers": ({}, False),
    "a server": ({HCL: JOINS, SETTINGS: "ROLE=server\nBOOTSTRAP_EXPECT=1\n"}, False),
    "containers that get only DNS": ({HCL: JOINS, SETTINGS: "CONSUL_ACCESS=dns\n"}, False),
    "consistent reads": ({HCL: JOINS + "dns_config { allow_stale = false }\n"}, False),
    "no streaming": ({HCL: JOINS + "use_streaming_backend = false\n"}, False),
    "a pre-existing Consul": ({HCL: JOINS, state.EXISTING_CONSUL[1:]: "10.0.0.5\n"}, False),
}


def rendered_for(host, files):
    """Return the documents below the administrator's files."""
    host.replace("ip", "echo '2: uplink    inet 10.0.0.5/24 scope global uplink'")
    unit = "[Service]\nExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d\n"
    usual = {"usr/lib/systemd/system/consul.service": unit, HCL: "", "etc/resolv.conf": f"nameserver {SITE}\n"}
    for path, text in (usual | files).items():
        host.write(path, text)
    host.script("render", "consul", "--render")
    return [json.loads(path.read_text()) for path in (host.root / RUN / "base.d").iterdir()]


@pytest.mark.parametrize(("files", "expected"), RECURSORS.values(), ids=RECURSORS)
def test_the_recursors_never_lead_back_to_consul(host, files, expected):
    found = [each["recursors"] for each in rendered_for(host, files) if "recursors" in each]
    assert found == ([expected] if expected else [])


@pytest.mark.parametrize(("files", "expected"), CACHES.values(), ids=CACHES)
def test_only_a_new_client_that_streams_has_the_cache(host, files, expected):
    assert any(each.get("dns_config", {}).get("use_cache") for each in rendered_for(host, files)) is expected


@pytest.fixture
def cluster(tmp_path):
    with running_cluster(tmp_path) as made:
        made.start_site(NEXT_SITE)
        made.register("db", OUTSIDE)
        yield made


def lease(cluster, server):
    """Change the host's name server as a DHCP client does."""
    cluster.host.write("etc/resolv.conf", f"nameserver {server}\n")
    cluster.host.script("resolver", "apply")


def restart(cluster):
    cluster.start_client()
    cluster.wait_for_names(PORT_53)


def has_address_of(cluster, site):
    return cluster.addresses(PORT_53, "db.service.consul") == [OUTSIDE_AT[site]]


def test_host_names_follow_a_new_lease(cluster):
    assert has_address_of(cluster, SITE)
    for site in (NEXT_SITE, SITE):
        lease(cluster, site)
        wait_until(lambda site=site: has_address_of(cluster, site), "the new server")


def test_aliases_that_lead_into_each_other_end(cluster):
    cluster.register("ping", "pong.service.consul")
    cluster.register("pong", "ping.service.consul")
    # The site forwards Consul's domain to this host, and follows its own alias there.
    cluster.register("back", "back.example")
    cluster.start_site(SITE, "--cname=back.example,back.service.consul", f"--server=/consul/{OURS}")
    for name in ("ping", "back"):
        assert cluster.addresses(PORT_53, f"{name}.service.consul", seconds=6) == []
    assert has_address_of(cluster, SITE)


@pytest.mark.needs("nftables")
def test_a_large_outside_answer_arrives_where_fragments_are_dropped(cluster):
    texts = [f"--txt-record=large.example,{letter * 250}" for letter in "abcdefghijkl"]
    rules = "table ip path { chain in { type filter hook input priority 0; ip saddr %s udp length > 1480 drop; }; }"
    subprocess.run([*cluster.enter, "nft", rules % SITE], check=True)
    version = cluster.ask(PORT_53, "version.bind", "TXT", rdclass="CH").answer[0][0].to_text()
    # Current name servers send no fragments. For others, versions that replace the client's size need a line.
    for largest, options in ((1232, ""), (4096, "edns-packet-max=1232\n" if version > '"dnsmasq-2.91' else "")):
        cluster.start_site(SITE, f"--edns-packet-max={largest}", *texts)
        cluster.start_dnsmasq(options)
        for size in (0, 1232):
            assert cluster.ask(PORT_53, "large.example", "TXT", size=size).flags & dns.flags.TC
        assert len(cluster.ask(PORT_53, "large.example", "TXT", is_tcp=True).answer) == len(texts)


def test_check_names_recursors_that_have_become_wrong_and_a_restart_fixes_them(cluster):
    cluster.start_dnsmasq(REVERSE)
    (loop,) = cluster.warnings("dns")
    assert f"{REVERSE.strip()} in /{SITE_OPTIONS}:1 -> consul-docker-host apply" in loop
    restart(cluster)
    assert cluster.warnings("dns") == []
    assert has_address_of(cluster, SITE)
    for way in ({}, {"is_tcp": True}):
        assert cluster.ask(PORT_53, "9.9.9.10.in-addr.arpa", "PTR", **way).rcode() == dns.rcode.NXDOMAIN

    lease(cluster, NEXT_SITE)
    (changed,) = cluster.warnings("dns")
    assert f"at {SITE}:53, but the host's name servers have changed -> consul-docker-host apply" in changed
    restart(cluster)
    assert has_address_of(cluster, NEXT_SITE)

    cluster.host.write("etc/consul.d/own.hcl", f'recursors = ["{OURS}"]\n')
    restart(cluster)
    (own,) = cluster.warnings("dns")
    assert "/etc/consul.d/own.hcl:1" in own
    assert "-> set recursors to the name servers of your network" in own
    assert cluster.addresses(PORT_53, "server.node.consul") == [SERVER]
