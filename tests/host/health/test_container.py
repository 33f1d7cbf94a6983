"""The item "container" does not blame the network for a container that ends while it is tested."""

import json
from types import SimpleNamespace

import pytest

from host_program.health.probes import docker as probe
from host_program.health.probes import reach
from host_program.system import docker, netns
from tests.host.faults_docker import CUT_OFF
from tests.host.healthy import ADDRESS, PROCESS, in_process, inspected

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
    monkeypatch.setattr(reach, "is_local", lambda _: True)
    monkeypatch.setattr(netns, "inside", lambda *_: False)
    monkeypatch.setattr("socket.create_connection", lambda *_: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr("host_program.firewall.trace.drops.look_at_service", lambda *_: None)
    monkeypatch.setattr(docker, "inspect", lambda *_, **__: [WEB | {"State": {"Pid": process}}])
    asked = probe.Asked("web", is_answered=True, is_led=True, process=PROCESS)
    found = reach.look(SimpleNamespace(root=""), [asked], [reach.Target("shop", "192.0.2.1", 80)])
    assert (found.cut_off if found else "") == cut_off
