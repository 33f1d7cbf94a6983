"""`check` and `services` report a name in DNS at which nothing listens."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from host_program.health.checks import services
from host_program.health.examination import examine
from host_program.health.probes.applications import Seen
from host_program.settings import load_host
from host_program.system.systemd import Unit
from tests.host.containers.test_readiness import World
from tests.host.healthy import in_process

OWN = "172.17.0.2"


@pytest.fixture
def command(healthy, monkeypatch, capsys):
    return in_process(healthy, monkeypatch, capsys)


@pytest.fixture
def world(healthy, monkeypatch, command):
    return World(healthy.host, monkeypatch)


def facts_after(world, places, *, age=9999, settings="", **labels):
    """Let a container be published while it listens, and then listen at these places."""
    world.start(**labels)
    world.container["State"]["StartedAt"] = (datetime.now(UTC) - timedelta(seconds=age)).isoformat()
    world.listen((OWN, 80))
    world.registrar(settings)
    world.listen(*places)
    return examine(load_host(str(world.host.root)))[0]


@pytest.mark.parametrize("labels", [{}, {"SERVICE_CHECK_TTL": "1h"}])
@pytest.mark.parametrize(
    ("place", "reason"),
    [
        ((OWN, 8080), "does not listen at its published port 80, but at 8080"),
        (("127.0.0.1", 80), "listens at port 80 only on its loopback address 127.0.0.1, not on 0.0.0.0"),
    ],
)
def test_a_dead_name_is_a_warning_with_the_reason_of_services(world, command, place, reason, labels):
    (line,) = services.check(facts_after(world, [place], **labels))
    assert (line.state, line.text) == ("warn", f"web is in DNS, but the container web {reason}")
    assert "SERVICE_80_IGNORE=1" in line.remedy
    assert f"web: web is published, but the container {reason}" in json.loads(command("services", "--json"))["notes"]


@pytest.mark.parametrize(
    ("places", "options"),
    [
        ([(OWN, 80)], {}),
        ([], {"age": 60}),
        ([], {"SERVICE_80_IGNORE": "1"}),
        ([], {"settings": "REGISTRATOR_OPTIONS=-wait-for-port=false"}),
    ],
    ids=["it listens", "it starts", "the remedy", "the host's option"],
)
def test_a_container_that_serves_starts_or_is_exempt_is_no_warning(world, places, options):
    assert list(services.check(facts_after(world, places, **options))) == []


def test_a_name_that_a_check_keeps_out_of_dns_is_not_dead(world):
    world.checks = {"maintenance": {"ServiceID": "", "Status": "critical"}}
    assert list(services.check(facts_after(world, []))) == []


def test_a_dead_name_of_an_application_is_left_to_its_own_item(world):
    facts = facts_after(world, [], **{"com.docker.compose.project": "shop"})
    assert len(list(services.check(facts))) == 1
    assert list(services.check(facts._replace(applications=(Seen("shop", Unit("shop")),)))) == []
