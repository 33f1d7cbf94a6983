"""A copied disk is told from a host that has changed, and a boot discards the containers of the last one."""

import json
import os
from pathlib import Path

import pytest

from host_program import state
from host_program.consul import advertise, quorum
from host_program.consul.config import effective
from host_program.consul.stored import identity
from host_program.containers.registrar import last_boot
from host_program.settings import load_host
from tests.host.cluster.member_kit import new_host, write

DATA = "/opt/consul"
ORIGINAL = {"machine": "a", "name": "one", "address": "10.0.0.1"}
MACHINE, NAME, ADDRESS = {"machine": "b"}, {"name": "two"}, {"address": "10.0.0.2"}
KEEPS, RENEWS, STAYS_OUT = "keeps its ID", "gets a new ID", "stays out"
KINDS = {"template": ("one",), "client": ("one", "peer"), "server": ("one", "peer"), "only server": ("one",)}


@pytest.fixture
def start(rendered, tmp_path, monkeypatch):
    """Give what starts Consul on a disk of some kind, with what differs from the original."""
    host = new_host(rendered, tmp_path)

    def start(kind, changed, *, is_original_up=False):
        now = ORIGINAL | changed
        if not changed:
            write(host, f"{DATA}/node-id", "1")
            lines = (f"alive: {name} 10.0.0.{number}:8301\n" for number, name in enumerate(KINDS[kind], 1))
            write(host, f"{DATA}/serf/local.snapshot", "".join(lines))
            if "server" in kind:
                write(host, f"{DATA}/raft/raft.db", "")
        write(host, "/etc/machine-id", now["machine"])
        write(host, "/etc/consul.d/name.json", json.dumps({"node_name": now["name"]}))
        write(host, state.CONSUL_ADDRESS, now["address"])
        monkeypatch.setattr(advertise.Network, "has", lambda _, address: address == now["address"])
        monkeypatch.setattr(quorum, "is_listening", lambda place: is_original_up and place == "10.0.0.1:8301")
        refusal = identity.settle(load_host(host.root), effective.read(host))
        return STAYS_OUT if refusal else KEEPS if Path(host.path(f"{DATA}/node-id")).exists() else RENEWS

    return start


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("changed", [MACHINE, NAME, ADDRESS, NAME | ADDRESS], ids=" ".join)
def test_an_ordinary_host_keeps_its_id_also_if_another_member_gets_its_address(start, kind, changed):
    assert start(kind, {}) == KEEPS
    assert start(kind, changed, is_original_up=True) == KEEPS


@pytest.mark.parametrize(
    ("kind", "changed", "if_up", "if_down"),
    [
        ("template", NAME, RENEWS, RENEWS),
        ("template", ADDRESS, RENEWS, RENEWS),
        ("client", NAME | ADDRESS, RENEWS, RENEWS),
        ("client", ADDRESS, STAYS_OUT, KEEPS),
        ("server", NAME | ADDRESS, STAYS_OUT, STAYS_OUT),
        ("server", ADDRESS, STAYS_OUT, KEEPS),
        ("only server", NAME | ADDRESS, STAYS_OUT, KEEPS),
    ],
)
@pytest.mark.parametrize("is_up", [True, False])
def test_a_disk_on_another_machine(start, kind, changed, if_up, if_down, is_up):
    start(kind, {})
    assert start(kind, MACHINE | changed, is_original_up=is_up) == (if_up if is_up else if_down)


def test_a_copy_stays_out_while_the_original_reboots_and_until_it_is_renamed(start):
    start("client", {})
    assert start("client", MACHINE | ADDRESS, is_original_up=True) == STAYS_OUT
    assert start("client", MACHINE | ADDRESS, is_original_up=False) == STAYS_OUT
    assert start("client", MACHINE | ADDRESS | NAME, is_original_up=True) == RENEWS


def stored(host, directory):
    services = {
        "native": {"ID": "own-id", "Meta": {"docker-container": "0a1b"}},
        "image": {"ID": f"{os.uname().nodename}:web:80", "Meta": None},
        "other": {"ID": "database"},
    }
    for name, service in services.items():
        write(host, f"{directory}/{name}", json.dumps({"Token": "", "Service": service}))
    write(host, f"{directory}/damaged", "[")
    last_boot.discard(host, DATA)
    return sorted(each.name for each in Path(host.path(directory)).iterdir())


def test_only_the_services_of_containers_are_discarded(rendered, tmp_path):
    host = new_host(rendered, tmp_path)
    assert stored(host, f"{DATA}/services") == ["damaged", "other"]
    write(host, state.OTHER_REGISTRAR, "registrator")
    assert stored(host, f"{DATA}/services") == ["damaged", "image", "other"]


def test_nothing_is_removed_through_a_link_of_consuls_user(rendered, tmp_path):
    host = write(new_host(rendered, tmp_path), f"{DATA}/node-id", "")
    Path(host.path(f"{DATA}/services")).symlink_to(host.path("/elsewhere"))
    assert stored(host, "/elsewhere") == ["damaged", "image", "native", "other"]
