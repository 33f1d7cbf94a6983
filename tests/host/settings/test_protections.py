"""A mistyped line for the gossip key, TLS, ACLs or access never starts Consul without that protection."""

import json
import shutil

import pytest

from tests.host.consul.test_secret_files import KEY, certificates, give, tls_lines
from tests.host.healthy import in_process

FILE = "etc/default/consul-docker-host"
RUN = "run/consul-docker-host"
MISTYPED = [
    ("GOSSIP_KEY_FILE: /k", "GOSSIP_KEY_FILE"),
    ("GOSSIP_KEY_FILE=“/k”", "GOSSIP_KEY_FILE"),
    ("gossip-key-file=/k", "GOSSIP_KEY_FILE"),
    ("GOSIP_KEY_FILE=/k", "GOSSIP_KEY_FILE"),
    ("ENCRYPT=/k", "GOSSIP_KEY_FILE"),
    ("RETRY_JOIN=10.0.0.1GOSSIP_KEY_FILE=/k", "GOSSIP_KEY_FILE"),
    ('RETRY_JOIN="10.0.0.1"GOSSIP_KEY_FILE="/k"', "GOSSIP_KEY_FILE"),
    ("CA_FLIE=/ca", "CA_FILE"),
    ("TLS_CERT=/cert", "CERT_FILE"),
    ("keyfile=/key", "KEY_FILE"),
    ("ACL=true", "ACL"),
    ("ACL=deny#prod", "ACL"),
    ("ACL=$POLICY", "ACL"),
    ("ACL deny", "ACL"),
    ("ALC=deny", "ACL"),
    ("- ACL=allow", "ACL"),
    ("echo 'ACL=allow'", "ACL"),
    ("declare -x CERT_FILE=/cert", "CERT_FILE"),
    ("CONSUL ACCESS=dns", "CONSUL_ACCESS"),
    ("GOSSIP KEY FILE=/k", "GOSSIP_KEY_FILE"),
    ("CONSUL_ACL=deny", "ACL"),
    ("ACL_ENABLED=true", "ACL"),
    ("ROLE=server ACL=deny", "ACL"),
    ("CONSUL_ACCESS=", "CONSUL_ACCESS"),
    ("CONSUL_ACESS=dns", "CONSUL_ACCESS"),
    ("ACCESS=read", "CONSUL_ACCESS"),
]
HARMLESS = [
    "NONSENSE",
    "RETRY-JOINS=10.0.0.1",
    "CONSUL_ARGS=-ui",
    "export ROLE=server",
    "what is this",
    "LOG_FILE=/var/log/consul",
    "ROLE=server # later: ACL=deny",
    "#ACL=deny\r",
    "\ufeff# TLS is set by ACL=deny",
    'REGISTRATOR_OPTIONS="-tags ACL=on"',
    "ACL=on\nACL=deny",
]


def rendering(host):
    return {str(path.relative_to(host.root)): path.read_text() for path in (host.root / RUN).glob("*.d/*.json")}


@pytest.mark.parametrize(("line", "key"), MISTYPED)
def test_the_intended_key_is_recognised(read, line, key):
    assert list(dict(read(f"{line}\n").unprotected)) == [key]


@pytest.mark.parametrize("text", HARMLESS)
def test_other_lines_hold_nothing_up(read, text):
    assert read(f"{text}\n").unprotected == ()


@pytest.mark.needs("root")
def test_consul_does_not_start_without_a_good_configuration(host):
    host.configure("ROLE=server\nACL=on\n")
    output = host.script("render", "consul", code=78).stderr
    assert f"/{FILE}:2: ACL: the line has a mistake" in output
    assert "Consul is not started until that is fixed" in output


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("good", "mistyped"),
    [("GOSSIP_KEY_FILE=", "GOSIP_KEY_FILE="), ("ACL=deny", "ACL=on"), ("=read", "=read-only")],
)
def test_the_last_good_configuration_is_kept(host, good, mistyped):
    give(host, "etc/gossip", KEY)
    text = "GOSSIP_KEY_FILE=/etc/gossip\nACL=deny\nCONSUL_ACCESS=read\n"
    host.configure(text)
    host.script("render", "consul")
    before = rendering(host)
    assert {f"{RUN}/consul.d/{name}.json" for name in ("encrypt", "acl", "access")} <= before.keys()

    host.configure(text.replace(good, mistyped))
    assert "the running configuration is kept" in host.script("render", "consul", "--now", code=1).stderr
    host.script("render", "consul")

    assert rendering(host) == before
    assert host.read(f"{RUN}/access") == "read\n"


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("text", "reason", "remedy"),
    [
        ("ACLS=deny\n", ':1: "ACLS" is not a known key', "(write it as ACL=VALUE)"),
        ("GOSSIP_KEY_FILE=/etc/none\n", ":1: GOSSIP_KEY_FILE: /etc/none does not exist", "fix the line or the file"),
        ("CA_FILE=/etc/one/ca\n", ":1: CA_FILE: CA_FILE, CERT_FILE and KEY_FILE go together", "fix the line"),
        (tls_lines("etc/one") + "KEY_FILE=/etc/two/key\n", ":4: KEY_FILE: /etc/two/key is not the key of", "fix the"),
    ],
)
def test_check_calls_it_broken(healthy, monkeypatch, capsys, text, reason, remedy):
    for folder in ("etc/one", "etc/two"):
        certificates(healthy.host, folder)
    (healthy.host.fakes / "openssl").symlink_to(shutil.which("openssl"))
    healthy.host.configure(text)
    report = json.loads(in_process(healthy, monkeypatch, capsys)("check", "--json", code=2))
    (item,) = [each for each in report["links"] if each["name"] == "settings"]
    assert item["state"] == "broken"
    assert item["text"].startswith(f"/{FILE}{reason}")
    assert remedy in item["remedy"]


@pytest.mark.needs("root")
def test_the_guard_keeps_the_last_good_level(host):
    def rules(text):
        host.configure(text)
        host.script("render", "consul", "--now", code=None)
        return host.script("guard", "rules").stdout

    built_in, locked = rules(""), rules("CONSUL_ACCESS=dns\n")
    assert locked != built_in
    assert rules("CONSUL_ACCESS=names\n") == locked
    assert rules("") == built_in
