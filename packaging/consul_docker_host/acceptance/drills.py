"""The drills of --drills: the runbook's events on the tested hosts. After each, the cluster has to work again."""

import contextlib
import secrets
import time
from collections.abc import Iterator

import pytest

from consul_docker_host.acceptance import applications, checks, cluster, placement, ports, provision, units
from consul_docker_host.acceptance.checks import Record
from consul_docker_host.acceptance.host import CURL, TOKEN_HEADER, WORK, InstalledHost, members, on_each
from consul_docker_host.acceptance.provision import APPLY_SECONDS, eventually
from consul_docker_host.core.workspace import PROJECT
lazy from host_program import state
lazy from host_program.settings import membership

UPKEEP = f"{PROJECT}-upkeep.service"
# The container and the unit of consul.run = "container".
AGENT = f"{PROJECT}-agent"
# From the server's election to the client's restart: the package probes every 2 s, and then waits up to 8 s.
PROBE_SECONDS = 30.0
KEY, BACKUP = "/v1/kv/cdh-test-drill", f"{WORK}/cluster.tar.gz"


def _require_client(server: InstalledHost) -> InstalledHost:
    if not server.subject.client:
        pytest.skip(f"not applicable without a client: {server.subject.no_client}")
    return members(server)[1]


def _require_init(server: InstalledHost) -> None:
    if not server.subject.is_init:
        pytest.skip(f"not applicable to a cluster without init, which {server.subject.other_cluster} rules out")


@contextlib.contextmanager
def _drill(server: InstalledHost, request: pytest.FixtureRequest, event: str) -> Iterator[None]:
    """Fail unless the cluster works after the block, and give the summary a line."""
    if request.session.testsfailed:
        try:
            _assert_works(server)
        except AssertionError, pytest.fail.Exception:
            pytest.skip("the cluster has not recovered from an earlier drill")
    begin = time.monotonic()
    with checks.with_causes(server):
        yield
        _assert_works(server)
    record: Record = request.getfixturevalue("record_property")
    record("note", f"passed in {time.monotonic() - begin:.0f} s: the cluster works after {event}")


def _assert_works(server: InstalledHost) -> None:
    """Fail unless names resolve, applications serve and are reached, `check` passes, and no unit is down."""
    on_each(server, _assert_new_name)
    on_each(server, provision.await_server_name)
    checks.test_container_resolves_names(server)
    names = applications.running(server)

    def examine(host: InstalledHost) -> None:
        for service in () if host.subject.limits.unregistered else host.settings["services"]:
            checks.resolve_service(host, service)
        own = placement.on_host(host, names)
        placement.await_new_attempt(host, own)
        for name, start in applications.await_serving(host, own, time.monotonic()).items():
            faults = [start.fault] if start.fault else _unreached(host, name)
            if faults:
                raise AssertionError(f"{host.name}: {name}: {'; '.join(faults)}")
        checks.assert_green(host)
        eventually(host, lambda: not units.broken(host), "no unit is down", units.WATCH_SECONDS)

    on_each(server, examine)


def _unreached(host: InstalledHost, application: str) -> list[str]:
    return [each.text for each in ports.verdicts(host, application) if each.outcome == "failed"]


def _assert_new_name(host: InstalledHost) -> None:
    """Register a service, and resolve it on each host. Known names prove little, because caches also have them."""
    service = f"cdh-test-{secrets.token_hex(4)}"
    name, address = f"{service}.service.{host.subject.consul['domain']}", provision.address_of(host)
    register = "/v1/agent/service/register"
    eventually(host, lambda: not host.api(register, method="PUT", data={"Name": service}), "Consul registers a service")
    try:
        eventually(host, lambda: host.api(f"/v1/catalog/service/{service}"), "the catalog lists a new service")
        what = "its new service resolves on each host"
        eventually(host, lambda: all(each.resolve(name) == [address] for each in members(host)), what)
    finally:
        host.api(f"/v1/agent/service/deregister/{service}", method="PUT")


def _is_in_container(host: InstalledHost) -> bool:
    return bool(host.subject.consul["run"] == "container")


def _unit(host: InstalledHost) -> str:
    return f"{AGENT}.service" if _is_in_container(host) else "consul.service"


def _invocation(host: InstalledHost, unit: str) -> str:
    return host.output(["systemctl", "show", "--value", "--property=InvocationID", unit])


def _has_found_leader(client: InstalledHost, since: str) -> bool:
    """Raise unless the probe has found a leader. A restart is no evidence: unknown answers also get one, but late."""
    said = client.output(["journalctl", "--quiet", "--output=cat", f"--since=@{since}", f"--unit={UPKEEP}"])
    if "answers and has a leader" not in said:
        raise AssertionError(said)
    return True


