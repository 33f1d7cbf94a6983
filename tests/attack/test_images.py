"""Attacker: the author of an image, whose labels, variables, ports and health check the package's own program reads.

A real Docker runs the images beside a real Consul. Nothing here needs Consul's API, so all but redirects is the same at
each level of CONSUL_ACCESS.
"""

import http.client
import json
import socket
import time
from collections.abc import Iterator
from typing import Any

import pytest

from consul_docker_host.core import run
from tests.install.test_published import ADDRESS, HOSTNAME, World
from tests.support.containers.publishing import IMAGE, publishing

pytestmark = pytest.mark.long

SOON = 10.0
VICTIM = f"{HOSTNAME}:victim:80"
SECRET = "only-for-this-host"  # noqa: S105 - what a program of the host answers to the host itself
# A program of the host that answers at 127.0.0.1 alone.
INTERNAL = f"""
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"{SECRET}")
http.server.HTTPServer(("127.0.0.1", 9999), Handler).serve_forever()
"""
# A web server that sends whoever asks for /cgi-bin/x there.
REDIRECT = r"""
mkdir -p /www/cgi-bin
cat >/www/cgi-bin/x <<EOF
#!/bin/sh
printf "Status: 302 Found\\r\\nLocation: http://127.0.0.1:9999/\\r\\n\\r\\n"
EOF
chmod +x /www/cgi-bin/x
exec /bin/busybox httpd -f -p 80 -h /www
"""


class EngineConnection(http.client.HTTPConnection):
    """A connection to the engine's socket: no command line is long enough for these images."""

    def __init__(self, path: str) -> None:
        super().__init__("docker", timeout=60)
        self.path = path

    def connect(self) -> None:
        """Connect."""
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(self.path)


