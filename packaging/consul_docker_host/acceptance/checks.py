"""The checks of an installed package. They are tests of pytest, and run in this order on both hosts."""

# ruff: noqa: S101

import contextlib
import json
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from consul_docker_host.acceptance import (
    access,
    applications,
    cluster,
    placement,
    ports,
    provision,
    secret_files,
    units,
)
from consul_docker_host.acceptance.host import CURL, DIG, InstalledHost, findings, members, on_each, records
from consul_docker_host.acceptance.plugin import read_subject
from consul_docker_host.acceptance.provision import eventually, host_address
from consul_docker_host.acceptance.subject import package_names
from consul_docker_host.core.workspace import PROJECT
lazy from host_program.health import codes

# pytest's record_property; the summary prints what is recorded as "note".
Record = Callable[[str, object], None]
Starts = dict[str, list[applications.Start]]
# Consul runs a health check for the first time at some moment within its interval.
FIRST_RUN_SECONDS = 15.0
# A service that was refused before its token existed is sent again at the agent's next full sync, within two minutes.
FULL_SYNC_SECONDS = 130.0
# These items of `check` belong to the tests of applications, of the upgrade, and of units.
OWN_TESTS = ("application", "data", "units")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make a test of each service, application and request."""
    subject = read_subject()
    settings = subject.settings
    if "application" in metafunc.fixturenames:
        names = [each.name for each in subject.applications]
        metafunc.parametrize("application", names or [pytest.param("none", marks=pytest.mark.cdh_absent)])
    if "service" in metafunc.fixturenames:
        none = [pytest.param(None, id="none", marks=pytest.mark.skip(reason="the settings have no [[services]]"))]
        metafunc.parametrize("service", [pytest.param(each, id=each["name"]) for each in settings["services"]] or none)
    if "call" in metafunc.fixturenames:
        level, acl = settings["consul"]["access"], settings["consul"]["acl"]
        cases = []
        for has_token in (False,) if acl == "off" else (False, True):
            for call in access.REQUESTS:
                answer = access.promised(call, level=level, acl=acl, has_token=has_token, is_init=subject.is_init)
                token = "" if acl == "off" else "-with-token" if has_token else "-without-token"
                cases.append(pytest.param(call, has_token, answer, id=f"{call.name}{token}-{answer}"))
        metafunc.parametrize(("call", "has_token", "answer"), cases)


def expected_warnings(host: InstalledHost) -> dict[str, str]:
    """Return the items of `check` that have to warn on this host, each with its reason."""
    reasons = {} if host.subject.is_deb else {"docker": "this host has none, and a network namespace is the container"}
    if reason := host.subject.limits.unregistered:
        reasons["consul"] = reason
    if host.subject.consul["access"] == "keys" and not host.subject.is_init:
        reasons["api"] = 'access = "keys" needs a cluster of init, so containers can only read'
    return reasons | ({} if host.settings["guard"]["enabled"] else {"guard": "guard.enabled = false"})


def assert_green(host: InstalledHost) -> None:
    """Fail unless every item of `check` is ok, or an expected warning."""
    # The disk is that of the machine that runs the test, and says nothing about the package.
    excused = {(name, "warn") for name in (*expected_warnings(host), "disk")}

    def is_green() -> bool:
        items = [each for each in findings(host) if each["name"] not in OWN_TESTS]
        # An overlay that exempts only our address, as earlier releases advised, must not stop a pipeline.
        items = [each for each in items if each.get("code") != codes.PROXY_GETS_NAMES]
        faults = [each for each in items if each["state"] != "ok" and (each["name"], each["state"]) not in excused]
        if faults:
            raise AssertionError("\n".join(map(_shown, faults)))
        return bool(items)

    eventually(host, is_green, f"{PROJECT} check is green", 25)


def _shown(item: dict[str, str]) -> str:
    return f"{item['state']} {item['name']}: {item['text']}"


@contextlib.contextmanager
def with_causes(server: InstalledHost) -> Iterator[None]:
    """Add to a failure what `check` and the journal have on the host that it names."""
    try:
        yield
    except AssertionError as error:
        host = next((each for each in members(server) if str(error).startswith(each.name)), server)
        lines = []
        with contextlib.suppress(AssertionError):
            lines += [_shown(each) for each in findings(host) if each["state"] != "ok" and each["name"] != "units"]
        lines += units.broken(host).values()
        raise AssertionError("\n".join((str(error), *lines))) from None


def _refuse(fault: str) -> None:
    if fault:
        pytest.fail(fault, pytrace=False)


@pytest.mark.cdh_required
def test_install(host: InstalledHost) -> None:
    """The package manager installs the package with its dependencies."""
    running = applications.prepare(host)

    def install(each: InstalledHost) -> None:
        if placement.is_postponed(each.subject):
            each.put(provision.POSTPONED, "")
        provision.prepare_host(each, placement.on_host(each, running))
        units.note_failed(each)
        provision.install(each, each.subject.package)
        each.run(["dpkg", "--status", each.subject.name] if each.subject.is_deb else ["rpm", "-q", each.subject.name])

    on_each(host, install)


@pytest.mark.cdh_required
def test_consul_starts(host: InstalledHost, record_property: Record) -> None:
    """Consul starts with the settings, and the client joins the server."""
    record_property("note", cluster.description(host))
    with with_causes(host):
        cluster.form(host)

    def finish(each: InstalledHost) -> None:
        units.note_baseline(each)
        _assert_settings(each)
        provision.start_container(each)

    on_each(host, finish)
    placement.start(host)


def _assert_settings(host: InstalledHost) -> None:
    is_init = host.subject.is_init
    consul, agent = host.subject.consul, host.api("/v1/agent/self")
    config = agent["DebugConfig"]
    running = {
        "release": re.split(r"[+-]", agent["Config"]["Version"])[0],
        "datacenter": config["Datacenter"],
        "gossip encryption": agent["Stats"]["serf_lan"]["encrypted"] == "true",
        "role": "server" if agent["Config"]["Server"] else "client",
        "TLS": config["TLS"]["InternalRPC"]["VerifyOutgoing" if host.role == "client" else "VerifyIncoming"],
        "acl": config["ACLResolverSettings"]["ACLDefaultPolicy"] if config["ACLsEnabled"] else "off",
        "ports": [config[name] for name in ("DNSPort", "SerfPortLAN", "ServerPort")],
    }
    wanted = {
        "role": host.role,
        "release": re.split(r"[+-]", host.subject.consul_version)[0],
        "datacenter": consul["datacenter"],
        "gossip encryption": is_init or bool(consul["gossip_key_file"]),
        "TLS": is_init or bool(consul["ca_file"]),
        "acl": "deny" if is_init else consul["acl"],
        "ports": [consul["ports"][name] for name in ("dns", "serf_lan", "server")],
    }
    wrong = [f"{key} {running[key]}, not {value}" for key, value in wanted.items() if running[key] != value]
    if wrong:
        _refuse(f"{host.name}: Consul runs with {'; '.join(wrong)}: a file overrides the settings")


@pytest.fixture(scope="session")
def starts(host: InstalledHost) -> Starts:
    """Give how each application that runs has started on each host; it has no containers on one that leaves it out."""
    names, since = applications.running(host), time.monotonic()
    found = on_each(host, lambda each: applications.await_serving(each, placement.on_host(each, names), since))
    return {name: [own.get(name, applications.Start("", [])) for own in found] for name in names}


def test_application_serves(host: InstalledHost, application: str, starts: Starts) -> None:
    """An application comes up on each host that runs it."""
    outcome, reason = applications.why_left_out(host, application)
    if outcome == "skip":
        pytest.skip(reason)
    _refuse(reason)
    if fault := applications.of_hosts(host, [each.fault for each in starts[application]]):
        fault += _advice(host, starts[application], fault)
        own = next(each for each in host.subject.applications if each.name == application)
        invented = " ".join(name for name in own.variables if name not in host.settings["test"]["variables"])
        _refuse(fault + (invented and f"\nthese have throwaway values, unless test.variables sets them: {invented}"))


def _advice(host: InstalledHost, starts: list[applications.Start], fault: str) -> str:
    return secret_files.advice(host.subject, (each for start in starts for each in start.containers), fault)


def test_application_is_reached(host: InstalledHost, application: str, starts: Starts, record_property: Record) -> None:
    """A container on the other host reaches each published TCP port by its name."""
    _require_serving(application, starts)
    if not placement.on_host(members(host)[-1], [application]):
        data = next(each.data for each in host.subject.applications if each.name == application)
        record_property("note", f"it runs only on the server, because it keeps data in {', '.join(data)}")
    found = on_each(host, lambda each: list(ports.verdicts(each, application)))
    for text in (each.text for each in found[0] if each.outcome == "untested"):
        record_property("not tested", text)
    faults = ["\n".join(each.text for each in own if each.outcome == "failed") for own in found]
    _refuse(applications.of_hosts(host, faults))
    if all(each.outcome != "reached" for each in found[0]):
        pytest.skip("it has no TCP port with a name")


def test_application_declares_its_data(host: InstalledHost, application: str, starts: Starts) -> None:
    """No image keeps data in a volume that the build cannot see, because a host with default settings refuses that."""
    _require_serving(application, starts)
    if volumes := applications.find_undeclared_volumes(host, application, starts[application][0].containers):
        _refuse(
            f"an image declares a volume ({', '.join(volumes)}), so only a host whose APPLICATIONS names it starts it\n"
            "list that path below volumes in the Compose file, or in the label consul-docker-host.disposable if its"
            " files may be lost"
        )


def _require_serving(application: str, starts: Starts) -> None:
    if application not in starts:
        pytest.skip("it does not run")
    if any(each.fault for each in starts[application]):
        pytest.skip("test_application_serves failed")


def test_check_is_green(host: InstalledHost, record_property: Record) -> None:
    """`consul-docker-host check` finds nothing."""
    on_each(host, assert_green)
    for name, reason in expected_warnings(host).items():
        record_property("note", f"except for a warning about {name}: {reason}")


def test_files_are_installed(host: InstalledHost) -> None:
    """Every file of the package, those of the overlay too, has its content and mode."""
    on_each(host, _assert_files)


def _assert_files(host: InstalledHost) -> None:
    replaced = provision.secret_files(host.settings)
    files = {path: each for path, each in host.subject.files.items() if path not in replaced}
    host.put("/run/cdh-test-files", "\0".join(files))
    each_file = ["xargs", "--null", "--arg-file=/run/cdh-test-files"]
    sums = host.run([*each_file, "sha256sum", "--zero"], check=False).stdout.split("\0")[:-1]
    stats = host.run([*each_file, "stat", "--printf=%a %n\\0"], check=False).stdout.split("\0")[:-1]
    digests = {line[66:]: line[:64] for line in sums}
    found = {path: (int(mode, 8), digests.get(path)) for mode, _, path in (line.partition(" ") for line in stats)}
    wrong = [path for path in files if found.get(path) != files[path]]
    kept = [path for path in provision.own_files(host) if path in wrong]
    assert not kept, (
        f"the host has kept its own {' '.join(kept)}; to replace it, set overlay.replace = {json.dumps(kept)}"
    )
    assert not wrong, f"missing, or with another mode or content: {' '.join(wrong)}"


def test_dependencies_are_installed(host: InstalledHost) -> None:
    """Each entry of package.depends is installed, because the package requires it."""
    subject = host.subject
    if not subject.depends:
        pytest.skip("package.depends is empty")
    query = ["dpkg-query", "--show", "--showformat=${Depends}"] if subject.is_deb else ["rpm", "-q", "--requires"]
    declared = host.output([*query, subject.name]).replace(",", "\n").splitlines()
    for dependency in subject.depends:
        names = package_names(dependency)
        assert names in map(package_names, declared), f"the package does not require {dependency}"
        if subject.is_deb:
            assert "\nInst " not in host.output(["apt-get", "satisfy", "--simulate", dependency]), dependency
        else:
            assert any(host.run(["rpm", "-q", "--whatprovides", name], check=False).returncode == 0 for name in names)
    if subject.is_simulated:
        pytest.skip("the package requires them, but this simulated distribution has only empty stand-ins")


def is_decided(check: dict[str, Any]) -> bool:
    """Return whether a health check has run, or never runs by itself."""
    return bool(check["Output"] or check["Status"] != "critical" or check["Type"] == "ttl")


def test_service_resolves(host: InstalledHost, service: dict[str, Any], record_property: Record) -> None:
    """A service has its address and port in DNS; a health check that cannot pass here is taken away meanwhile."""
    if reason := host.subject.limits.unregistered:
        if host.subject.limits.is_on_real_hosts:
            pytest.fail(reason, pytrace=False)
        pytest.skip(reason)
    found = on_each(host, lambda each: resolve_service(each, service))
    for note in dict.fromkeys(note for notes in found for note in notes):
        record_property("note", note)


def resolve_service(host: InstalledHost, service: dict[str, Any]) -> list[str]:
    """Fail unless this host's instance of a service is in DNS, and return the notes about it."""
    notes = []
    name = f"{service['name']}.service.{host.subject.consul['domain']}"
    address = service["address"] or provision.address_of(host)

    def checks() -> list[dict[str, Any]]:
        return [each for each in host.api("/v1/agent/checks").values() if each["ServiceName"] == service["name"]]

    path = f"/v1/catalog/service/{service['name']}"
    node = host.api("/v1/agent/self")["Config"]["NodeName"]
    what = f"{service['name']} is registered"
    eventually(host, lambda: node in [each["Node"] for each in host.api(path)], what, FULL_SYNC_SECONDS)
    assert len(checks()) == len(service["checks"])
    with contextlib.suppress(AssertionError):
        host.wait_until(lambda: all(map(is_decided, checks())), FIRST_RUN_SECONDS)
    failing = [each for each in checks() if each["Status"] == "critical"]
    try:
        for check in failing:
            host.api(f"/v1/agent/check/deregister/{check['CheckID']}", method="PUT")
            reason = check["Output"].strip().partition("\n")[0] or "it has not reported"
            notes.append(f"only without its health check, which does not pass here: {reason}")
        eventually(host, lambda: address in host.resolve(name), f"{name} resolves to {address}", 20)
        assert {record.split()[2] for record in host.resolve(name, "SRV")} == {str(service["port"])}
        assert address in records(host.in_container([*DIG, name], check=False))
    finally:
        if failing:
            host.api("/v1/agent/reload", method="PUT")
    return notes


