"""An application's ports are closed before its containers start, and an upgrade closes them without its unit."""

import json
import os

import pytest

from host_program.applications import closing, unit
from host_program.applications.compose import StartError
from host_program.firewall import monitor, port_facts
from host_program.firewall.private_ports import Port
from host_program.system import changes
from tests.host.applications.kit import COPY, remove, ship

RECORD = "var/lib/consul-docker-host/shop.ports"
DB, CACHE = ({"target": 80, "published": port, "protocol": "tcp"} for port in ("5432", "6379"))


@pytest.fixture(autouse=True)
def guard(host, docker, monkeypatch):
    """Put the ports with which the guard is loaded among Docker's events."""

    def load(loaded):
        ports = [port.published for each in port_facts.recorded(loaded).values() for port in each]
        docker.events.append(" ".join(("guard", *ports)))
        return None, "guard" not in docker.failing

    host.write("var/lib/consul-docker-host/guard.nft", "")
    monkeypatch.setattr(monitor, "reconcile", load)


def planned(number):
    return f"shop: close {Port('web', 'tcp', str(number), '80').describe()}"


def steps(docker):
    return [each for each in docker.events if each.startswith(("guard", "create", "down"))]


def texts(application, *, is_dry):
    return [each.text for each in closing.changes(application.host, is_dry=is_dry)]


def test_a_port_is_closed_from_before_its_container_starts_until_that_is_gone(host, docker, release):
    release(ports=[DB])
    assert steps(docker) == ["guard 5432", "create web", "guard 5432"]
    application = release(ports=[CACHE])
    assert steps(docker) == ["guard 5432 6379", "create web", "guard 6379"]
    remove(host, docker, application)
    assert steps(docker) == ["down", "guard"]
    assert not (host.root / RECORD).exists()


def test_only_a_port_that_the_last_release_has_recorded_stays_open_to_public_addresses(host, docker, release):
    def former(*ports):
        return [each.published for each in port_facts.former_ports(release(ports=list(ports)).host, "shop")]

    assert former(DB) == []
    # As release 0.9.0 leaves it.
    (host.root / RECORD).with_suffix(".restricted").unlink()
    assert former(DB, CACHE) == ["5432"]
    assert former(DB | {"target": 81}, DB | {"published": "5433", "target": 82}) == ["5432"]
    assert former(DB | {"host_ip": "0.0.0.0"}, CACHE) == []  # noqa: S104
    assert former(DB, CACHE) == []
    remove(host, docker, release(ports=[DB]))
    assert not (host.root / RECORD).with_suffix(".restricted").exists()


def test_no_container_starts_if_the_guard_refuses_its_rules(docker, release):
    docker.failing["guard"] = "refused"
    with pytest.raises(StartError, match="the guard cannot close its ports"):
        release(ports=[DB])
    assert steps(docker) == ["guard 5432"]


def test_an_application_without_ports_leaves_the_guard_alone(docker, release):
    assert texts(release(), is_dry=True) == []
    assert steps(docker) == ["create web"]


@pytest.mark.parametrize("was_rolled_back", [False, True])
def test_an_upgrade_names_and_closes_the_ports_of_running_containers(host, docker, release, was_rolled_back):
    application = release(ports=[DB, CACHE])
    (host.root / RECORD).unlink()
    if was_rolled_back:
        host.write(RECORD, '[["web", "tcp", "9000", "80"]]')
        os.utime(host.root / RECORD, (1, 1))
    docker.events.clear()
    assert texts(application, is_dry=True) == [planned(5432), planned(6379)]
    assert docker.events == []

    assert changes.execute(closing.changes(application.host, is_dry=False))
    assert docker.events == ["guard 5432 6379"]
    assert texts(application, is_dry=True) == []


def test_an_upgrade_never_closes_a_port_that_its_release_keeps_open(host, docker, release):
    release(ports=[DB, CACHE])
    (host.root / RECORD).unlink()
    web = {"image": "web:1", "ports": [DB | {"host_ip": "0.0.0.0"}, CACHE]}  # noqa: S104
    application = ship(host, {"compose.yaml": json.dumps({"services": {"web": web}})})
    before = sorted((host.root / COPY).rglob("*"))
    assert texts(application, is_dry=True) == [planned(6379)]
    assert sorted((host.root / COPY).rglob("*")) == before
    assert texts(application, is_dry=False) == []

    docker.events.clear()
    unit.start(application)
    assert steps(docker) == ["guard 6379", "create web", "guard 6379"]
