"""What the package's own program makes of a container; the kinds that Registrator knows are in tests/install."""

import json
import os
import time
from types import SimpleNamespace
from typing import Any
from urllib.parse import unquote

import pytest

from host_program.consul import account, api, discovery
from host_program.consul.api import Answer
from host_program.containers.registrar import UnansweredError, catalogue, engine, forget, main, metrics, signals
from host_program.containers.registrar.contract import Publisher, describe, split_tags
from host_program.containers.registrar.engine import Event, Listed, is_stop
from host_program.containers.registrar.main import Hints, Registrar, left_out
from host_program.containers.registrar.options import parse_options, read_options
from host_program.settings import load_host
from tests.host.conftest import FakeHost

WEB = {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "7080"}, {"HostIp": "::", "HostPort": "7081"}]}  # noqa: S104


def container(*, ports: dict[str, Any] | None = None, image: str = "nginx", **labels: str) -> dict[str, Any]:
    return {
        "Id": "0123456789abcdef",
        "Name": "/web",
        "State": {"Running": True},
        "Config": {"Image": image, "Labels": labels},
        "NetworkSettings": {"Ports": WEB if ports is None else ports},
    }


@pytest.mark.parametrize(
    ("line", "options"),
    [
        ("-cleanup -resync 30 -retry-attempts -1", {"cleanup": "", "resync": "30", "retry-attempts": "-1"}),
        ("-tags a,b --tags=c -internal=false", {"tags": "c", "internal": "false"}),
        ("", {}),
    ],
)
def test_options_are_read_as_go_reads_them(line: str, options: dict[str, str]) -> None:
    assert parse_options(line.split()) == options


@pytest.mark.parametrize(("address", "port"), [("10.0.0.1", 7080), ("2001:db8::1", 7081)])
def test_a_port_is_published_in_the_family_of_the_hosts_address(address: str, port: int) -> None:
    (service,) = describe(container(SERVICE_CHECK_TCP="1"), Publisher("host", address)).services
    assert (service.address, service.port) == (address, port)
    assert service.checks[0]["TCP"] == (f"[{address}]:{port}" if ":" in address else f"{address}:{port}")


@pytest.mark.parametrize("own", ["10.0.0.1", "0.0.0.0"])  # noqa: S104 - nothing is bound
@pytest.mark.parametrize("step", [1, -1])
def test_of_two_bindings_the_one_at_the_clusters_address_is_published(own, step):
    bindings = [{"HostIp": "192.0.2.9", "HostPort": "8001"}, {"HostIp": own, "HostPort": "8002"}][::step]
    (service,) = describe(container(ports={"80/tcp": bindings}), Publisher("host", "10.0.0.1")).services
    assert (service.address, service.port) == ("10.0.0.1", 8002)


@pytest.mark.parametrize("may_redirect", [False, True])
def test_a_check_follows_redirects_only_where_a_container_may_register_any_check(may_redirect: bool) -> None:
    publisher = Publisher("host", "10.0.0.1", may_redirect=may_redirect)
    (service,) = describe(container(SERVICE_CHECK_HTTP="/"), publisher).services
    assert service.checks[0].get("DisableRedirects", False) is not may_redirect


def test_a_container_may_name_its_address_in_a_label() -> None:
    (service,) = describe(container(site="192.0.2.5/24"), Publisher("host", "10.0.0.1", address_label="site")).services
    assert service.address == "192.0.2.5"


@pytest.mark.parametrize(
    ("image", "name"),
    [
        ("registry:5000/team/app:1@sha256:00", "app"),
        ("sha256:0123456789ab", "web"),
        ("0123456789ab", "web"),
        ("alpine", "alpine"),
    ],
)
def test_a_service_has_a_name_that_people_know(image: str, name: str) -> None:
    (service,) = describe(container(image=image), Publisher("host", "10.0.0.1")).services
    assert service.name == name


