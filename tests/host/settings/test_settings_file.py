"""/etc/default/consul-docker-host is data: nothing in it runs, and a wrong line costs that one key."""

import json
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import COMMAND, FakeHost, needs_root
from tests.host.inplace import run_in_place

RENDERED = "run/consul-docker-host/consul.d"
TLS = "run/consul-docker-host/tls"


def rendered(host: FakeHost) -> dict[str, Any]:
    """Return what Consul reads, all files merged, after one rendering."""
    merged: dict[str, Any] = {}
    for path in sorted((host.root / RENDERED).iterdir()):
        merged |= json.loads(path.read_text())
    return merged


def test_a_host_with_only_open_gossip_overrides_no_value_of_the_administrator(host: FakeHost) -> None:
    host.configure("OPEN_GOSSIP=yes\n")
    host.script("render", "consul")
    assert rendered(host) == {}
    below = json.loads(host.read("run/consul-docker-host/base.d/host.json"))
    assert below == {"datacenter": "dc1", "server": False}


def test_every_form_of_a_line_is_read(host: FakeHost) -> None:
    host.configure(
        "OPEN_GOSSIP=yes\n"
        "  HOST_IP = \n# c\n\n;c\nDATACENTER=\"dc-2\"\nNODE_NAME='n-1'  \nROLE=server\r\nBOOTSTRAP_EXPECT=3"
    )

    output = host.script("render", "consul").stderr

    assert rendered(host) == {"datacenter": "dc-2", "node_name": "n-1", "server": True, "bootstrap_expect": 3}
    assert output == ""


def test_of_a_start_and_an_apply_at_once_the_newer_settings_stay(host: FakeHost, tmp_path: Path) -> None:
    """A start that had read the file before an edit wrote the former role over the new one, unseen."""
    hold, held, go = (tmp_path / name for name in ("hold", "held", "go"))
    slow = f"if mv {hold} {held} 2>/dev/null; then until [ -e {go} ]; do sleep 0.05; done; fi"
    host.replace("python3", f'{slow}\nexec /usr/bin/python3 "$@"')
    hold.touch()
    with ThreadPoolExecutor(max_workers=2) as pool:
        start = pool.submit(host.script, "render", "consul")
        deadline = time.monotonic() + scaled(20)
        while not held.exists() and time.monotonic() < deadline:
            time.sleep(0.05)
        host.configure("ROLE=server\nOPEN_GOSSIP=yes\n")
        apply = pool.submit(host.script, "render", "consul", "--now")
        wait((apply,), timeout=2)
        go.touch()
        wait((start, apply), timeout=scaled(40))
    assert (start.result().returncode, apply.result().returncode) == (0, 0)
    assert rendered(host)["server"] is True


def test_a_wrong_line_is_reported_and_not_run_and_the_rest_is_rendered(host: FakeHost) -> None:
    host.configure("NODE_NAME=$(touch OWNED)\nRETRY_JOIN=10.0.0.7\n")

    done = host.script("render", "consul", code=None)

    assert "/etc/default/consul-docker-host:1: NODE_NAME: " in done.stderr
    assert rendered(host)["retry_join"] == ["10.0.0.7"]
    assert not list(host.root.rglob("OWNED"))


@pytest.mark.parametrize(
    "line",
    ["GOSSIP_KEY_FILE=key", "GOSSIP_KEY_FILE", "GOSSIP_KEY_FILE='/etc/gossip", "GOSSIP_KEY_FILE=/etc/gos\x1bsip"],
)
def test_a_line_with_a_mistake_does_not_end_the_encryption(host: FakeHost, line: str) -> None:
    host.write("etc/gossip", "A" * 43 + "=").chmod(0o640)
    host.configure("GOSSIP_KEY_FILE=/etc/gossip\n")
    host.script("render", "consul")
    host.configure(f"{line}\nRETRY_JOIN=10.0.0.7\n")

    output = host.call(COMMAND, "apply", "--render", code=1).stderr

    assert (
        "/etc/default/consul-docker-host:1: GOSSIP_KEY_FILE: the line has a mistake; the running configuration is kept"
        in output
    )
    assert rendered(host)["encrypt"] == "A" * 43 + "="
    assert rendered(host)["retry_join"] == ["10.0.0.7"]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("10.0.0.1 10.0.0.2", ["10.0.0.1", "10.0.0.2"]),
        ("10.0.0.1,10.0.0.2", ["10.0.0.1", "10.0.0.2"]),
        ("provider=aws tag_key=a tag_value=b", ["provider=aws tag_key=a tag_value=b"]),
        ("provider=aws tag_key=a; 10.0.0.1", ["provider=aws tag_key=a", "10.0.0.1"]),
        (r"provider=aws tag_key=\"a b\"", ['provider=aws tag_key="a b"']),
    ],
)
def test_join_addresses_become_json_whatever_they_hold(host: FakeHost, value: str, expected: list[str]) -> None:
    host.configure(f'RETRY_JOIN="{value}"\n')
    host.script("render", "consul")
    assert rendered(host)["retry_join"] == expected


def test_a_value_that_is_taken_back_takes_its_file_along(host: FakeHost) -> None:
    host.configure("RETRY_JOIN=10.0.0.1\n")
    assert "\njoin.json\n" in host.script("render", "consul").stdout
    host.configure("")
    # A client without servers gets no DNS cache.
    assert host.script("render", "consul").stdout == "dns.json\njoin.json\n"
    assert not (host.root / RENDERED / "join.json").exists()
    assert host.script("render", "consul").stdout == ""


def test_tls_takes_all_three_files_or_none(host: FakeHost) -> None:
    host.configure("CA_FILE=/a\nCERT_FILE=/b\n")
    assert "go together" in host.call(COMMAND, "apply", "--render", code=1).stderr
    assert "tls" not in rendered(host)


@needs_root
def test_a_file_rendered_before_consul_came_is_handed_to_its_group_later(host: FakeHost) -> None:
    groups = Path("/etc/group").read_text()
    assert "\nconsul:" not in groups
    host.write("etc/group", groups)
    render = "/usr/lib/consul-docker-host/render consul --now"
    places = " ".join(f"/{RENDERED}{name} /{TLS}" for name in ("", "/host.json"))
    look = f"stat --format '%g %a' {places}"
    host.configure("NODE_NAME=a\n")
    output = run_in_place(host, f"{render}; {look}; echo consul:x:990: >>/etc/group; echo; {render}; {look}").stdout
    before, after = output.split("\n\n")
    assert before.splitlines()[-4:] == ["0 750", "0 750", "0 640", "0 750"]
    assert after.splitlines() == ["990 750", "990 750", "990 640", "990 750"]


def test_an_upstream_server_may_have_a_port(host: FakeHost) -> None:
    host.configure('UPSTREAMS="192.0.2.1 127.0.0.1#5353"')

    output = host.script("dnsmasq").stderr

    assert host.read("run/consul-docker-host/forwarded") == "\n192.0.2.1 127.0.0.1#5353\n"
    assert "UPSTREAMS" not in output
