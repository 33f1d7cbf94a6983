"""Attackers: a name server outside that answers with our addresses and names, and a container that wants large answers.

The name server is a stand-in; dnsmasq and Consul are the real ones, with the package's settings.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass

import dns.message
import dns.rcode
import dns.rrset
import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from tests.support.packages import ADDRESS

FOREIGN_NAMES = ROOT / "tests/support/programs/foreign_names.py"
# The address of the site's name server on this host: see RESOLV_CONF of the fixtures.
NAME_SERVER = "192.0.2.53"
OUTSIDE = f"""
ip netns add outside
ip link add uplink1 type veth peer name eth0 netns outside
ip address add 192.0.2.1/24 dev uplink1
ip link set uplink1 up
ip -n outside link set lo up
ip -n outside address add {NAME_SERVER}/24 dev eth0
ip -n outside link set eth0 up
echo '{{}}' >/root/answers.json
"""
SERVE = f"ip netns exec outside python3 /root/foreign_names.py {NAME_SERVER} /root/answers.json"
# It sends each question to a port of the address, and prints the answers.
ASK = f"""
import socket, sys
for text in sys.argv[2:]:
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.settimeout(5)
    link.connect(("{ADDRESS}", int(sys.argv[1])))
    link.send(bytes.fromhex(text))
    print(link.recv(65535).hex())
"""
# How long an answer from outside is valid.
SECONDS = 3
CONSUL = "consul.service.consul."


def question(name: str, kind: str, *, size: int = 0) -> dns.message.QueryMessage:
    """Return a question; with a size it allows an answer of so many bytes (EDNS)."""
    return dns.message.make_query(name, kind, use_edns=0 if size else False, payload=size or None)


def answer(asked: dns.message.QueryMessage, *records: str) -> dns.message.Message:
    """Return an answer with records, each "TYPE DATA"; those after an alias are of the name that it leads to."""
    made = dns.message.make_response(asked, recursion_available=True)
    owner = asked.question[0].name.to_text()
    for record in records:
        kind, _, data = record.partition(" ")
        made.answer.append(dns.rrset.from_text(owner, SECONDS, "IN", kind, data))
        owner = data if kind == "CNAME" else owner
    return made


@dataclass(frozen=True)
class Names:
    """A host whose name server outside is an attacker's, and a container on it."""

    host: Host
    app: str

    def serve(self, *answers: dns.message.Message) -> None:
        """Let the name server outside give these answers."""
        wires = [each.to_wire(max_size=65535) for each in answers]
        ends = [len(dns.message.make_query(each.question[0].name, "A").to_wire()) for each in answers]
        known = {wire[12:end].lower().hex(): wire.hex() for wire, end in zip(wires, ends, strict=True)}
        self.host.put("/root/answers.json", json.dumps(known))

    def ask(self, *questions: dns.message.Message, port: int = 53) -> list[bytes]:
        """Return what the container gets."""
        texts = [each.to_wire().hex() for each in questions]
        output = self.host.output([*self.app.split(), "python3", "/root/ask.py", str(port), *texts])
        return [bytes.fromhex(line) for line in output.split()]

    def addresses_after(self, asked: dns.message.Message, name: str) -> list[str]:
        """Return the addresses of a name, as a container gets them right after another question."""
        message = dns.message.from_wire(self.ask(asked, question(name, "A"))[1])
        return [record.to_text() for each in message.answer for record in each]


@pytest.fixture(scope="module")
def names(server: Host, app: str) -> Iterator[Names]:
    """Give the host with the name server of an attacker."""
    server.put("/root/foreign_names.py", FOREIGN_NAMES.read_bytes())
    server.put("/root/ask.py", ASK)
    server.run(f"set -e\n{OUTSIDE}systemd-run --unit=foreign --property=Restart=always {SERVE}")
    made = Names(host=server, app=app)
    asked = question("ready.example", "A")
    made.serve(answer(asked, "A 192.0.2.7"))
    server.wait_until(f"dig +short +time=1 +tries=1 ready.example @{ADDRESS} | grep -qx 192.0.2.7", 20)
    yield made
    server.run("systemctl stop foreign; ip netns del outside")


PASSED, MISSING = "the same answer", "the name does not exist"
# What a container gets for an answer from outside.
ANSWERS = {
    (f"A {ADDRESS}",): MISSING,
    ("A 192.0.2.7", f"A {ADDRESS}"): MISSING,
    ("CNAME other.example.", f"A {ADDRESS}"): MISSING,
    (f"AAAA ::ffff:{ADDRESS}",): MISSING,
    ("A 127.0.0.1",): PASSED,
    ("A 0.0.0.0",): PASSED,
    ("AAAA ::1",): PASSED,
    (f"CNAME {CONSUL}",): PASSED,
    (f"HTTPS 1 . ipv4hint={ADDRESS}",): PASSED,
    (f"SVCB 1 . ipv4hint={ADDRESS}",): PASSED,
}


