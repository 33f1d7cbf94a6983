"""The same request gets the same answer as from Traefik's Docker provider, or `services` has a reason and a remedy.

The containers run on host-2, beside the control. Traefik with the catalogue runs on host-1, as the guide starts it.
Each exists a second time with `exposedByDefault`, and each is asked from the other host.
"""

import json
import re
import shlex
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support import members
from tests.support.containers import application
from tests.support.documented import steps
from tests.support.machines.hosts import image_tar
from tests.support.packages import NAME

pytestmark = [
    pytest.mark.long,
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.timeout(900),
    pytest.mark.needs("micromamba"),
]
HERE = Path(__file__).parent
COMPOSE = "docker compose --project-name many --file traefik_labels.yaml"
USERS = "admin:{SHA}made-up"
OWN_LABELS = {
    "enable": "true",
    "http.middlewares.to-https.redirectscheme.scheme": "https",
    "http.middlewares.frame.headers.customresponseheaders.X-Robots-Tag": "none",
    "http.middlewares.staff.basicauth.users": USERS,
    "http.routers.dashboard.rule": "Host(`dashboard.example`)",
    "http.routers.dashboard.service": "api@internal",
    "http.routers.old.rule": "Host(`old.example`)",
    "http.routers.old.middlewares": "to-https",
    "http.routers.ping.rule": "Host(`ping.example`)",
    "http.services.traefik.loadbalancer.server.port": "8080",
}
OPTIONS = "--publish 2222:2222 --publish 5300:5300/udp --volume /root/file.yml:/file.yml:ro " + shlex.join(
    f"--label=traefik.{name}={value}" for name, value in OWN_LABELS.items()
)
ADDITIONS = {
    "entryPoints:\n": 'api: {}\nping: {}\nentryPoints:\n  ssh: {address: ":2222"}\n  dns: {address: ":5300/udp"}\n',
    "providers:\n": "providers:\n  file: {filename: /file.yml}\n",
}
CONTROL = "--network many_default --add-host host.docker.internal:host-gateway -v /run/docker.sock:/var/run/docker.sock"
UDP = (
    "import socket, sys; link = socket.socket(type=socket.SOCK_DGRAM); link.settimeout(2);"
    "link.sendto(b'?', (sys.argv[1], 5300)); print(link.recv(99).decode())"
)
SHOWN = "%{http_code} %header{location} %header{x-robots-tag} %header{set-cookie}"
OFF, REFUSED = "404 page not found 404", "Forbidden 403"


class Case(NamedTuple):
    """A request, and the control's answer. If ours is another, the container's reason in `services`."""

    request: str
    answer: str
    ours: str = ""
    reason: str = ""


