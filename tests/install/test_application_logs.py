"""On a Docker without a limit for logs, a container gets one at its next replacement, and is not replaced for it."""

import json

import pytest

from tests.install import compose_kit
from tests.install.compose_kit import Site
from tests.support.containers.application import reboot
from tests.support.packages import NAME, wait_for_consul
from tests.support.releases import export_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.needs("history"),
    pytest.mark.timeout(1200),
]
PROGRAM = b"""#!/bin/sh
trap exit TERM
sleep 3600 &
wait
"""
SHOP = """
services:
  web: {image: app, restart: always, environment: {WORD: "${WEB:-}"}, depends_on: [db]}
  db: {image: app, restart: always}
  worker: {image: app, environment: {WORD: "${WORKER:-}"}}
  cache: {image: app, restart: always, environment: {WORD: "${CACHE:-}"}}
  client: {image: app, restart: always, depends_on: [cache]}
  sidecar: {image: app, restart: always, network_mode: "service:cache"}
  own: {image: app, restart: always, environment: {WORD: "${WEB:-}"}, logging: {options: {max-size: 1g}}}
"""
LIMIT, OWN = {"max-file": "3", "max-size": "10m"}, {"max-size": "1g"}


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """Give the same application, built by the last release and by the checkout."""
    top = tmp_path_factory.mktemp("projects")
    for name in ("former", "new"):
        compose_kit.write_files(top / name, {"shop/compose.yaml": SHOP})
    former = compose_kit.build(top / "former", "1.0.0", ["shop"], source=export_last_release(top / "source"))
    return former, compose_kit.build(top / "new", "1.1.0", ["shop"])


@pytest.fixture(scope="module", params=["debian", pytest.param("newest", marks=pytest.mark.needs("micromamba"))])
def site(request, lab, upstream, installer, packages):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        compose_kit.use_compose(host, request.param)
        compose_kit.install(host, packages[0])
        wait_for_consul(host)
        yield Site(host, None)


def containers(site):
    """Return the ID and the options of the log of each service's container, once the application serves."""
    site.wait_for("ok")
    found = json.loads(site.host.output("docker ps --quiet --filter name=shop- | xargs docker inspect"))
    return {each["Name"].split("-")[1]: (each["Id"], each["HostConfig"]["LogConfig"]["Config"]) for each in found}


def apply(site, secrets):
    site.host.run(["mkdir", "-p", compose_kit.SECRETS])
    site.host.put(f"{compose_kit.SECRETS}/shop.env", secrets, mode=0o600)
    site.host.run([NAME, "apply"], seconds=120)


def test_the_limit_comes_with_the_next_replacement_and_causes_none(site, packages):
    before = containers(site)
    assert {name: options for name, (_, options) in before.items() if options} == {"own": OWN}
    compose_kit.install(site.host, packages[1])
    apply(site, "UNUSED=1\n")
    assert containers(site) == before
    apply(site, "WEB=1\n")
    after = containers(site)
    assert after == before | {"web": (after["web"][0], LIMIT), "own": (after["own"][0], OWN)}
    reboot(site.host)
    assert containers(site) == after
    apply(site, "WEB=1\nWORKER=1\n")
    last = containers(site)
    assert last == after | {"worker": (last["worker"][0], LIMIT)}


def test_a_container_gets_the_limit_exactly_if_compose_replaces_it_with_another(site):
    before = containers(site)
    apply(site, "WEB=1\nWORKER=1\nCACHE=1\n")
    after = containers(site)
    replaced = {name: options for name, (ident, options) in after.items() if ident != before[name][0]}
    # Compose replaces the services that only depend on another up to version 2.29.3.
    more = {"client": LIMIT} if "2.26" in site.host.output("docker compose version") else {}
    assert replaced == {"cache": LIMIT, "sidecar": LIMIT, **more}
    site.host.run(["systemctl", "restart", f"{NAME}-application@shop.service"])
    assert containers(site) == after


def test_the_last_release_takes_the_containers_over_again(site, packages):
    before = containers(site)
    compose_kit.install(site.host, packages[0])
    site.host.run(["systemctl", "restart", f"{NAME}-application@shop.service"])
    after = containers(site)
    assert (after["db"], after["own"], after["web"][1]) == (before["db"], before["own"], {})
    # It drains the containers that it replaces.
    limited = " ".join(sorted(name for name, (_, options) in before.items() if options == LIMIT))
    assert f"updating {limited}" in site.host.output(f"journalctl -u {NAME}-application@shop.service")
