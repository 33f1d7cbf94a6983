"""`check` names each option of dnsmasq that changes Consul's answers, and no other; the real dnsmasq shows which do."""

import dns.exception
import pytest

from host_program import settings
from host_program.dns import dnsmasq_conf
from host_program.health.checks import dnsmasq
from tests.host.dns_cluster import CONTROL, OURS, PORT_53, RUN, SITE_OPTIONS, running_cluster, wait_until

WEB, NODE = "web.service.consul", "server.node.consul"
# Each option, and a query whose answer it changes.
CHANGING = {
    "filter-A": (WEB, "A"),
    "filter-AAAA": ("six.service.consul", "AAAA"),
    "filter-rr=HTTPS,A": (WEB, "A"),
    "filterwin2k": ("_web._tcp.service.consul", "SRV"),
    "bogus-nxdomain=10.1.0.1": (WEB, "A"),
    "ignore-address=10.1.0.0/16": (WEB, "A"),
    "alias=10.1.0.0,192.0.2.0,255.255.255.0": (WEB, "A"),
    "alias=10.1.0.1-10.1.0.9,192.0.2.0,255.255.255.0": (WEB, "A"),
    "address=/consul/192.0.2.1": (WEB, "A"),
    "address=/ads.example/Service.Consul/": (WEB, "A"),
    "local=/node.consul/": (NODE, "A"),
    "server=/service.consul/#": (WEB, "A"),
    "local=/0.10.in-addr.arpa/": ("1.0.0.10.in-addr.arpa", "PTR"),
    f"host-record=web.lan,{WEB},192.0.2.1": (WEB, "A"),
    f"cname={WEB},{NODE},60": (WEB, "A"),
    f"srv-host={WEB},web.lan,80": (WEB, "SRV"),
    f"txt-record={NODE},text": (NODE, "TXT"),
    f"dns-rr={NODE},16,0161": (NODE, "TXT"),
    f"interface-name={WEB},lo": (WEB, "A"),
    "ptr-record=1.0.0.10.in-addr.arpa,web.lan": ("1.0.0.10.in-addr.arpa", "PTR"),
    "synth-domain=node.consul,192.0.2.0/24": ("192-0-2-1.node.consul", "A"),
    "edns-packet-max=1232": ("forty.service.consul", "SRV", 8192),
}
STALE = ("min-cache-ttl=3600", "use-stale-cache", "neg-ttl=3600")
HARMLESS = f"""
# filter-A
domain-needed
bogus-priv
stop-dns-rebind
bogus-nxdomain=64.94.110.11 # a provider's search page
alias=1.2.3.0,6.7.8.0,255.255.255.0
address=/#/192.0.2.1
address=/notconsul/192.0.2.1
local=/lan/
server=/consul/127.0.0.1#8600
cname=web.lan,{WEB}
srv-host=_web._tcp.lan,{WEB},80
filter-rr=HTTPS
cache-rr=ANY
min-cache-ttl=0
max-ttl=5
max-cache-ttl=5
local-ttl=60
no-negcache
neg-ttl=60
localise-queries
add-subnet
edns-packet-max=8192
"""


def findings(host):
    loaded = settings.load_host(str(host.root))
    return list(dnsmasq.check_effects(loaded, dnsmasq_conf.read(loaded), ["consul"], "198.51.100.7"))


@pytest.mark.parametrize(
    ("arguments", "files", "expected"),
    [
        ("-7 /etc/dnsmasq.d", {SITE_OPTIONS: HARMLESS}, []),
        (
            "",
            {"etc/dnsmasq.conf": "\n  min-cache-ttl = 60 # slow line\r\n"},
            ["min-cache-ttl=60 in /etc/dnsmasq.conf:2"],
        ),
        ("-c 0", {"etc/dnsmasq.conf": "min-cache-ttl=60\n"}, []),
        ("-C /opt/a", {"opt/a": "conf-file=/opt/b\n", "opt/b": "conf-file=/opt/a\nfilter-A"}, ["filter-A in /opt/b:2"]),
        ("-7 /opt,*.conf", {"opt/a.conf": "filter-A\n", "opt/a.bak": "filter-AAAA\n"}, ["filter-A in /opt/a.conf:1"]),
        ("-7 /opt,.old", {"opt/a.old": "filter-A\n", "opt/.a": "filter-A\n", "opt/a~": "filter-A\n"}, []),
        ("-f -k", {}, ["filterwin2k in the arguments"]),
        ("-P512 --neg-ttl 9", {}, ["neg-ttl=9 in the arguments", "edns-packet-max=512 in the arguments"]),
        ("--server=/consul/# -B 198.51.100.7", {}, ["bogus-nxdomain=198.51.100.7 in the arguments"]),
    ],
)
def test_an_option_is_found_wherever_dnsmasq_reads_it(host, arguments, files, expected):
    for path, text in files.items():
        host.write(path, text)
    host.write(f"{RUN}/dnsmasq.env", f'CONSUL_DOCKER_HOST_DNSMASQ="{arguments}"\n')
    found = [finding.text for finding in findings(host)]
    assert len(found) == len(expected), found
    assert all(text.startswith(start) for text, start in zip(found, expected, strict=True)), found


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("effects"), '[dns]\nreverse_zones = ["10.0.0.0/8"]\n') as made:
        made.register("web", "10.1.0.1")
        made.register("six", "2001:db8::1")
        made.register("forty", *(f"10.4.0.{number}" for number in range(1, 41)))
        yield made


