"""What is rendered for each series of Consul is that of golden/; --rewrite-golden writes it.

But for signals.json, the file of 1.22 is that of release 0.2.0, which was tested with that series.
Later series get the same.
"""

import json
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from host_program import state
from host_program.consul import admission, releases, secret_files, version
from host_program.consul.rendering import render
from host_program.settings import FILE, load_host, membership
from host_program.system import process
from host_program.system.changes import execute
from tests.host.cluster.member_kit import CERTIFICATE, KEY, as_member, new_host, write
from tests.host.judge import consul_program

GOLDEN = Path(__file__).with_name("golden")
FILES = {"1.14.11": "1.14", "1.15.10": "1.15", "1.16.7": "1.15", "1.17.0": "1.22", "1.22.7": "1.22"}
FILES |= {"2.0.4": "1.22", "2.1.0": "1.22"}
ADDRESS = "HOST_IP=192.0.2.7\n"
TOKENS = ("AGENT", "DNS", "SERVICES")


def by_hand(host):
    for name in TOKENS:
        write(host, f"/etc/{name}", f"token-of-{name}\n")
        Path(host.path(f"/etc/{name}")).chmod(0o600)
    lines = "".join(f"{name}_TOKEN_FILE=/etc/{name}\n" for name in TOKENS)
    return write(host, FILE, f"{ADDRESS}ROLE=server\nBOOTSTRAP_EXPECT=3\nOPEN_GOSSIP=yes\nACL=deny\n{lines}")


HOSTS = {
    "new": lambda host: host,
    "by hand": by_hand,
    "client": lambda host: as_member(host, "client"),
    "client at the level dns": lambda host: as_member(write(host, FILE, f"{ADDRESS}CONSUL_ACCESS=dns\n"), "client"),
    "server": lambda host: as_member(host, "server"),
    "first server": lambda host: as_member(
        host, "server", {membership.FORMING: "", membership.CLIENT_CA: CERTIFICATE + KEY}
    ),
}


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Give what puts a Consul of some version on the PATH."""
    # openssl would refuse the dummy certificate.
    monkeypatch.setattr(secret_files, "have", lambda _: False)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    # The key of a new host is random.
    monkeypatch.setattr(admission, "os", SimpleNamespace(urandom=bytes))

    def install(number):
        (tmp_path / "new").write_text(f"#!/bin/sh\necho 'Consul v{number}'\n")
        (tmp_path / "new").chmod(0o755)
        (tmp_path / "new").rename(tmp_path / "consul")

    return install


def documents(host):
    assert execute(render.plan(load_host(host.root), mode="now").changes)
    files = sorted(Path(host.path(state.RUN)).glob("*.d/*.json"))
    return {f"{file.parent.name}/{file.name}": json.loads(file.read_text().replace(host.root, "")) for file in files}


def as_text(hosts):
    """Return JSON with a line for each of Consul's files."""
    blocks = (
        f' "{name}": {{\n' + ",\n".join(f'  "{path}": {json.dumps(each)}' for path, each in files.items()) + "\n }"
        for name, files in hosts.items()
    )
    return "{\n" + ",\n".join(blocks) + "\n}\n"


@pytest.mark.parametrize("number", FILES)
def test_each_series_gets_the_files_that_it_accepts(rendered, tmp_path, install, number, pytestconfig):
    install(number)
    made = {name: documents(make(new_host(rendered, tmp_path / name, ADDRESS))) for name, make in HOSTS.items()}
    file = GOLDEN / f"{FILES[number]}.json"
    if pytestconfig.getoption("rewrite_golden") and releases.shown(releases.series_of(number)) == file.stem:
        file.write_text(as_text(made))
    assert made == json.loads(file.read_text()), "if the change is meant, run this test with --rewrite-golden"


def test_the_real_consul_accepts_the_files_for_its_version(rendered, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(consul_program().parent), prepend=":")
    host = by_hand(new_host(rendered, tmp_path))
    assert documents(host)["consul.d/token-agent.json"] == {"acl": {"tokens": {"agent": "token-of-AGENT"}}}
    folders = [host.path(each) for each in (state.CONSUL_BELOW, "/etc/consul.d", state.CONSUL_ABOVE)]
    done = subprocess.run([shutil.which("consul"), "validate", *folders], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_tokens_follow_an_upgrade_and_a_downgrade_and_none_becomes_the_default(rendered, tmp_path, install):
    host = by_hand(new_host(rendered, tmp_path / "root"))
    for number, count in (("1.14.11", 1), ("1.22.7", 3), ("1.16.7", 2)):
        install(number)
        tokens = [key for path, each in documents(host).items() if "token" in path for key in each["acl"]["tokens"]]
        assert sorted(tokens) == ["agent", "config_file_service_registration", "dns"][:count]


def test_a_token_without_effect_is_reported_with_its_line_but_not_that_of_a_member(rendered, tmp_path, install):
    install("1.16.7")
    planned = render.plan(by_hand(new_host(rendered, tmp_path / "by hand")), mode="now")
    assert planned.is_ok
    assert "\n".join(planned.problems) == (
        f"{FILE}:7: DNS_TOKEN_FILE: has no effect, because this Consul answers DNS queries with the default token;"
        " upgrade to Consul 1.17 or later, which has acl.tokens.dns"
    )
    assert render.plan(as_member(new_host(rendered, tmp_path / "member", ADDRESS), "client"), mode="now").problems == ()


def test_a_busy_host_keeps_the_version_that_it_knew(rendered, tmp_path, install, monkeypatch):
    host = by_hand(new_host(rendered, tmp_path / "root"))
    install("1.14.10")
    before = documents(host)
    install("1.14.11")
    monkeypatch.setattr(version, "run", lambda *_: process.Done(process.TIMED_OUT, "", ""))
    assert documents(host) == before


@pytest.mark.parametrize(
    ("image", "series"),
    [
        ("hashicorp/consul:1.14.11", (1, 14)),
        (f"hashicorp/consul:2.0@sha256:{'1' * 64}", (2, 0)),
        ("registry.example:5000/consul-enterprise:v1.16.7-ent", (1, 16)),
        ("registry.example:5000/agent:1.0", None),
        (f"10.1.14.1:5000/consul@sha256:{'1' * 64}", None),
    ],
)
def test_the_version_of_a_container_is_that_of_its_tag(rendered, tmp_path, install, image, series):
    install("1.22.7")
    host = new_host(rendered, tmp_path / "root", f"CONSUL_IMAGE={image}\n")
    host = host._replace(built_in=host.built_in._replace(consul_unit="consul-docker-host-agent.service"))
    assert releases.series_of(version.of_agent(host)) == series