@pytest.mark.parametrize(
    ("labels", "reason"),
    [
        ({"SERVICE_NAME": "Consul"}, "consul is the service of Consul's own servers; set another SERVICE_NAME"),
        ({"SERVICE_ID": "consul"}, "consul is the service of Consul's own servers; set another SERVICE_ID"),
        ({"SERVICE_ID": "host:other:80"}, "SERVICE_ID must not begin with this host's name"),
        ({"SERVICE_ID": "Host:other:80"}, "SERVICE_ID must not begin with this host's name"),
        ({"SERVICE_ID": ".."}, "SERVICE_ID must not be .."),
        ({"SERVICE_NAME": "n" * 256}, "SERVICE_NAME is longer than 255 characters"),
        ({"SERVICE_NAME": "a\x1bb"}, "SERVICE_NAME contains a character that cannot be printed"),
        ({"SERVICE_TAGS": "t," * 100_000}, "port 80 and those after it are not published"),
        ({f"SERVICE_{key}": "x" for key in range(1001)}, "is not published: more than 1000 variables and labels"),
    ],
)
def test_a_container_does_not_get_a_service_at_the_expense_of_others(labels: dict[str, str], reason: str) -> None:
    published = describe(container(ports=None, **labels), Publisher("host", "10.0.0.1"))
    assert published.services == ()
    assert reason in published.reasons[0]


def test_a_port_may_have_several_names() -> None:
    (first, api, _) = describe(container(SERVICE_ALSO="api,nginx,old\\,er"), Publisher("host", "10.0.0.1")).services
    assert (first.name, first.ident) == ("nginx", "host:web:80")
    assert (api.name, api.ident, api.port) == ("api", "host:web:80:name:api", first.port)
    assert api.meta == first.meta
    assert "also" not in api.meta
    two = {**WEB, "443/tcp": WEB["80/tcp"]}
    services = describe(
        container(ports=two, SERVICE_ALSO="api", SERVICE_443_ALSO="tls"), Publisher("host", "::1")
    ).services
    assert [service.name for service in services] == ["nginx-80", "api-80", "nginx-443", "tls"]
    published = describe(container(SERVICE_ALSO="consul"), Publisher("host", "10.0.0.1"))
    assert len(published.services) == 1
    assert "SERVICE_ALSO" in published.reasons[0]


@pytest.mark.parametrize(
    ("options", "health"),
    [("", "warning"), ("-starting critical", "critical"), ("-starting soon", "warning"), ("-healthcheck=false", "")],
)
def test_a_host_decides_what_a_healthcheck_means(host: FakeHost, options: str, health: str) -> None:
    host.configure(f"HOST_IP=10.0.0.1\nREGISTRATOR_OPTIONS='{options}'\n")
    one = container()
    one["State"]["Health"] = {"Status": "starting"}
    (service,) = describe(one, read_options(load_host(str(host.root)))).services
    assert service.health == health


def test_a_container_may_name_its_own_id() -> None:
    assert describe(container(SERVICE_ID="host:web:80"), Publisher("host", "10.0.0.1")).services


def test_a_container_gives_few_reasons() -> None:
    labels = {f"SERVICE_{number}.X": "x" for number in range(900)}
    reasons = describe(container(ports=None, **labels), Publisher("host", "10.0.0.1")).reasons
    assert (len(reasons), reasons[-1]) == (6, "and 895 more reasons")


def test_a_list_is_read_in_whatever_parts_it_arrives() -> None:
    value = [{"Id": str(number), "Labels": {"é": '},{"]'}} for number in range(50)]
    text = json.dumps(value, ensure_ascii=False).encode()
    for size in (1, 7, 1000, len(text)):
        assert list(engine.read_list(text[at : at + size] for at in range(0, len(text), size))) == value
    assert list(engine.read_list([b"[]\n"])) == []