def answer(cluster, place, name, kind, size=1232):
    """Return the response code and the records, or of many their number; None without an answer."""
    try:
        found = cluster.ask(place, name, kind, size=size, seconds=1)
    except dns.exception.Timeout:
        return None
    records = sorted(each[0].to_text() for each in found.answer)
    return found.rcode(), len(records) if name.startswith("forty") else records


def start_with(cluster, options):
    """Start dnsmasq with the options, some of which need version 2.90."""
    cluster.start_dnsmasq(f"{options}\n")


def assert_named(cluster, options):
    (finding,) = findings(cluster.host)
    assert finding.text.startswith(f"{options} in /{SITE_OPTIONS}:1 ")
    assert finding.remedy == "remove that line, then: systemctl restart dnsmasq"


@pytest.mark.long
@pytest.mark.parametrize("options", CHANGING)
def test_an_option_that_changes_an_answer_is_named(cluster, options):
    start_with(cluster, options)
    assert answer(cluster, PORT_53, *CHANGING[options]) != answer(cluster, CONTROL, *CHANGING[options])
    assert_named(cluster, options)


@pytest.mark.long
@pytest.mark.parametrize("option", STALE)
def test_an_option_that_keeps_an_old_answer_is_named(cluster, option):
    start_with(cluster, option)
    # Consul's empty answer for a node has no SOA record.
    before, after = ("2001:db8::2", "10.9.0.2") if option.startswith("neg") else ("10.9.0.1", "10.9.0.2")
    for address in (before, after):
        cluster.api("catalog/register", {"Node": "moving", "Address": address})
        wanted = [] if ":" in address else [address]
        wait_until(lambda wanted=wanted: cluster.addresses((OURS, 8600), "moving.node.consul") == wanted, address)
        found = cluster.addresses(PORT_53, "moving.node.consul")
    assert found == ([] if ":" in before else [before])
    assert_named(cluster, option)


@pytest.mark.long
@pytest.mark.parametrize("domains", [".", ". consul"])
def test_dnssec_is_named_if_dnsmasq_rejects_consuls_answers(cluster, domains):
    """For which trust anchors it does depends on its version."""
    start_with(cluster, "dnssec\n" + "".join(f"trust-anchor={each},1,8,2,{'0' * 64}\n" for each in domains.split()))
    is_rejected = answer(cluster, PORT_53, WEB, "A") != answer(cluster, CONTROL, WEB, "A")
    is_named = any(text.startswith(f"dnssec in /{SITE_OPTIONS}:1 ") for text in cluster.warnings("dnsmasq"))
    assert is_named == (is_rejected or "consul" in domains)


@pytest.mark.long
def test_harmless_options_change_no_answer_and_are_not_named(cluster):
    start_with(cluster, HARMLESS)
    for query in CHANGING.values():
        if not query[0].startswith("192"):
            assert answer(cluster, PORT_53, *query) == answer(cluster, CONTROL, *query), query
    assert cluster.warnings("dnsmasq") == []


@pytest.mark.long
def test_check_prints_each_option_with_its_line(cluster):
    cluster.start_dnsmasq("min-cache-ttl=3600\nfilterwin2k\n")
    fix = "-> remove that line, then: systemctl restart dnsmasq"
    assert cluster.warnings("dnsmasq") == [
        f"min-cache-ttl=3600 in /{SITE_OPTIONS}:1 keeps stopped services in Consul's answers for 3600 s {fix}",
        f"filterwin2k in /{SITE_OPTIONS}:2 blocks SRV queries such as _web._tcp.service.consul {fix}",
    ]


@pytest.mark.long
def test_enable_truncate_is_named_if_dnsmasq_empties_the_answer(tmp_path):
    with running_cluster(tmp_path) as cluster:
        cluster.register("five", *(f"10.5.0.{number}" for number in range(1, 6)))
        cluster.host.write("etc/consul.d/own.hcl", "dns_config {\n  enable_truncate = true\n}\n")
        cluster.start_client()
        cluster.wait_for_names(PORT_53)
        is_empty = not cluster.addresses(PORT_53, "five.service.consul")
        assert ["/etc/consul.d/own.hcl:2" in text for text in cluster.warnings("dns")] == [True] * is_empty
