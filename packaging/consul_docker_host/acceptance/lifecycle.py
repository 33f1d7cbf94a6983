"""The checks that follow the user's own tests: the removal, and the upgrade on a further host."""

# ruff: noqa: S101

import time

import pytest

from consul_docker_host.acceptance import applications, placement, provision
from consul_docker_host.acceptance.checks import Record, assert_green
from consul_docker_host.acceptance.host import InstalledHost, on_each
from consul_docker_host.acceptance.plugin import connected
from consul_docker_host.core.workspace import PROJECT


def test_removal(host: InstalledHost) -> None:
    """A removal leaves no file, unit, address or firewall rule of the package, and the host still resolves names."""
    on_each(host, _remove)


def _remove(host: InstalledHost) -> None:
    subject = host.subject
    own = provision.own_files(host)
    if subject.applications:
        # No consumer has to notice that they leave.
        host.run([PROJECT, "set", "--no-apply", "DRAIN_SECONDS=0"])
    provision.manage(host, "remove", subject.name)
    host.put("/run/cdh-test-files", "\0".join(subject.files))
    left = host.run(["xargs", "--null", "--arg-file=/run/cdh-test-files", "ls", "-d"], check=False).stdout
    assert sorted(left.splitlines()) == [path for path in own if path in subject.files], "only the host's own may stay"
    units = ["systemctl", "list-units", "--no-legend", "--plain", f"{PROJECT}*"]

    def has_no_units() -> bool:
        listed = host.output(units)
        assert not listed, f"; systemd still has: {' '.join(listed.split())}"
        return True

    provision.eventually(host, has_no_units, "no unit of the package is left", 30)
    for command in (["ip", "-4", "address"], ["nft", "list", "ruleset"], ["cat", "/etc/resolv.conf"]):
        assert subject.link_address not in host.output(command), " ".join(command)
    assert "CONSUL_HTTP_ADDR" not in host.run(["cat", "/etc/environment"], check=False).stdout
    assert host.resolve(provision.OUTSIDE_NAME) == [provision.OUTSIDE_ADDRESS]
    for each in subject.applications if subject.is_deb else ():
        assert not applications.containers(host, each.name), f"{host.name}: containers of {each.name} are left"


def installed_package(host: InstalledHost) -> str:
    """Return the name and version of the package that has the host's program."""
    program = f"/usr/bin/{PROJECT}"
    if not host.subject.is_deb:
        return host.output(["rpm", "-q", "--file", program])
    name = host.output(["dpkg-query", "--search", program]).partition(":")[0]
    return host.output(["dpkg-query", "--show", name]).replace("\t", " ")


def test_upgrade(host: InstalledHost, record_property: Record) -> None:
    """A running host with the earlier package is green after the upgrade, and Consul still has its data."""
    subject = host.subject
    if subject.earlier is None:
        pytest.skip(f"no earlier .{subject.distribution.family} is given: name one with --upgrade-from")
    # The earlier package may be older than `init`.
    with connected(subject.model_copy(update={"client": "", "is_init": False}), subject.spare) as spare:
        running = applications.prepare(spare)
        provision.prepare_host(spare, running)
        provision.install(spare, subject.earlier)
        # An earlier release refuses the keys that it does not have.
        known = spare.run(["cat", f"/usr/lib/{PROJECT}/defaults"], check=False).stdout
        newer = (*provision.SWITCHED_OFF, "APPLICATIONS")
        provision.write_host_keys(spare, without=[key for key in newer if f"{key}=" not in known])
        provision.start(spare)
        placement.supply_files(spare)
        if running:
            # The upgrade would otherwise interrupt a job of the earlier package.
            applications.await_units(spare)
            placement.await_new_attempt(spare, running)
        spare.api("/v1/kv/cdh-test", method="PUT", data="before")
        before = installed_package(spare)
        provision.write_host_keys(spare)
        provision.install(spare, subject.package)
        after = installed_package(spare)
        assert after != before, f"both packages are {before}, so hosts would not upgrade: raise package.version"
        assert after.startswith(subject.name)
        assert_green(spare)
        for name, start in applications.await_serving(spare, running, time.monotonic()).items():
            if start.fault:
                pytest.fail(f"{name} does not serve after the upgrade: {start.fault}", pytrace=False)
        for note in applications.notes(spare):
            record_property("note", note)
        assert spare.api("/v1/kv/cdh-test?raw") == "before"