@pytest.mark.parametrize("text", [b"", b"[", b'[{"a": 1}', b'[{"a": 1},', b"null"])
def test_a_list_that_ends_early_is_no_shorter_list(text: bytes) -> None:
    """The services of the containers that are missing would be removed."""
    with pytest.raises(ValueError, match="is incomplete"):
        list(engine.read_list([text]))


@pytest.mark.parametrize("position", [0, 1, 2])
@pytest.mark.parametrize("size", [1, 50, 900])
def test_an_endless_container_hides_no_other(monkeypatch: pytest.MonkeyPatch, position: int, size: int) -> None:
    """The author of its image chooses the labels, which the engine lists as well."""
    monkeypatch.setattr(engine, "ANSWER_LIMIT", 1000)
    listed = [{"Id": "a", "Labels": {}}, {"Id": "b", "Labels": {}}]
    wanted = list(listed)
    listed.insert(position, {"Id": "evil", "Labels": {"x": '\\}]},{"Id":"c"}]' * 200}})
    text = json.dumps(listed, separators=(",", ":")).encode() + b"\n"
    assert list(engine.read_list(text[at : at + size] for at in range(0, len(text), size))) == wanted
    text = text[:-2]
    with pytest.raises(ValueError, match="is incomplete"):
        list(engine.read_list(text[at : at + size] for at in range(0, len(text), size)))


@pytest.mark.parametrize(("text", "tags"), [("a,b", ["a", "b"]), (r"a\,b,,c", ["a,b", "c"]), ("", []), ("x\x1b", [])])
def test_tags_are_split_at_commas(text: str, tags: list[str]) -> None:
    assert split_tags(text) == tags


@pytest.mark.parametrize(
    ("wanted", "is_published"),
    [
        ("", True),
        ("tier", True),
        ("tier=front", True),
        ("tier=front,site", True),
        ("tier=back", False),
        ("tier=front,other", False),
    ],
)
def test_a_host_may_publish_only_containers_with_a_label(wanted: str, *, is_published: bool) -> None:
    publisher = Publisher("host", "10.0.0.1", labels=tuple(filter(None, wanted.split(","))))
    assert bool(describe(container(tier="front", site=""), publisher).services) is is_published


def test_a_service_names_the_project_that_its_container_belongs_to() -> None:
    one = container()
    one["Config"]["Labels"] = {"com.docker.compose.project": "shop", "com.docker.compose.service": "web"}
    (service,) = describe(one, Publisher("host", "10.0.0.1")).services
    assert service.meta == {"docker-project": "shop", "docker-service": "web", "docker-container": "0123456789ab"}


def test_a_container_of_nomad_is_left_to_nomad() -> None:
    """Nomad registers what a job asks for, with its checks: ours would be a second service for the same port."""
    one = container()
    one["Config"]["Labels"] = {"com.hashicorp.nomad.alloc_id": "5d1b8b9c", "SERVICE_NAME": "web"}
    assert describe(one, Publisher("host", "10.0.0.1")) == ((), ())


def test_five_hundred_ports_are_five_hundred_services() -> None:
    ports = {f"{port}/tcp": [{"HostIp": "", "HostPort": str(port)}] for port in range(1000, 1500)}
    services = describe(container(ports=ports), Publisher("host", "10.0.0.1")).services
    assert len({service.ident for service in services}) == 500
    assert services[7].name == "nginx-1007"


@pytest.mark.parametrize("port", ["8000-8010/tcp", "/tcp", "99999/tcp", "0/tcp", "80/sctp"])
def test_an_odd_port_is_left_out_alone(port: str) -> None:
    ports = {port: [{"HostIp": "", "HostPort": "1"}], **WEB}
    (service,), (reason,) = describe(container(ports=ports), Publisher("host", "10.0.0.1"))
    assert service.port == 7080
    assert reason.startswith(f"port {port} is not published")