def test_container_resolves_names(host: InstalledHost) -> None:
    """A container resolves the names of Consul's domains, and others."""
    domains = filter(None, (host.subject.consul["domain"], host.subject.consul["alt_domain"]))
    wanted = {f"consul.service.{domain}": [host_address(host.settings)] for domain in domains}
    wanted[provision.OUTSIDE_NAME] = [provision.OUTSIDE_ADDRESS]

    def fault(each: InstalledHost) -> str:
        answers = {name: records(each.in_container([*DIG, name], check=False)) for name in wanted}
        return "; ".join(
            f"{name} should be {wanted[name][0]} in a container, but the answer is {' '.join(answer) or 'empty'}"
            for name, answer in answers.items()
            if answer != wanted[name]
        )

    _refuse(applications.of_hosts(host, on_each(host, fault)))


def test_container_access(host: InstalledHost, call: access.Request, has_token: bool, answer: access.Answer) -> None:
    """A container can do with the API what consul.access and consul.acl allow, and nothing else."""
    host.api(access.KEY, method="PUT", data=1)

    def attempt(each: InstalledHost) -> str:
        found = access.attempt(each, call, has_token=has_token)
        if access.SERVICE in call.body and access.SERVICE in each.api("/v1/agent/services"):
            each.api(f"/v1/agent/service/deregister/{access.SERVICE}", method="PUT")
        return "" if found == answer else f'{call.method} {call.path} is {found} with consul.access = "{level}"{guard}'

    level = host.subject.consul["access"]
    guard = "" if host.settings["guard"]["enabled"] or level != "dns" else ", which needs guard.enabled = true"
    _refuse(applications.of_hosts(host, on_each(host, attempt)))


