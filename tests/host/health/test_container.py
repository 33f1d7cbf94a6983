"""The item "container" does not blame the network for a container that ends while it is tested."""

import json
from types import SimpleNamespace

import pytest

from host_program.health.checks import container
from host_program.health.probes import docker as probe
from host_program.system import dns_client, docker, netns
from tests.host.faults_docker import CUT_OFF
from tests.host.healthy import ADDRESS, PROCESS, UNKNOWN, in_process, inspected

(WEB,) = json.loads(inspected(ADDRESS))
ENDED = "web has ended or restarted during the test, so no container was tested"
BLAMED = f"web gets no answer from {ADDRESS}"


def container_line(healthy, monkeypatch, capsys, *, code, inside=None):
    command = in_process(healthy, monkeypatch, capsys)
    if inside:
        monkeypatch.setattr(netns, "inside", inside)
    (line,) = [
        each for each in json.loads(command("check", "--json", code=code))["links"] if each["name"] == "container"
    ]
    return line["text"]


@pytest.mark.parametrize(
    ("later", "code", "text"),
    [
        ([], 0, ENDED),
        ([WEB | {"State": {"Pid": 0}}], 0, ENDED),
        ([WEB | {"State": {"Pid": PROCESS + 1}}], 0, ENDED),
        ([WEB], 2, BLAMED),
        (None, 2, BLAMED),
    ],
    ids=["removed", "ended", "restarted", "still runs", "Docker does not say"],
)
def test_silence_counts_only_from_a_container_that_still_runs(healthy, monkeypatch, capsys, later, code, text):
    for name, answer in CUT_OFF:
        healthy.set_answer(name, answer)
    answers = iter([[WEB], later])
    monkeypatch.setattr(docker, "inspect", lambda *_, **__: next(answers))
    assert container_line(healthy, monkeypatch, capsys, code=code).startswith(text)


def test_a_process_may_be_gone_before_docker_knows(healthy, monkeypatch, capsys):
    assert container_line(healthy, monkeypatch, capsys, code=0, inside=lambda *_: None) == ENDED


@pytest.mark.parametrize(("process", "cut_off"), [(0, ""), (PROCESS, "web")])
def test_a_container_that_has_ended_is_not_cut_off_from_a_service(monkeypatch, process, cut_off):
    monkeypatch.setattr(container, "is_local", lambda _: True)
    monkeypatch.setattr(netns, "inside", lambda *_: False)
    monkeypatch.setattr("socket.create_connection", lambda *_: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr("host_program.firewall.trace.drops.look_at_service", lambda *_: None)
    monkeypatch.setattr(docker, "inspect", lambda *_, **__: [WEB | {"State": {"Pid": process}}])
    asked = probe.Asked("web", is_answered=True, process=PROCESS)
    found = container.probe_reach(SimpleNamespace(root=""), [asked], [container.Target("shop", "192.0.2.1", 80)])
    assert (found.cut_off if found else "") == cut_off


SITE = "192.0.2.1"


@pytest.fixture
def older(healthy, monkeypatch, capsys):
    """Give what returns the item for an older container behind `web` on one bridge, with this name server."""
    command = in_process(healthy, monkeypatch, capsys)
    healthy.set_answer("ps", "web\tbridge\t\nold\tbridge\t\n")
    resolve = dns_client.resolve

    def line(server, reply, *, code, **changes):
        healthy.host.write("old.conf", f"search example\nnameserver {server}\n")
        old = json.loads(inspected())[0] | {"Name": "/old", "ResolvConfPath": "/old.conf"} | changes
        monkeypatch.setattr(
            docker, "inspect", lambda names, **_: [each for each in (WEB, old) if each["Name"][1:] in names]
        )
        monkeypatch.setattr(dns_client, "resolve", lambda at, *rest: reply if at == server else resolve(at, *rest))
        links = json.loads(command("check", "--json", code=code))["links"]
        return next(each for each in links if each["name"] == "container")

    return line


@pytest.mark.parametrize("reply", [dns_client.Reply(3, 0, b""), None], ids=["denied", "silent"])
def test_a_container_whose_name_server_lacks_consuls_names_is_a_warning(older, reply):
    line = older(SITE, reply, code=1)
    assert (line["state"], line["text"]) == (
        "warn",
        f"cannot resolve Consul's names, because they do not use {ADDRESS}: old",
    )
    assert line["remedy"].startswith("docker restart old; ")


@pytest.mark.parametrize(
    ("server", "reply", "changes"),
    [
        (SITE, dns_client.Reply(0, 1, b""), {}),
        ("127.0.0.11", dns_client.Reply(0, 1, b""), {}),
        (SITE, None, {"HostConfig": {"Dns": [SITE]}}),
        (SITE, None, {"Mounts": [{"Destination": "/etc/resolv.conf"}]}),
    ],
    ids=["the site forwards", "Docker forwards", "its own --dns", "its own file"],
)
def test_a_container_that_resolves_elsewhere_or_has_chosen_its_server_is_no_warning(older, server, reply, changes):
    assert older(server, reply, code=0, **changes)["text"] == "tested from inside: web"


def test_a_container_is_not_blamed_for_a_name_that_the_host_does_not_find_either(healthy, older):
    healthy.set_answer("dns-53-name", UNKNOWN)
    assert older(SITE, None, code=2)["state"] == "ok"