def test_a_signal_is_kept_until_its_container_is_inspected() -> None:
    hints, kill = Hints(), Event("a", "kill", "15", 7)
    for event in (Event("a", "pause"), kill, Event("a", "die"), Event("b", "start")):
        hints.add(event)
    assert hints.take(0) == (True, {"a": kill, "b": Event("b", "start")})


@pytest.mark.parametrize(
    ("signal", "stop", "is_one"),
    [
        ("15", "", True),
        ("SIGTERM", "15", True),
        ("37", "SIGRTMIN+3", True),
        ("9", "", True),
        ("1", "", False),
        ("what", "ever", False),
        ("1", "SIGRTMIN+²", False),
    ],
)
def test_a_stop_is_known_by_the_containers_own_signal(signal: str, stop: str, *, is_one: bool) -> None:
    assert is_stop({"Config": {"StopSignal": stop}}, Event("a", "kill", signal)) is is_one


@pytest.mark.parametrize(
    ("started", "is_one"),
    [
        ("1970-01-01T00:00:05Z", True),
        ("1970-01-01T00:00:05.000000007Z", True),
        ("1970-01-01T00:00:05.000000008Z", False),
        ("1970-01-01T01:00:05.1+01:00", False),
        ("", True),
    ],
)
def test_a_container_that_has_started_again_is_not_stopping(started: str, *, is_one: bool) -> None:
    """Its description comes later than the event."""
    assert is_stop({"State": {"StartedAt": started}}, Event("a", "kill", "15", 5 * 10**9 + 7)) is is_one


class Engine:
    """What the engine lists and describes; a name in ``hanging`` is described by nobody."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, *names: str) -> None:
        self.names, self.hanging, self.asked = list(names), set[str](), set[str]()
        monkeypatch.setattr(engine, "running", lambda _: {name: Listed(name, "line") for name in self.names})
        monkeypatch.setattr(engine, "inspect", self.inspect)

    def inspect(self, _: object, names: set[str]) -> dict[str, dict[str, Any]]:
        """Describe containers."""
        self.asked = set(names)
        return {name: container() | {"Id": name, "Name": f"/{name}"} for name in names if name not in self.hanging}


class Agent:
    """An agent of Consul: its services, and the requests that change them."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.services: dict[str, dict[str, Any]] = {}
        self.checks: dict[str, dict[str, Any]] = {}
        self.removed: list[str] = []
        monkeypatch.setattr(catalogue, "ask", self.ask)
        monkeypatch.setattr(catalogue, "fetch", self.fetch)

    def ask(self, _: object, path: str, **__: object) -> Answer:
        """Answer a question."""
        return Answer(200, self.services if path == "agent/services" else self.checks)

    def fetch(self, _: object, path: str, *, content: bytes, **__: object) -> tuple[int, bytes]:
        """Register or remove a service."""
        if content:
            entry = json.loads(content)
            self.services[entry["ID"]] = entry | {"Service": entry["Name"]}
        else:
            self.removed.append(unquote(path.rpartition("/")[2]))
            self.services.pop(self.removed[-1], None)
        return 200, b""


@pytest.fixture
def agent(monkeypatch: pytest.MonkeyPatch) -> Agent:
    return Agent(monkeypatch)


def look(host: FakeHost) -> Registrar:
    """Let a program that has just started look once."""
    host.configure("HOST_IP=10.0.0.1\n")
    registrar = Registrar(load_host(str(host.root)))
    registrar.look({}, is_everything=True)
    registrar.correct()
    return registrar


@pytest.fixture
def searches(monkeypatch):
    """Give the list of the searches for the agent's address and users, and the list of the requests that it gets."""
    searched, sent = [], []
    monkeypatch.setattr(discovery, "usual", lambda _: searched.append("address") or ("127.0.0.1", 8500))
    monkeypatch.setattr(account, "trusted", lambda _: searched.append("users") or frozenset({0}))
    monkeypatch.setattr(api, "exchange", lambda _, request, *__, **___: sent.append(request) or (200, b""))
    return searched, sent