def test_what_a_container_gets_for_our_addresses_from_outside(names: Names) -> None:
    kinds = [records[0].partition(" ")[0].replace("CNAME", "A") for records in ANSWERS]
    questions = [question(f"foreign{number}.example", kind) for number, kind in enumerate(kinds)]
    answers = [answer(asked, *records) for asked, records in zip(questions, ANSWERS, strict=True)]
    names.serve(*answers)

    got = {}
    for records, sent, wire in zip(ANSWERS, answers, names.ask(*questions), strict=True):
        message = dns.message.from_wire(wire)
        is_missing = (message.rcode(), message.answer) == (dns.rcode.NXDOMAIN, [])
        got[records] = MISSING if is_missing else PASSED if message.answer == sent.answer else message.to_text()

    assert got == ANSWERS


def test_an_alias_from_outside_replaces_a_name_of_consul_until_its_time_is_over(names: Names) -> None:
    """It stays open by default: dnsmasq can only be kept from storing that a name does not exist."""
    node = f"{names.host.name}.node.consul."
    hiding, lying = (question(name, "A") for name in ("hiding.example", "lying.example"))
    # Whoever owns a domain can have such an alias, because every name server outside denies Consul's names.
    hidden = answer(hiding, f"CNAME {node}")
    hidden.set_rcode(dns.rcode.NXDOMAIN)
    denial = f"a.example. b.example. 1 1800 900 604800 {SECONDS}"
    hidden.authority.append(dns.rrset.from_text(".", SECONDS, "IN", "SOA", denial))
    names.serve(hidden, answer(lying, f"CNAME {CONSUL}", "A 192.0.2.66"))
    own = names.host.address()

    assert names.addresses_after(lying, CONSUL) == ["192.0.2.66"]
    assert names.addresses_after(hiding, node) == []
    for name in (CONSUL, node):
        names.host.wait_until(f"dig +short {name} @{ADDRESS} | grep -qFx {own}", 20, what=f"{name} is back")

    names.host.run("echo no-negcache >/etc/dnsmasq.d/site.conf && systemctl restart dnsmasq")
    assert names.addresses_after(hiding, node) == [own]
    names.host.run("rm /etc/dnsmasq.d/site.conf && systemctl restart dnsmasq")


# The container registers instances with the longest addresses that fit.
REGISTER = f"""
label=$(printf %058d 0)
for number in $(seq 10 39); do
    part=$number$label
    curl -sf http://{ADDRESS}:8500/v1/agent/service/register -X PUT \\
        -d '{{"ID": "a'$number'", "Name": "a", "Port": 80, "Address": "'$part.$part.$part.$part'"}}'
done
"""


def test_how_many_times_larger_an_answer_is_than_its_query(names: Names) -> None:
    """A forged source gets none: test_a_container_with_a_forged_source_gets_nothing in tests/host/firewall."""

    def largest(*questions: dns.message.QueryMessage, port: int = 53) -> tuple[int, float]:
        answers = names.ask(*questions, port=port)
        size, asked = max((len(got), len(sent.to_wire())) for got, sent in zip(answers, questions, strict=True))
        return size, round(size / asked, 1)

    # The shortest question there is asks for the root, and its answers have exactly these sizes.
    kinds = {f"TYPE{65280 + number}": size for number, size in enumerate((512, 513, 1232, 1233, 2267, 4096))}
    names.serve(
        *(answer(question(".", kind), rf"{kind} \# {size - 28} {'00' * (size - 28)}") for kind, size in kinds.items())
    )
    names.host.run([*names.app.split(), "sh", "-ec", REGISTER])
    found = {
        "outside": largest(*(question(".", kind) for kind in kinds)),
        "outside, with EDNS": largest(*(question(".", kind, size=65535) for kind in kinds)),
        "Consul's": largest(question("a.service.consul", "SRV", size=65535)),
        "Consul's, at its own port": largest(question("a.service.consul", "SRV", size=65535), port=8600),
    }

    print("bytes of the largest answer, and times its question:", found)
    assert found["outside"] == (512, 30.1)
    assert found["outside, with EDNS"] == (4096, 146.3)
    assert found["Consul's"][1] < 250
    assert found["Consul's, at its own port"][1] < 250