CASES = [
    Case("one.example", "one:80/ 200"),
    Case("two.example", "two:80/ 200"),
    Case("git.example", "git:3000/ 200"),
    Case("TCP", "git:22/ 200"),
    Case("UDP", "dns:53/udp"),
    Case("s3.example", "store:9000/ 200"),
    Case("console.example", "store:9001/ 200"),
    Case("files.example", "cloud:80/ 200 noindex, nofollow"),
    Case("cloud.example/.well-known/caldav", "Found 302 http://cloud.example/dav/"),
    Case("api.example/v1/users", "api:80/users by-label 200"),
    Case("https://secure.example", "secure:80/ 200"),
    Case("pages.example/broken", "pages:80/sorry 503"),
    Case("checked.example", "checked:80/ 200"),
    Case("probed.example", "probed:80/ 200"),
    Case("unprobed.example", "unprobed:80/ 200", OFF, 'add ports: ["8081"]'),
    Case("twins.example", "twins:80/ 200", OFF, "publish that port at the same fixed one"),
    Case("sticky.example", "sticky:80/ 200 visit"),
    Case("metrics.example", "metrics:80/ 200", OFF, 'add ports: ["80"]'),
    Case("inner.example", "inner:8080/ 200", OFF, 'add ports: ["8080"]'),
    Case("hidden.example", OFF),
    Case("digit.example", "digit:80/ 200"),
    Case("capital.example", "capital:80/ 200"),
    Case("word.example", OFF, OFF, "write true or false"),
    Case("root.example", OFF, OFF, "write traefik. in lower case"),
    Case("ruleless-many", "ruleless:80/ 200", OFF, "add a router with a rule"),
    Case("ignored.example", "ignored:80/ 200", OFF, "set SERVICE_NAME instead"),
    Case("tunnelled.example", "tunnelled:7000/ 200"),
    Case("portless.example", OFF, OFF, "add the label traefik.http.services.NAME.loadbalancer.server.port"),
    Case("closed.example", "closed:7001/ 200", OFF, 'add ports: ["7001"] to the Compose service of many-tunnel-1'),
    Case("home.example", "home:8123/ 200"),
    Case("protected.example", "protected:80/ 200"),
    Case("asking.example", "asking:80/ 200", "500", "write NAME.service.consul:PORT"),
    Case("itself.example", "itself:80/ 200"),
    Case("relay.example", "sso:9091/ 200", OFF, "write NAME.service.consul:PORT"),
    Case("moved.example", "Found 302 https://moved.example/"),
    Case("old.example", "Found 302 https://old.example/"),
    Case("ping.example/ping", "OK 200"),
    Case("dashboard.example/api/entrypoints/none", '{"message":"entry point not found: none"} 404'),
    Case("admin.example", "401 Unauthorized 401", OFF, "call it gate@file"),
    Case("vault.example", "vault:80/ 200"),
    Case("vault.example/admin", "401 Unauthorized 401", REFUSED, "call it vault@file"),
    Case("blog.example/admin", "401 Unauthorized 401", REFUSED, "passes the middleware staff"),
    Case("wiki.example/admin", "wiki:80/admin 200 none"),
]
# With exposedByDefault, Traefik gives a service without tags a route for its name.
UNEXPOSED = ("named", "named-many", "metrics", "echo-9100", "hidden.example")


class Proxies:
    """The two hosts."""

    def __init__(self, first, second):
        self.first, self.second = first, second

    def ours(self, request, port=80):
        """Ask the Traefik that reads Consul's catalogue."""
        return ask(self.second, self.first.address(), request, port)

    def control(self, request, port=80):
        """Ask the Traefik that reads Docker."""
        return ask(self.first, self.second.address(), request, port)

    def reasons(self, case):
        """Return what `services` says of the container that has the request's name."""
        name = re.match(r"\w+", case.request)[0]
        listed = json.loads(self.second.output([NAME, "services", "--json"]))["not_published"]
        return " ".join(each["reason"] for each in listed if each["container"].startswith(f"many-{name}-"))

    def wait_until(self, condition):
        """Wait for a change to arrive."""
        self.first.wait_until(condition, 60, what="the proxies have read the labels")


def ask(host, address, request, port):
    """Return body, status and the headers that labels set; of a cookie only its name."""
    if request == "UDP":
        return host.run(["python3", "-c", UDP, address], check=False).stdout.strip()
    target = f"::{address}:{2222 if request == 'TCP' else port}"
    argv = ["curl", "-sk", "--max-time", "10", "--connect-to", target, "--write-out", f" {SHOWN}", request]
    return " ".join(re.sub(r"=\w+; Path=/", "", host.run(argv, check=False).stdout).split())


def start_proxies(host, *, is_control):
    (block,) = [step.block for step in steps(application.GUIDE) if "--name traefik" in step.block]
    for former, new in ADDITIONS.items():
        block = block.replace(former, new)
    if is_control:
        block = re.sub(r"  consulCatalog:\n(    .*\n)+", "  docker:\n    exposedByDefault: false\n", block)
        block = block.replace("--detach", f"--detach {CONTROL}")
    host.put("/root/file.yml", json.dumps({"http": {"middlewares": {"gate": {"basicAuth": {"users": [USERS]}}}}}))
    host.run(f"cd /root\n{block.replace('--detach', f'--detach {OPTIONS}')}", seconds=60)
    for former, new in {"name traefik": "name exposing", ":80:": ":81:", "Default: false": "Default: true"}.items():
        block = block.replace(former, new)
    host.run(f"mkdir /root/exposing && cd /root/exposing\n{block}", seconds=60)