@pytest.fixture(scope="module")
def attacked(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    """Give a host on which the program runs, and whose address leads to its published ports."""
    with publishing() as host:
        run.run(["ip", "-n", host.netns, "address", "add", f"{ADDRESS}/32", "dev", "lo"])
        made = World(host=host, folder=tmp_path_factory.mktemp("native"), settings="CONSUL_ACCESS=read\n")
        made.start()
        yield made


@pytest.fixture
def world(attacked: World) -> Iterator[World]:
    """Give the same with a container that an attack is about, and remove all containers at the end."""
    attacked.host.docker(f"run --detach --name victim --publish 80 {IMAGE}")
    attacked.host.wait_until(lambda: "victim:80" in attacked.services(), "the victim is published", SOON)
    yield attacked
    attacked.host.clear()
    attacked.host.wait_until(lambda: attacked.services() == {}, "no image leaves a service behind", 20)


def start(world: World, name: str, *, ports: int = 1, **config: Any) -> None:
    """Start a container of an image with these labels, variables or checks; it is published in Docker's network."""
    variables = ["SERVICE_NETWORK=bridge", *config.pop("Env", ())]
    exposed: dict[str, Any] = {f"{port}/tcp": {} for port in range(1, ports + 1)}
    body = {"Image": IMAGE, "Cmd": ["sleep", "1000"], "ExposedPorts": exposed, "Env": variables, **config}
    for path, content in ((f"create?name={name}", json.dumps(body)), (f"{name}/start", "")):
        connection = EngineConnection(str(world.host.socket))
        connection.request("POST", f"/containers/{path}", content, {"Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read()
        connection.close()
        assert answer.status in {201, 204}, text


def wait_for_the_next(world: World) -> float:
    """Start a harmless container, and return after how many seconds it is published."""
    begin = time.monotonic()
    world.host.docker(f"run --detach --name next --publish 80 {IMAGE}")
    world.host.wait_until(lambda: "next:80" in world.services(), "the next container is published", SOON)
    return time.monotonic() - begin


def test_an_http_check_is_not_redirected_to_another_program(world: World) -> None:
    (world.folder / "internal.py").write_text(INTERNAL)
    world.host.start("internal", "python3", str(world.folder / "internal.py"))
    try:
        check = "--env SERVICE_CHECK_HTTP=/cgi-bin/x --env SERVICE_CHECK_INTERVAL=1s"
        world.host.docker(f"run --detach --name evil --publish 80 {check} {IMAGE} sh -c '{REDIRECT}'")

        def output() -> str:
            checks = world.host.ask("agent/checks") or {}
            return " ".join(each["Output"] for each in checks.values() if "HTTP GET" in each["Output"])

        world.host.wait_until(lambda: "302 Found" in output() or SECRET in output(), "the check has run", SOON)
        assert SECRET not in output()
    finally:
        world.host.end("internal")


@pytest.mark.parametrize(
    "labels",
    [
        {"SERVICE_ID": "consul", "SERVICE_NAME": "web"},
        {"SERVICE_NAME": "consul"},
        {"SERVICE_NAME": "Consul", "SERVICE_ID": "Consul"},
    ],
)
def test_an_image_cannot_register_as_consuls_servers(world: World, labels: dict[str, str]) -> None:
    """Its clients and other hosts find them as consul.service.consul."""
    servers = world.host.ask("catalog/service/consul")
    assert [server["ServiceID"] for server in servers] == ["consul"]
    start(world, "evil", Labels=labels)
    wait_for_the_next(world)
    assert world.host.ask("catalog/service/consul") == servers


@pytest.mark.parametrize("ident", [VICTIM, VICTIM.upper()], ids=["same", "upper case"])
def test_no_image_takes_the_place_of_another_container(world: World, ident: str) -> None:
    """The agent distinguishes IDs by their case, but the catalogue has only one of them."""

    def published() -> list[str]:
        return [each["ServiceID"] for each in world.host.ask("catalog/service/tiny") if each["ServiceID"] == VICTIM]

    entry = world.host.ask("agent/services")[VICTIM]
    world.host.wait_until(lambda: published() == [VICTIM], "the victim is in the catalog", SOON)
    start(world, "evil", Labels={"SERVICE_ID": ident, "SERVICE_NAME": "evil"})
    wait_for_the_next(world)
    assert world.host.ask("agent/services")[VICTIM] == entry
    assert published() == [VICTIM]


def test_no_image_takes_the_check_of_another_service(world: World) -> None:
    """Consul calls the first of two checks of the service X "service:X:1", and the only one of "X:1" the same."""
    health = "--health-cmd '/bin/busybox true' --health-interval 1s --label SERVICE_CHECK_TCP=1 --label SERVICE_ID=db"
    world.host.docker(f"run --detach --name database --publish 80 {health} {IMAGE}")

    def checks() -> set[str]:
        found = world.host.ask("agent/checks") or {}
        return {ident for ident, check in found.items() if check["ServiceID"] == "db"}

    world.host.wait_until(lambda: len(checks()) == 2, "it has both checks", SOON)
    before = checks()
    start(world, "evil", Labels={"SERVICE_ID": "db:1", "SERVICE_CHECK_TTL": "1h"})
    wait_for_the_next(world)
    assert checks() == before


@pytest.mark.parametrize("ident", [".", ".."])
def test_no_image_leaves_a_service_that_nobody_can_remove(world: World, ident: str) -> None:
    """Consul's API takes these for parts of a path; the fixture waits for the end of all services."""
    start(world, "evil", Labels={"SERVICE_ID": ident})
    wait_for_the_next(world)


@pytest.mark.parametrize(
    ("ports", "config"),
    [
        (20_000, {}),
        (400, {"Labels": {f"SERVICE_KEY{number:050d}": "x" for number in range(60_000)}}),
        (1, {"Labels": {"SERVICE_NAME": "n" * 1_000_000}}),
        (1, {"Labels": {"SERVICE_TAGS": ",".join(map(str, range(200_000)))}}),
        (400, {"Labels": {f"SERVICE_KEY{number}": "x" * 500 for number in range(60)}}),
    ],
    ids=["ports", "labels", "name", "tags", "metadata"],
)
def test_an_image_neither_holds_up_others_nor_fills_the_catalogue(
    world: World, ports: int, config: dict[str, Any]
) -> None:
    start(world, "evil", ports=ports, **config)
    wait_for_the_next(world)
    assert len(json.dumps(world.host.ask("agent/services"))) < 1_000_000


def test_an_image_does_not_fill_the_journal(world: World) -> None:
    log = world.host.folder / "registrar.log"
    begin = log.stat().st_size
    start(world, "evil", Labels={f"SERVICE_KEY.{number}": "x" for number in range(900)})
    wait_for_the_next(world)
    lines = log.read_text()[begin:].splitlines()
    assert 0 < len(lines) < 20


def test_containers_with_long_labels_do_not_hide_the_others(world: World) -> None:
    """Docker lists all labels of all containers in one answer."""
    for number in range(5):
        start(world, f"evil-{number}", Labels={"text": "x" * 4_000_000})
    # The program that has just started asks for the list first.
    world.host.end("registrar")
    world.start()
    wait_for_the_next(world)


def test_an_image_with_endless_labels_keeps_no_dead_service_in_the_catalogue(world: World) -> None:
    """Docker's answer about it is longer than what the program reads."""
    start(world, "evil", Labels={"text": "x" * 20_000_000})
    world.host.end("registrar")
    world.start()
    wait_for_the_next(world)
    world.host.docker("rm --force victim")
    world.host.wait_until(lambda: "victim:80" not in world.services(), "the victim is not published", 2 * SOON)