def test_container_is_registered(host: InstalledHost, record_property: Record) -> None:
    """A container with a published port on the client becomes a service that the server resolves."""
    if not host.settings["registrator"]["enabled"]:
        pytest.skip("registrator.enabled = false")
    if not host.subject.is_deb:
        pytest.skip("only the hosts of deb distributions have Docker")
    if host.settings["registrator"]["engine"] == "image":
        record_property("note", "by the native engine: Registrator's image is not pulled")
    name = f"cdh-test-web.service.{host.subject.consul['domain']}"
    client = members(host)[-1]
    provision.docker_run(client, "cdh-test-web", "--publish", "80", "--env", "SERVICE_NAME=cdh-test-web")
    try:
        eventually(host, lambda: host.resolve(name), f"{name} resolves", 45)
    finally:
        client.run(["docker", "rm", "--force", "cdh-test-web"])


def test_other_machines_are_blocked(host: InstalledHost) -> None:
    """A machine of the host's network that routes the address to the host gets no answer."""
    if not host.settings["guard"]["enabled"]:
        pytest.skip("guard.enabled = false: other machines can reach the address")
    address, numbers, own = host.subject.link_address, host.subject.consul["ports"], host_address(host.settings)
    site = ["ip", "netns", "exec", "site"]
    host.run([*site, "ip", "route", "replace", address, "via", own])
    connect = "import socket, sys; socket.create_connection((sys.argv[1], sys.argv[2]), 3)"
    host.run([*site, "python3", "-c", connect, own, str(numbers["serf_lan"])])  # the machine does reach the host
    api = [*CURL, "--connect-timeout", "1", f"http://{address}:{numbers['http']}/v1/status/leader"]
    # Both end by their timeouts.
    with ThreadPoolExecutor() as pool:
        request = pool.submit(host.run, [*site, *api], check=False)
        assert records(host.run([*site, *DIG, f"@{address}", provision.OUTSIDE_NAME], check=False)) == []
        assert request.result().returncode != 0