@pytest.fixture(scope="module")
def proxies(lab, upstream, installer):
    image = application.settled_with_ssh(lab, installer)
    with members.fresh_hosts(lab, image, upstream, "host-1", "host-2") as (first, second):
        members.form([first], [second])
        first.run([NAME, "set", "TAG_LABELS=traefik."])
        # The control's own labels must not help the other proxy.
        second.run([NAME, "set", "TAG_LABELS=traefik.", "REGISTRATOR_OPTIONS=-label com.docker.compose.project"])
        for path in (*HERE.glob("traefik_*.yaml"), HERE.parent / "support/programs/echo_server.py"):
            second.put(f"/root/{path.name}", path.read_bytes())
        # Its program is the host's Python.
        content = image_tar({"empty": b""}, links={"lib": "usr/lib", "lib64": "usr/lib64"})
        application.load(second, "echo", content, '["/usr/bin/python3", "-IS", "/echo_server.py"]')
        second.run(f"cd /root && {COMPOSE} up --detach", seconds=300)
        for host in (first, second):
            application.load_traefik(host)
            start_proxies(host, is_control=host is second)
        made = Proxies(first, second)
        made.wait_until(
            lambda: all(ask("moved.example", port) != OFF for ask in (made.ours, made.control) for port in (80, 81))
        )
        yield made


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.request)
def test_the_answer_is_the_same_or_the_route_is_off_with_a_reason(proxies, case):
    assert proxies.control(case.request) == case.answer
    assert {proxies.ours(case.request) for _ in range(3)} == {case.ours or case.answer}
    if case.reason:
        assert case.reason in proxies.reasons(case)


def test_what_works_has_no_reason_and_no_password_is_in_the_catalogue(proxies):
    listed = json.loads(proxies.second.output([NAME, "services", "--json"]))["not_published"]
    named = {each["container"].split("-")[1] for each in listed}
    assert named == {re.match(r"\w+", case.request)[0] for case in CASES if case.reason}
    assert "traefik: the middleware staff is withheld" in proxies.first.output([NAME, "services"])
    catalogue = proxies.first.output("curl -s 169.254.1.1:8500/v1/catalog/services")
    assert ("to-https" in catalogue, "{SHA}" in catalogue) == (True, False)
    proxies.first.run([NAME, "check"])


def test_by_default_traefik_exposes_nothing_that_the_docker_provider_hides(proxies):
    assert proxies.ours("one.example", 81) == proxies.control("one.example", 81) == "one:80/ 200"
    assert {(proxies.ours(each, 81), proxies.control(each, 81)) for each in UNEXPOSED} == {(OFF, OFF)}


def test_a_disabled_container_never_hides_the_others_of_its_name(proxies):
    """Consul merges the tags of a name in another order each time, and Traefik reads them each second."""
    line = f"curl -s -o /dev/null -w '%{{http_code}}\\n' -H 'Host: one.example' {proxies.first.address()}"
    assert set(proxies.second.output(f"for i in $(seq 20); do {line}; sleep 0.5; done").split()) == {"200"}


def test_a_drain_of_the_proxys_host_serves_nothing_without_its_middlewares(proxies):
    proxies.first.run([NAME, "drain", "--yes"], seconds=60)
    proxies.wait_until(lambda: proxies.ours("moved.example") == OFF)
    assert proxies.ours("wiki.example/admin") == REFUSED
    assert "passes the middleware frame" in proxies.reasons(Case("wiki", ""))
    proxies.first.run([NAME, "undrain"], seconds=60)


@pytest.fixture(scope="module")
def remedied(proxies):
    proxies.second.run(f"cd /root && {COMPOSE} --file traefik_remedies.yaml up --detach", seconds=300)
    return proxies


@pytest.mark.parametrize("case", [case for case in CASES if case.reason], ids=lambda case: case.request)
def test_the_remedy_gives_the_same_answer(remedied, case):
    name = re.match(r"\w+", case.request)[0]
    answer = case.answer if case.answer != OFF else f"{name}:{7002 if name == 'portless' else 80}/ 200"
    remedied.wait_until(lambda: remedied.ours(case.request) == remedied.control(case.request) == answer)