def _signal(host: InstalledHost, name: str) -> str:
    """Return the command that sends a signal to Consul's process."""
    if _is_in_container(host):
        return f"docker kill --signal={name} {AGENT}"
    return f"systemctl kill --kill-who=main --signal={name} {_unit(host)}"


def _kill_consul(server: InstalledHost) -> None:
    """End Consul as a power failure does. The host keeps running, because it also has the site's network."""
    # A backup that is due meanwhile would fail, and `check` would warn of it.
    server.run(["systemctl", "stop", f"{PROJECT}-backup.timer"])
    server.run(_signal(server, "KILL"))
    server.run(["systemctl", "stop", _unit(server)])


def _start_consul(server: InstalledHost) -> None:
    server.run(["systemctl", "start", _unit(server)], seconds=APPLY_SECONDS)
    eventually(server, lambda: server.api("/v1/status/leader"), "Consul elects a leader")


def _command(host: InstalledHost, *words: str) -> str:
    return host.output([PROJECT, *words], seconds=APPLY_SECONDS)


def test_drill_reboot(server: InstalledHost, request: pytest.FixtureRequest) -> None:
    """The client comes back from a reboot."""
    client = _require_client(server)
    with _drill(server, request, "a reboot of the client"):
        provision.shut_down(client)
        provision.power_on(server, client)


def test_drill_outage(server: InstalledHost, request: pytest.FixtureRequest) -> None:
    """The client boots while the server is down, and the package reconnects it once the server is back."""
    client = _require_client(server)
    with _drill(server, request, "a boot of the client while the server was down"):
        provision.shut_down(client)
        _kill_consul(server)
        try:
            provision.power_on(server, client)
            outside = f"{provision.OUTSIDE_NAME} resolves without a server"
            eventually(client, lambda: client.resolve(provision.OUTSIDE_NAME) == [provision.OUTSIDE_ADDRESS], outside)
            for sign in (f"test -e {state.CONSUL_OUTAGE}", f"systemctl --quiet is-active {UPKEEP}"):
                client.wait_until(sign, provision.READY_SECONDS, what="the package notices the outage")
            first, since = _invocation(client, _unit(client)), client.output(["date", "+%s"])
            # After a long outage, Consul waits up to 12 minutes before it tries again. A suspended agent does not try
            # at all, so only the package's probe and restart can bring it back.
            client.run(_signal(client, "STOP"))
            _start_consul(server)
            what = f"{UPKEEP} finds that the server has a leader"
            eventually(client, lambda: _has_found_leader(client, since), what, PROBE_SECONDS)
        finally:
            _start_consul(server)
            client.run(_signal(client, "CONT"), check=False)
        eventually(client, lambda: _invocation(client, _unit(client)) != first, "the package restarts Consul")
        eventually(client, lambda: client.api("/v1/status/leader"), "the restarted Consul reaches the server")


def test_drill_rotation(server: InstalledHost, request: pytest.FixtureRequest) -> None:
    """A rotation gives each host a new gossip key, and the former management token is refused."""
    _require_init(server)

    def gossip_keys() -> set[str]:
        return set(on_each(server, lambda host: host.file(membership.path(membership.GOSSIP_KEY)).text))

    with _drill(server, request, "a rotation of the secrets"):
        former = gossip_keys()
        server.run(["cp", TOKEN_HEADER, f"{TOKEN_HEADER}.former"])
        _command(server, "rotate")
        cluster.use_management_token(server)
        for client in members(server)[1:]:
            client.put(f"{WORK}/join.token", _command(server, "token"), mode=0o600)
            _command(client, "join", f"{WORK}/join.token")
        _command(server, "rotate", "--finish")
        if former & gossip_keys():
            raise AssertionError("a host still has the former gossip key")
        url = f"http://127.0.0.1:{server.subject.consul['ports']['http']}/v1/acl/tokens"
        options = ["--output", "/dev/null", "--write-out", "%{http_code}", "--header", f"@{TOKEN_HEADER}.former"]
        what = "Consul refuses the former management token"
        eventually(server, lambda: server.output([*CURL, *options, url]) == "403", what, 10)


def test_drill_restore(server: InstalledHost, request: pytest.FixtureRequest) -> None:
    """A server that has lost its data and secrets gets them back from a backup."""
    _require_init(server)
    with _drill(server, request, "the loss of the server's data and a restore"):
        server.api(KEY, method="PUT", data="in the backup")
        _command(server, "backup", BACKUP)
        server.api(KEY, method="PUT", data="after the backup")
        _kill_consul(server)
        # This takes away the data and the secrets, wherever the settings have put them.
        _command(server, "leave", "--yes")
        _command(server, "restore", BACKUP)

        def has_key(host: InstalledHost) -> None:
            eventually(host, lambda: host.api(f"{KEY}?raw") == "in the backup", "a key has its value of the backup")

        on_each(server, has_key)