def test_a_burst_searches_once_for_the_agent_and_its_users(host, monkeypatch, searches):
    Engine(monkeypatch, *(f"web-{number}" for number in range(50)))
    monkeypatch.setattr(catalogue, "ask", lambda *_, **__: Answer(200, {}))
    monkeypatch.setattr(catalogue, "read_token", lambda *_: "token")
    look(host)
    searched, sent = searches
    assert (searched, len(sent)) == (["address", "users"], 50)


@pytest.mark.parametrize(("started", "is_everything", "early"), [(200, False, 40), (200, True, 0), (20, False, 0)])
def test_the_first_containers_of_a_burst_are_registered_while_the_others_are_described(
    host, agent, monkeypatch, started, is_everything, early
):
    world = Engine(monkeypatch, "old")
    registrar = look(host)
    crowd = [f"web-{number}" for number in range(started)]
    world.names += crowd
    registrar.look({name: Event(name) for name in crowd}, is_everything=is_everything, meanwhile=registrar.correct)
    assert (len(agent.services), registrar.has_missed) == (1 + early, False)
    registrar.correct()
    assert (len(agent.services), agent.removed) == (1 + started, [])


def test_a_container_that_is_replaced_during_a_burst_stays_in_dns(host, agent, monkeypatch):
    world = Engine(monkeypatch, "former")
    describe_all = world.inspect
    renamed = {"Name": "/web"}

    def inspect(host, names):
        return {
            name: each | (renamed if name in {"former", "next"} else {})
            for name, each in describe_all(host, names).items()
        }

    monkeypatch.setattr(engine, "inspect", inspect)
    registrar = look(host)
    world.names = [*(f"other-{number}" for number in range(200)), "next"]
    registrar.look({name: Event(name) for name in world.names}, is_everything=False, meanwhile=registrar.correct)
    registrar.correct()
    assert (len(agent.services), agent.removed) == (201, [])


def test_a_container_that_is_not_described_keeps_its_services_during_a_burst(host, agent, monkeypatch):
    world = Engine(monkeypatch, "web", "hangs")
    look(host)
    world.hanging.add("hangs")
    registrar = look(host)
    crowd = [f"web-{number}" for number in range(200)]
    world.names += crowd
    registrar.look({name: Event(name) for name in crowd}, is_everything=False, meanwhile=registrar.correct)
    registrar.correct()
    assert (len(agent.services), agent.removed) == (202, [])


def test_a_withdrawal_searches_once_for_the_agents_users(host, searches):
    forget.deregister(load_host(str(host.root)), ["a", "b", "c"], "token", ("127.0.0.1", 8500))
    searched, sent = searches
    assert (searched, len(sent)) == (["users"], 3)