def test_environment(host: InstalledHost) -> None:
    """Login shells have CONSUL_HTTP_ADDR exactly if environment.enabled is set."""
    address = f"{host.subject.link_address}:{host.subject.consul['ports']['http']}"
    found = host.run(["sh", "-lc", "printenv CONSUL_HTTP_ADDR"], check=False).stdout.strip()
    assert found == (address if host.settings["environment"]["enabled"] else "")


def test_units_run(host: InstalledHost, record_property: Record) -> None:
    """No unit has failed or keeps restarting, and those of the overlay exist and are started."""
    excused, lines = units.excused(host), []
    for name, unit in (units.show(host, *excused) if excused else {}).items():
        if unit["LoadState"] == "not-found":
            lines.append(f"test.needs_network names {name}, which is neither an application nor a unit of the hosts")
        else:
            record_property("not tested", f"{name}: test.needs_network names it")

    def faults(each: InstalledHost) -> dict[str, str]:
        own = units.faults(each)
        # It also knows the units that a drop-in wants, and that do not exist.
        items = [item for item in findings(each) if item["name"] == "units"]
        reported = {item["text"].partition(": ")[0]: item["text"] for item in items}
        return {name: text for name, text in (reported | own).items() if name not in excused}

    found = on_each(host, faults)
    names = sorted({name for own in found for name in own})
    for name in sorted(set(units.idle(host)).difference(names, excused)):
        record_property("not tested", f"{name}: nothing has started it during the test")
    lines += [applications.of_hosts(host, [own.get(name, "") for own in found]) for name in names]
    _refuse("\n".join(lines))


def test_application_stays_up(host: InstalledHost, application: str, starts: Starts) -> None:
    """No container of an application has ended or restarted since it began to serve."""
    _require_serving(application, starts)
    before = dict(zip((each.role for each in members(host)), starts[application], strict=True))

    def fault(each: InstalledHost) -> str:
        if not placement.on_host(each, [application]):
            return ""
        return applications.await_staying(each, application, before[each.role].containers)

    if found := applications.of_hosts(host, on_each(host, fault)):
        _refuse(found + _advice(host, starts[application], found))
