"""Ports, addresses and names in Traefik's labels that mean something only on the container's own host."""

import pytest

from host_program.consul import api
from host_program.containers.registrar import engine, routes
from host_program.containers.registrar.contract import describe
from host_program.containers.registrar.engine import Event, Listed
from host_program.containers.registrar.main import Registrar
from host_program.settings import load_host
from tests.host.containers.test_labels import OFF, PASSING, PORT, ROUTER, by_name, published
from tests.host.containers.test_registrar import Agent
from tests.install.native import ADDRESS
from tests.install.registrator_kinds import PUBLISHED, TWO, container

HEALTH = "traefik.http.services.a.loadbalancer.healthcheck.port"
AUTH = "traefik.http.middlewares.sso.forwardauth.address"
URL = "traefik.http.services.a.loadbalancer.server.url"
METRICS = {"80/tcp": None, "9100/tcp": [{"HostPort": "40000"}]}
SERVED = {**ROUTER, PORT.format("a"): "80"}
ADMIN = {"traefik.http.routers.admin.rule": "Path(`/admin`)", "traefik.http.routers.admin.middlewares": "gate"}


@pytest.mark.parametrize(
    ("checked", "ports", "tag"),
    [("80", TWO, None), ("443", TWO, "32769"), ("80", {"80/tcp": [{"HostPort": "80"}]}, "80")],
)
def test_the_port_of_a_health_check_is_translated(checked, ports, tag):
    tags, reasons = published({**SERVED, HEALTH: checked}, "SERVICE_80_NAME=web", ports=ports)
    assert (tags["web"].get(HEALTH), reasons) == (tag, ())


@pytest.mark.parametrize(
    ("labels", "settings", "fix"),
    [
        (ROUTER, (), 'port 80, which is not published; add ports: ["80"]'),
        ({"traefik.enable": "true"}, (), 'add ports: ["80"]'),
        ({**ROUTER, "traefik.http.services.a.loadbalancer.sticky": "true"}, (), 'add ports: ["80"]'),
        ({**SERVED, "traefik.http.routers.a.service": "a"}, ("SERVICE_NAME=a",), 'add ports: ["80"]'),
        ({**ROUTER, PORT.format("a"): "9100", HEALTH: "81"}, (), 'add ports: ["81"]'),
        ({**ROUTER, PORT.format("a"): "http"}, (), "write a number"),
    ],
)
def test_no_route_leads_to_another_port_than_that_of_the_docker_provider(labels, settings, fix):
    tags, (reason,) = published(labels, *settings, ports=METRICS)
    assert (list(tags.values()), fix in reason) == ([OFF], True)


def test_an_ignored_port_is_not_said_to_be_unpublished():
    tags, (reason,) = published(SERVED, "SERVICE_80_IGNORE=1", ports=TWO)
    assert (tags, reason.endswith("set SERVICE_80_NAME instead")) == ({"nginx-443": OFF}, True)


def test_a_service_without_a_port_gets_the_lowest_beside_one_that_has_another():
    labels = {"traefik.enable": "true", PORT.format("a"): "443", "traefik.http.services.b.loadbalancer.sticky": "true"}
    assert published(labels, ports=TWO)[0]["nginx-80"] == {
        **labels,
        PORT.format("a"): "32769",
        PORT.format("b"): "32768",
    }


def test_the_default_service_of_the_docker_provider_can_be_named():
    labels = {**ROUTER, "traefik.http.routers.a.service": "web-shop@docker"}
    tags, _ = published({**labels, "com.docker.compose.project": "shop", "com.docker.compose.service": "web"})
    assert tags["nginx"][PORT.format("web-shop")] == "32768"


def test_a_default_rule_with_another_name_is_reported():
    assert "has the name nginx in place of web" in published({"traefik.enable": "true"})[1][0]
    assert published({"traefik.enable": "true"}, "SERVICE_NAME=web")[1] == ()


@pytest.mark.parametrize("label", [AUTH, URL])
def test_the_containers_own_address_becomes_the_published_one(label):
    tags, reasons = published({**ROUTER, label: "http://web/verify?rd=https://a.example"})
    assert (tags["nginx"][label], reasons) == (f"http://{ADDRESS}:32768/verify?rd=https://a.example", ())


@pytest.mark.parametrize("name", ["sso", "127.0.0.1", "[::1]", "172.17.0.1", "host.docker.internal", "sso.bridge"])
def test_a_local_address_turns_a_service_off_and_is_reported_for_a_middleware(name):
    tags, (reason,) = published({**ROUTER, URL: f"http://{name}:9091"})
    assert (tags, f"only this host reaches {name.strip('[]')};" in reason) == ({"nginx": OFF}, True)
    tags, (reason,) = published({**ROUTER, AUTH: f"http://{name}:9091"})
    assert (tags["nginx"][AUTH], "the middleware sso fails unless" in reason) == (f"http://{name}:9091", True)


