"""The checks of an installed package. They are tests of pytest, and run in this order on one host."""

# ruff: noqa: S101
from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from consul_docker_host.acceptance import access, provision
from consul_docker_host.acceptance.host import CURL, DIG, InstalledHost, records
from consul_docker_host.acceptance.plugin import read_subject
from consul_docker_host.acceptance.provision import eventually, host_address
from consul_docker_host.acceptance.subject import package_names
from consul_docker_host.core.workspace import PROJECT

# pytest's record_property; the summary prints what is recorded as "note".
Record = Callable[[str, object], None]
# Consul runs a health check for the first time at some moment within its interval.
FIRST_RUN_SECONDS = 15.0
# A service that was refused before its token existed is sent again at the agent's next full sync, within two minutes.
FULL_SYNC_SECONDS = 130.0


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make a test of each service and of each request."""
    settings = read_subject().settings
    if "service" in metafunc.fixturenames:
        none = [pytest.param(None, id="none", marks=pytest.mark.skip(reason="the settings have no [[services]]"))]
        metafunc.parametrize("service", [pytest.param(each, id=each["name"]) for each in settings["services"]] or none)
    if "call" in metafunc.fixturenames:
        level, acl = settings["consul"]["access"], settings["consul"]["acl"]
        cases = []
        for has_token in (False,) if acl == "off" else (False, True):
            for call in access.REQUESTS:
                answer = access.promised(call, level=level, acl=acl, has_token=has_token)
                token = "" if acl == "off" else "-with-token" if has_token else "-without-token"
                cases.append(pytest.param(call, has_token, answer, id=f"{call.name}{token}-{answer}"))
        metafunc.parametrize(("call", "has_token", "answer"), cases)


def expected_warnings(host: InstalledHost) -> dict[str, str]:
    """Return the items of `check` that have to warn on this host, each with its reason."""
    reasons = {} if host.subject.is_deb else {"docker": "this host has none, and a network namespace is the container"}
    if reason := host.subject.limits.unregistered:
        reasons["consul"] = reason
    return reasons | ({} if host.settings["guard"]["enabled"] else {"guard": "guard.enabled = false"})


def assert_green(host: InstalledHost) -> None:
    """Fail unless every item of `check` is ok, or an expected warning."""
    excused = {(name, "warn") for name in expected_warnings(host)}

    def is_green() -> bool:
        items = json.loads(host.run([PROJECT, "check", "--json"], check=False).stdout)["links"]
        faults = [each for each in items if each["state"] != "ok" and (each["name"], each["state"]) not in excused]
        if faults:
            raise AssertionError("\n".join(f"{each['state']} {each['name']}: {each['text']}" for each in faults))
        return bool(items)

    eventually(host, is_green, f"{PROJECT} check is green", 45)


@pytest.mark.cdh_required
def test_install(host: InstalledHost) -> None:
    """The package manager installs the package with its dependencies."""
    provision.prepare_host(host)
    provision.install(host, host.subject.package)
    host.run(["dpkg", "--status", host.subject.name] if host.subject.is_deb else ["rpm", "-q", host.subject.name])


@pytest.mark.cdh_required
def test_consul_starts(host: InstalledHost, record_property: Record) -> None:
    """Consul starts with the settings, and with throwaway secrets at their paths."""
    provision.start(host)
    provision.start_container(host)
    replaced = provision.host_keys(host.settings, host.subject.consul_version)
    keys = " ".join(f"{key}={value}" for key, value in replaced.items())
    record_property("note", f"as a cluster of one, with {keys}")
    consul, agent = host.subject.consul, host.api("/v1/agent/self")
    config = agent["DebugConfig"]
    running = {
        "release": re.split(r"[+-]", agent["Config"]["Version"])[0],
        "datacenter": config["Datacenter"],
        "gossip encryption": agent["Stats"]["serf_lan"]["encrypted"] == "true",
        "TLS": config["TLS"]["InternalRPC"]["VerifyIncoming"],
        "acl": config["ACLResolverSettings"]["ACLDefaultPolicy"] if config["ACLsEnabled"] else "off",
        "ports": [config[name] for name in ("DNSPort", "SerfPortLAN", "ServerPort")],
    }
    assert running == {
        "release": re.split(r"[+-]", host.subject.consul_version)[0],
        "datacenter": consul["datacenter"],
        "gossip encryption": bool(consul["gossip_key_file"]),
        "TLS": bool(consul["ca_file"]),
        "acl": consul["acl"],
        "ports": [consul["ports"][name] for name in ("dns", "serf_lan", "server")],
    }


def test_check_is_green(host: InstalledHost, record_property: Record) -> None:
    """`consul-docker-host check` finds nothing."""
    assert_green(host)
    for name, reason in expected_warnings(host).items():
        record_property("note", f"except for a warning about {name}: {reason}")


def test_files_are_installed(host: InstalledHost) -> None:
    """Every file of the package, those of the overlay too, has its content and mode."""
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
    name = f"{service['name']}.service.{host.subject.consul['domain']}"
    address = service["address"] or host_address(host.settings)

    def checks() -> list[dict[str, Any]]:
        return [each for each in host.api("/v1/agent/checks").values() if each["ServiceName"] == service["name"]]

    path = f"/v1/catalog/service/{service['name']}"
    eventually(host, lambda: host.api(path), f"{service['name']} is registered", FULL_SYNC_SECONDS)
    assert len(checks()) == len(service["checks"])
    with contextlib.suppress(AssertionError):
        host.wait_until(lambda: all(map(is_decided, checks())), FIRST_RUN_SECONDS)
    failing = [each for each in checks() if each["Status"] == "critical"]
    try:
        for check in failing:
            host.api(f"/v1/agent/check/deregister/{check['CheckID']}", method="PUT")
            reason = check["Output"].strip().partition("\n")[0] or "it has not reported"
            record_property("note", f"only without its health check, which does not pass here: {reason}")
        eventually(host, lambda: host.resolve(name) == [address], f"{name} resolves to {address}", 20)
        assert [record.split()[2] for record in host.resolve(name, "SRV")] == [str(service["port"])]
        assert records(host.in_container([*DIG, name], check=False)) == [address]
    finally:
        if failing:
            host.api("/v1/agent/reload", method="PUT")


def test_container_resolves_names(host: InstalledHost) -> None:
    """A container resolves the names of Consul's domains, and others."""
    domains = filter(None, (host.subject.consul["domain"], host.subject.consul["alt_domain"]))
    wanted = {f"consul.service.{domain}": [host_address(host.settings)] for domain in domains}
    wanted[provision.OUTSIDE_NAME] = [provision.OUTSIDE_ADDRESS]
    assert {name: records(host.in_container([*DIG, name], check=False)) for name in wanted} == wanted