def test_a_container_that_is_not_described_keeps_its_services(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = Engine(monkeypatch, "web", "hangs")
    look(host)
    assert len(agent.services) == 2
    world.hanging.add("hangs")
    look(host)
    assert agent.removed == []
    world.names.remove("hangs")
    look(host)
    assert [name.split(":")[1] for name in agent.removed] == ["hangs"]


def test_an_event_of_a_container_that_is_not_described_is_not_forgotten(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = Engine(monkeypatch, "web", "hangs")
    registrar = look(host)
    assert not registrar.has_missed
    world.hanging.add("hangs")
    registrar.look({name: Event(name) for name in ("web", "hangs")}, is_everything=False)
    assert registrar.has_missed
    assert len(agent.services) == 2


def test_a_paused_container_is_left_out_although_it_is_not_described(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = Engine(monkeypatch, "web", "hangs")
    registrar = look(host)
    world.hanging.add("hangs")
    monkeypatch.setattr(
        engine, "running", lambda _: {name: Listed(name, "", is_paused=name == "hangs") for name in world.names}
    )
    registrar.look({}, is_everything=True)
    registrar.correct()
    assert [name.split(":")[1] for name in agent.services] == ["web"]
    assert "hangs" not in world.asked


def test_a_pause_is_believed_before_the_engine_lists_it(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """All others would wait for a description that never comes."""
    world = Engine(monkeypatch, "web", "hangs")
    registrar = look(host)
    registrar.look({"hangs": Event("hangs", "pause")}, is_everything=False)
    registrar.correct()
    assert [name.split(":")[1] for name in agent.services] == ["web"]
    assert "hangs" not in world.asked
    registrar.look({"hangs": Event("hangs", "unpause")}, is_everything=False)
    registrar.correct()
    assert len(agent.services) == 2


def test_a_container_that_starts_does_not_wait_for_a_crowd_that_has_ended(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    crowd = [f"web-{number}" for number in range(100)]
    world = Engine(monkeypatch, *crowd)
    registrar = look(host)
    world.names = ["new"]
    registrar.look({name: Event(name) for name in [*crowd, "new"]}, is_everything=False)
    registrar.correct()
    assert world.asked == {"new"}
    assert [name.split(":")[1] for name in agent.services] == ["new"]


def test_a_difference_that_no_event_announced_is_counted(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    Engine(monkeypatch, "web", "other")
    registrar = look(host)
    agent.services.popitem()
    registrar.look({}, is_everything=True)
    registrar.correct(is_announced=False)
    counts = registrar.count()
    assert (counts.containers, counts.services, counts.refused) == (2, 2, 0)
    assert (counts.corrected, counts.missed) == (3, 1)
    (host.root / "run/consul-docker-host").mkdir(parents=True, exist_ok=True)
    metrics.write(registrar.host, counts)
    text = metrics.read(registrar.host)
    assert "\n# TYPE consul_docker_host_registrar_missed_total counter\n" in text
    assert "\nconsul_docker_host_registrar_missed_total 1\n" in text


def test_a_container_that_takes_minutes_to_stop_stays_out(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The time of "docker stop -t" is not known, and the registrar may be restarted meanwhile."""
    Engine(monkeypatch, "web")
    (host.root / "run/consul-docker-host").mkdir(parents=True, exist_ok=True)
    registrar = look(host)
    registrar.look({"web": Event("web", "kill", "15")}, is_everything=False)
    registrar.correct()
    clock = time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: clock() + 300)
    assert left_out(look(host).seen) == [("web", "was asked to stop; if it is to go on, restart it")]
    assert agent.services == {}
    monkeypatch.setattr(time, "monotonic", lambda: clock() + signals.STOP_SECONDS)
    look(host)
    assert len(agent.services) == 1


def test_the_next_sync_follows_a_new_name_and_address_of_the_host(host, agent, monkeypatch):
    Engine(monkeypatch, "web")
    registrar = Registrar(load_host(str(host.root)))
    for name, address in (("before", "192.0.2.1"), ("after", "192.0.2.2")):
        monkeypatch.setattr(os, "uname", lambda name=name: SimpleNamespace(nodename=name))
        monkeypatch.setattr(registrar.catalogue, "address", lambda address=address: address)
        registrar.look({}, is_everything=True)
        registrar.correct()
        assert {ident: each["Address"] for ident, each in agent.services.items()} == {f"{name}:web:80": address}


def test_a_kill_while_consul_is_silent_does_not_keep_the_registrar_from_syncing(host, agent, monkeypatch):
    docker = Engine(monkeypatch, "web")
    registrar, hints = look(host), {"web": Event("web", "kill", "9", 2**62)}
    docker.names = []
    for fetch in (lambda *_, **__: (0, b""), agent.fetch):
        monkeypatch.setattr(catalogue, "fetch", fetch)
        registrar.withdraw_killed(hints)
    registrar.look(hints, is_everything=True)
    registrar.correct()
    assert agent.services == {}


def test_a_killed_container_leaves_before_the_engine_describes_it(host, agent, monkeypatch):
    docker = Engine(monkeypatch, "web")
    registrar = look(host)
    docker.asked = set()
    registrar.withdraw_killed({"web": Event("web", "kill", "1", 2**62)})
    assert len(agent.services) == 1
    registrar.withdraw_killed({"web": Event("web", "kill", "9", 2**62)})
    assert (agent.services, docker.asked) == ({}, set())


@pytest.mark.parametrize(("later", "looked_at"), [((), []), (("die",), ["web"]), (("die", "start"), ["web"])])
def test_no_other_kill_waits_for_the_description_of_a_killed_container(host, agent, monkeypatch, later, looked_at):
    Engine(monkeypatch, "web")
    registrar, hints = look(host), Hints()
    for event in (Event("web", "kill", "9", 2**62), *(Event("web", action) for action in later)):
        hints.add(event)
    assert list(registrar.withdraw_killed(hints.take(0)[1])) == looked_at
    registrar.look({}, is_everything=True)
    registrar.correct()
    assert agent.services == {}


def test_a_service_that_consul_has_removed_for_its_failures_comes_back_as_critical(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    Engine(monkeypatch, "web")
    one = container(SERVICE_CHECK_TTL="20s", SERVICE_CHECK_INITIAL_STATUS="passing", SERVICE_ID="web")
    monkeypatch.setattr(engine, "inspect", lambda *_: {"web": one})
    registrar = look(host)
    for last, again in (("critical", "critical"), ("passing", "passing")):
        agent.checks["service:web"] = {"Status": last, "ServiceID": "web"}
        registrar.look({}, is_everything=True)
        agent.services.clear()
        agent.checks.clear()
        registrar.look({}, is_everything=True)
        registrar.correct(is_announced=False)
        assert agent.services["web"]["Checks"][0]["Status"] == again
    assert registrar.count().missed == 1


@pytest.mark.parametrize(("override", "tags"), [("true", ["theirs"]), ("false", ["ours"])])
def test_tags_of_other_programs_stay_if_the_container_allows_them(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch, override: str, tags: list[str]
) -> None:
    Engine(monkeypatch, "web")
    one = container(SERVICE_ENABLE_TAG_OVERRIDE=override, SERVICE_TAGS="ours", SERVICE_ID="web")
    monkeypatch.setattr(engine, "inspect", lambda *_: {"web": one})
    look(host)
    agent.services["web"]["Tags"] = ["theirs"]
    look(host)
    assert agent.services["web"]["Tags"] == tags


def test_of_two_containers_with_one_id_the_older_one_is_reported(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch
) -> None:
    Engine(monkeypatch, "1", "2")
    both = {
        name: container(SERVICE_ID="a") | {"Name": name, "State": {"Running": True, "StartedAt": name}} for name in "12"
    }
    monkeypatch.setattr(engine, "inspect", lambda *_: both)
    assert left_out(look(host).seen) == [
        ("1", "nginx is not published: the younger container 2 has the same SERVICE_ID")
    ]


@pytest.mark.parametrize("ident", ["postgres", "Postgres"])
def test_a_service_of_another_program_is_not_taken_over(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], ident: str
) -> None:
    """The catalogue compares IDs without their case."""
    Engine(monkeypatch, "web")
    monkeypatch.setattr(engine, "inspect", lambda *_: {"web": container(SERVICE_ID=ident)})
    theirs = {"Service": "postgres", "Address": "10.0.0.9", "Port": 5432, "Tags": [], "Meta": {}}
    agent.services["postgres"] = theirs
    look(host)
    assert agent.services == {"postgres": theirs}
    assert f"{ident} is not changed in Consul: another program has registered" in capsys.readouterr().out


def test_a_check_of_another_program_is_not_taken_over(
    host: FakeHost, agent: Agent, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Consul gives the first of two checks of "postgres" the ID that the only one of "postgres:1" would have."""
    Engine(monkeypatch, "web")
    monkeypatch.setattr(
        engine, "inspect", lambda *_: {"web": container(SERVICE_ID="postgres:1", SERVICE_CHECK_TTL="1h")}
    )
    agent.checks["service:postgres:1"] = {"Status": "critical", "ServiceID": "postgres"}
    look(host)
    assert agent.services == {}
    assert "postgres:1 is not changed in Consul: another service has a check with this ID" in capsys.readouterr().out


@pytest.mark.parametrize(("outage", "delay", "most_looks"), [(0.05, 0.1, 2), (1.2, 0.3, 12), (4, 1, 17), (300, 5, 82)])
def test_the_end_of_an_outage_of_consul_is_noticed_the_sooner_the_shorter_it_was(
    host, monkeypatch, outage, delay, most_looks
):
    pauses = []

    def look(*_, **__):
        raise UnansweredError("silent") if sum(pauses) < outage else SystemExit

    monkeypatch.setattr(main, "time", SimpleNamespace(monotonic=lambda: 1000 + sum(pauses), sleep=pauses.append))
    monkeypatch.setattr(main, "_listen", lambda *_: None)
    monkeypatch.setattr(Registrar, "look", look)
    with pytest.raises(SystemExit):
        main.main(load_host(str(host.root)), [])
    assert sum(pauses) - outage <= delay
    assert len(pauses) < most_looks


def test_a_variable_that_0_8_0_has_published_leaves_the_metadata_in_place(host, agent, monkeypatch):
    one = container()
    one["Config"]["Env"] = ["SERVICE_NAME=shop", "SERVICE_HMAC=made-up", "SERVICE_CHECK_TTL=1h"]
    Engine(monkeypatch, "web")
    monkeypatch.setattr(engine, "inspect", lambda *_: {"web": one})
    look(host)
    (ident,) = agent.services
    agent.services[ident]["Meta"] |= {"hmac": "made-up", "check_ttl": "1h"}

    look(host)

    assert sorted(agent.services[ident]["Meta"]) == ["docker-checks", "docker-container"]
    assert agent.removed == []


def test_metadata_that_an_earlier_release_has_published_is_removed_at_the_start(host, agent, monkeypatch):
    Engine(monkeypatch, "web")
    monkeypatch.setattr(engine, "inspect", lambda *_: {"web": container(SERVICE_CHECK_HEADER="login")})
    look(host)
    (ident,) = agent.services
    agent.services[ident]["Meta"]["check_header"] = "login"

    look(host)

    assert "check_header" not in agent.services[ident]["Meta"]
    assert agent.removed == []


def connection(action: str, ident: str) -> Event:
    """Return the event that Docker sends when a container joins or leaves a network."""
    actor = {"ID": "network", "Attributes": {"container": ident}}
    event = engine._parse(json.dumps({"Type": "network", "Action": action, "Actor": actor}).encode())
    assert event
    return event


@pytest.mark.parametrize("action", ["connect", "disconnect"])
def test_a_port_that_moves_with_a_change_of_networks_is_followed_at_once(host, agent, monkeypatch, action):
    Engine(monkeypatch, "web")
    registrar, hints = look(host), Hints()
    monkeypatch.setitem(WEB, "80/tcp", [{"HostIp": "", "HostPort": "7090"}])
    hints.add(connection(action, "web"))
    registrar.look(hints.take(0)[1], is_everything=False)
    registrar.correct()
    assert [each["Port"] for each in agent.services.values()] == [7090]
    wanted = json.loads(unquote(engine.EVENTS.partition("=")[2]))
    assert ("network" in wanted["type"], action in wanted["event"]) == (True, True)


def test_the_network_events_of_a_start_cause_no_further_question(host, agent, monkeypatch):
    docker = Engine(monkeypatch)
    registrar, hints = look(host), Hints()
    for event in (connection("connect", "new"), Event("web", "start"), connection("connect", "web")):
        hints.add(event)
    registrar.look(hints.take(0)[1], is_everything=False)
    assert docker.asked == {"web"}