def test_traefiks_own_labels_are_unchanged_on_a_service_of_their_own():
    labels = {**SERVED, AUTH: "http://sso:9091", "traefik.http.routers.a.service": "api@internal"}
    own = container("SERVICE_IGNORE=1", labels=labels, ports={"8000/tcp": [{"HostPort": "80"}]})
    own["Config"]["Image"] = "traefik:v3.7"
    found = describe(own, PASSING)
    assert (by_name(found), found.reasons) == ({"traefik-labels": labels}, ())
    assert [(each.address, each.tcp_port, each.is_carrier) for each in found.services] == [("127.0.0.1", 0, True)]


def test_any_port_is_reached_in_the_hosts_network():
    found = describe(container(labels=SERVED, ports={}, network="host"), PASSING)
    assert (by_name(found), found.reasons) == ({"nginx-labels": SERVED}, ())


def test_a_container_in_anothers_network_follows_the_port_that_the_other_publishes(host, monkeypatch):
    agent = Agent(monkeypatch)
    owner = {**container("SERVICE_IGNORE=1"), "Id": "vpn", "Name": "/vpn"}
    described = {"vpn": owner, "web": container(labels=SERVED, ports={}, network="container:vpn")}
    monkeypatch.setattr(engine, "running", lambda _: {name: Listed(name, "line") for name in described})
    monkeypatch.setattr(engine, "inspect", lambda _, names: {name: described[name] for name in names})
    host.configure("HOST_IP=10.0.0.1\nTAG_LABELS=traefik.\n")
    registrar = Registrar(load_host(str(host.root)))

    def ports_after(hints):
        registrar.look(hints, is_everything=not hints)
        registrar.correct()
        return [(each["Name"], each["Port"]) for each in agent.services.values()]

    assert ports_after({}) == [("nginx-labels", 32768)]
    owner["NetworkSettings"]["Ports"] = {}
    assert ports_after({"vpn": Event("vpn", "start")}) == []
    assert 'add ports: ["80"] to the Compose service of vpn' in registrar.seen["web"].published.reasons[0]


@pytest.mark.parametrize(
    ("labels", "priority"),
    [
        ({}, "13"),
        ({"traefik.http.routers.admin.priority": "1"}, "-1"),
        ({"traefik.http.middlewares.gate.basicauth.users": "a:b"}, "13"),
        ({"traefik.http.middlewares.gate.chain.middlewares": "gate,other@docker"}, "13"),
        ({"traefik.http.middlewares.gate.compress": "true"}, None),
        ({"traefik.http.routers.admin.middlewares": "gate@file"}, None),
    ],
)
def test_a_router_whose_middleware_may_be_missing_has_a_guard_below_it(labels, priority):
    tags, _ = published({**SERVED, **ADMIN, **labels})
    assert tags["nginx"].get("traefik.http.routers.admin-middleware-missing.priority") == priority


def test_priorities_that_leave_no_room_for_the_guard_are_reported():
    ranks = {"traefik.http.routers.admin.priority": "2", "traefik.http.routers.a.priority": "1"}
    assert published({**SERVED, **ADMIN, **ranks})[1][0].endswith("set traefik.http.routers.admin.priority=3")


@pytest.mark.parametrize(
    ("theirs", "status", "fault"),
    [
        ({"traefik.http.middlewares.gate.compress": "true"}, "passing", ""),
        ({"traefik.http.middlewares.gate.compress": "true"}, "critical", "no healthy container passes the middleware"),
        ({"traefik.tcp.middlewares.gate.inflightconn.amount": "1"}, "passing", "no healthy container passes the"),
        (
            {**ADMIN, PORT.format("b"): "80", "traefik.http.middlewares.gate.compress": "true"},
            "passing",
            "another service",
        ),
    ],
)
def test_services_reports_a_router_that_another_host_turns_off(host, monkeypatch, theirs, status, fault):
    tags = [f"{name}={value}" for name, value in theirs.items()]
    other = {"Service": "other", "ID": "other:1", "Port": 1, "Meta": None, "Tags": tags}
    entry = {"Node": {"Node": "b", "Address": "10.0.0.2"}, "Service": other, "Checks": [{"Status": status}]}
    answers = {"catalog/services?stale": {"other": tags, "consul": None}, "health/service/other?stale": [entry]}
    monkeypatch.setattr(api, "ask", lambda _, path, **__: api.Answer(200, answers[path]))
    (service,) = describe(container(labels={**ADMIN, PORT.format("a"): "80"}, ports=PUBLISHED), PASSING).services
    found = [reason for _, reason in routes.faults(load_host(str(host.root)), [("web", service)])]
    assert [each.startswith("the router admin is off") and fault in each for each in found] == [True] * bool(fault)


def test_a_service_that_consul_does_not_list_is_named(host, monkeypatch):
    listed = {"catalog/services?stale": api.Answer(200, {"other": ["traefik.http.middlewares.gate.compress=true"]})}
    monkeypatch.setattr(api, "ask", lambda _, path, **__: listed.get(path, api.Answer(500, None)))
    (service,) = describe(container(labels={**ADMIN, PORT.format("a"): "80"}, ports=PUBLISHED), PASSING).services
    with pytest.raises(routes.IncompleteError, match="Consul did not list other"):
        routes.faults(load_host(str(host.root)), [("web", service)])
