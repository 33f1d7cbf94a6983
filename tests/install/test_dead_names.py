"""With real Docker, DNS has only what other hosts reach, and `check` and `services` name what does not work."""

import json

import pytest

from tests.install import compose_kit
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(900)]
UNIT = f"{NAME}-application@shop.service"
RUN = "docker run --detach --stop-timeout 0"
PROGRAM = b"""#!/bin/sh
trap exit TERM
trap : HUP
httpd -p "${LISTEN:-80}" -h /bin
until test -e /crash; do sleep 1 & wait; done
exit 3
"""
SHOP = """
services:
  web: {image: app, restart: always, ports: ["8080:80"], environment: {SERVICE_NAME: shop}}
  side: {image: app, network_mode: "service:web", environment: {LISTEN: "81"}}
"""
# The options of containers at whose names nothing listens, and the reasons.
DEAD = {
    "wrong": ("--publish 9002:8080", "does not listen at its published port 8080, but at 80"),
    "inward": ("--publish 9003:80 --env LISTEN=127.0.0.1:80", "only on its loopback address 127.0.0.1"),
}


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        host.run(f"{RUN} --restart always --name old app")
        made = compose_kit.Site(host, tmp_path_factory.mktemp("project"))
        made.install("1.0.0", {"shop/compose.yaml": SHOP}, ["shop"])
        wait_for_consul(host)
        made.wait_for("ok", "serves")
        yield made


@pytest.fixture
def host(site):
    return site.host


def start(host, name, options, image="app"):
    host.run(f"{RUN} --name {name} --env SERVICE_NAME={name} {options} {image}")


def faults(host, item):
    return [each for each in compose_kit.lines_of(host, item) if each["state"] != "ok"]


def places(host, container):
    """Return the name, the address and the port of each service that the agent has for a container."""
    services = json.loads(host.output(f"curl -fsS {ADDRESS}:8500/v1/agent/services"))
    own = (each for ident, each in services.items() if f":{container}:" in ident)
    return [(each["Service"], each["Address"], each["Port"]) for each in own]


def test_a_container_from_before_the_installation_is_named_until_it_resolves(host):
    start(host, "new", "")
    (line,) = faults(host, "container")
    assert (line["state"], line["text"].rpartition(": ")[2]) == ("warn", "old")
    host.run(f"docker rm --force new && {line['remedy'].partition('; ')[0]}", seconds=120)
    assert host.address() in host.output("docker exec old nslookup -type=a consul.service.consul.")
    assert faults(host, "container") == []


def test_a_container_that_has_just_started_is_no_dead_name(host):
    for name, (options, _) in DEAD.items():
        start(host, name, options)
        host.wait_until(f"{DIG} {name}.service.consul | grep -Fx {host.address()}", 15)
    assert faults(host, "services") == []


def test_an_address_that_only_this_host_reaches_is_not_published(host):
    gateway = host.output("docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' bridge")
    for name, address in (("bridged", gateway), ("guarded", ADDRESS)):
        start(host, name, f"--network shop_default --publish {address}:9090:80")
        assert f"{name}: port 80 is published only at {address}, which" in host.output([NAME, "services"])
    start(host, "public", f"--publish {host.address()}:9090:80")
    host.wait_until(lambda: places(host, "public") == [("public", host.address(), 9090)], 15)
    assert places(host, "bridged") == places(host, "guarded") == []
    host.run("docker rm --force bridged guarded public")


def test_a_container_in_the_hosts_network_is_published_at_the_users_port(host):
    compose_kit.load_image(host, "exposing", PROGRAM, "EXPOSE 80")
    start(host, "direct", "--network host --publish 3000:3000 --env LISTEN=3000", "exposing")
    host.wait_until(lambda: places(host, "direct") == [("direct", host.address(), 3000)], 15)
    host.run("curl -fsS --output /dev/null direct.service.consul:3000/app && docker rm --force direct")


def test_a_port_is_followed_through_changes_of_the_containers_networks(host):
    start(host, "moving", "--publish 80")
    host.run("docker network create other")
    for change in ("connect other", "disconnect bridge", "connect bridge", "disconnect other"):
        host.run(f"docker network {change} moving")
        port = int(host.output("docker port moving 80").splitlines()[0].rpartition(":")[2])
        host.wait_until(lambda port=port: places(host, "moving") == [("moving", host.address(), port)], 2)
        host.run(f"curl -fsS --max-time 5 --output /dev/null {host.address()}:{port}/app")
    host.run("docker rm --force moving && docker network rm other")


def test_services_has_the_output_of_a_check_that_has_never_passed(host):
    start(host, "typo", "--publish 80 --label SERVICE_CHECK_HTTP=/helth --label SERVICE_CHECK_INTERVAL=1s")
    for options in ("", "--all", "--all typo"):
        host.wait_until(f"{NAME} services {options} | grep 'typo.*/helth: 404'", 15)
    host.run("docker rm --force typo")


def test_a_stop_is_told_from_a_crash_after_a_signal(site, host):
    host.run(f"systemctl restart {UNIT}", seconds=120)
    site.wait_for("ok", "serves")
    host.run("docker stop shop-side-1")
    assert site.wait_for("broken", "somebody has stopped shop-side-1")["code"] == "application-stopped"
    host.run("docker start shop-side-1 && docker kill --signal HUP shop-web-1")
    host.run("docker exec shop-web-1 mkdir /crash")
    line = site.wait_for("broken", "exited with 3")
    assert (line["code"], "somebody" in line["text"]) == ("", False)


def test_a_setting_that_is_not_applied_is_named_and_the_guard_is_not_blamed(host):
    inside = "nsenter --net --target $(docker inspect --format {{.State.Pid}} old)"
    write = f"{inside} curl -s -o /dev/null -w '%{{http_code}}' -X PUT -d x http://{ADDRESS}:8500/v1/kv/key || :"
    host.run([NAME, "set", "--no-apply", "CONSUL_ACCESS=read"])
    for step in (":", f"systemctl restart {NAME}-guard"):
        host.run(step)
        (line,) = faults(host, "settings")
        assert (line["text"], faults(host, "guard")) == ("changed, but not applied yet: CONSUL_ACCESS", [])
    assert host.output(write) == "200"
    host.run(line["remedy"], check=False, seconds=120)
    host.wait_until(lambda: host.output(write) == "403", 30)
    assert faults(host, "settings") == faults(host, "guard") == []


def test_a_name_at_which_nothing_listens_is_a_warning_until_its_remedy_is_followed(host):
    host.wait_until(lambda: len(faults(host, "services")) == len(DEAD), 150)
    lines = {each["text"].split()[0]: each for each in faults(host, "services")}
    for name, (_, reason) in DEAD.items():
        assert (lines[name]["state"], reason in lines[name]["text"]) == ("warn", True)
    host.run("docker exec wrong httpd -p 8080 -h /bin")
    assert "SERVICE_80_IGNORE=1" in lines["inward"]["remedy"]
    host.run("docker rm --force inward")
    start(host, "inward", f"{DEAD['inward'][0]} --env SERVICE_80_IGNORE=1")
    host.wait_until(lambda: places(host, "inward") == [], 15)
    assert faults(host, "services") == []