def test_container_access(host: InstalledHost, call: access.Request, has_token: bool, answer: access.Answer) -> None:
    """A container can do with the API what consul.access and consul.acl allow, and nothing else."""
    host.api(access.KEY, method="PUT", data=1)
    found = access.attempt(host, call, has_token=has_token)
    if access.SERVICE in host.api("/v1/agent/services"):
        host.api(f"/v1/agent/service/deregister/{access.SERVICE}", method="PUT")
    level = host.subject.consul["access"]
    guard = "" if host.settings["guard"]["enabled"] or level != "dns" else ", which needs guard.enabled = true"
    assert found == answer, f'{call.method} {call.path} is {found} with consul.access = "{level}"{guard}'


def test_container_is_registered(host: InstalledHost, record_property: Record) -> None:
    """A container with a published port becomes a service."""
    if not host.settings["registrator"]["enabled"]:
        pytest.skip("registrator.enabled = false")
    if not host.subject.is_deb:
        pytest.skip("only the hosts of deb distributions have Docker")
    if host.settings["registrator"]["engine"] == "image":
        record_property("note", "by the native engine: Registrator's image is not pulled")
    name = f"cdh-test-web.service.{host.subject.consul['domain']}"
    provision.docker_run(host, "cdh-test-web", "--publish", "80", "--env", "SERVICE_NAME=cdh-test-web")
    try:
        eventually(host, lambda: host.resolve(name), f"{name} resolves", 45)
    finally:
        host.run(["docker", "rm", "--force", "cdh-test-web"])


def test_other_machines_are_blocked(host: InstalledHost) -> None:
    """A machine of the host's network that routes the address to the host gets no answer."""
    if not host.settings["guard"]["enabled"]:
        pytest.skip("guard.enabled = false: other machines can reach the address")
    address, ports, own = host.subject.link_address, host.subject.consul["ports"], host_address(host.settings)
    site = ["ip", "netns", "exec", "site"]
    host.run([*site, "ip", "route", "replace", address, "via", own])
    connect = "import socket, sys; socket.create_connection((sys.argv[1], sys.argv[2]), 3)"
    host.run([*site, "python3", "-c", connect, own, str(ports["serf_lan"])])  # the machine does reach the host
    api = [*CURL, "--connect-timeout", "1", f"http://{address}:{ports['http']}/v1/status/leader"]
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
