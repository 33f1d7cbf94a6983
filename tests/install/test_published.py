"""Scenario: a real engine, a real Consul, and between them the package's own program: the catalogue is what runs."""

import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from consul_docker_host.core import run
from consul_docker_host.testbed.speed import scaled
from tests.install.native import native_command
from tests.support.containers.publishing import (
    ENGINE,
    IMAGE,
    ForkyPodmanPublishing,
    NewestPublishing,
    PodmanPublishing,
    Publishing,
    TrixiePodmanPublishing,
    publishing,
)
from tests.support.packages import ADDRESS as GUARDED

pytestmark = pytest.mark.runs_on("debian-13")

HOSTNAME = Path("/proc/sys/kernel/hostname").read_text(encoding="ascii").strip()
ADDRESS = "10.1.2.3"
BURST = 40
HOST_PATH = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
SOON = 3.0
# By the options of `docker run`: the services, each with its name and address, or with what is special about it.
KINDS: dict[str, dict[str, str]] = {
    "--publish 80": {"one:80": "tiny 10.1.2.3"},
    "--publish 127.0.0.1::80": {},
    "--publish 127.0.0.2::80 --publish 81": {"one:81": "tiny-81 10.1.2.3"},
    "--publish 127.0.0.1:7080:80 --publish 80": {"one:80": "tiny 10.1.2.3"},
    "--publish GATEWAY::80": {},
    "--publish [::1]::80": {},
    "--publish [::]::80": {},
    "--expose 80": {},
    "--network none --expose 80": {},
    "--network host --expose 80": {"one:80": "tiny 10.1.2.3 80"},
    "--network host --label SERVICE_PORTS=81,53/udp": {
        "one:53:udp": "tiny-53 10.1.2.3 53",
        "one:81": "tiny-81 10.1.2.3 81",
    },
    "--expose 80 --label SERVICE_NETWORK=NETWORK": {"one:80": "tiny CONTAINER"},
    "--expose 80 --label SERVICE_NETWORK=nowhere": {},
    "--publish 80 --label SERVICE_NAME=a --env SERVICE_NAME=b": {"one:80": "a 10.1.2.3"},
    "--publish 80 --publish 81 --label SERVICE_IGNORE=1 --env SERVICE_70-80_IGNORE=": {"one:80": "tiny-80 10.1.2.3"},
    "--publish 80 --label SERVICE_ALSO=api": {"one:80": "tiny 10.1.2.3", "one:80:name:api": "api 10.1.2.3"},
    "--publish 80 --label 'SERVICE_NAME=a\x1bb'": {},
    "--publish 80 --label SERVICE_REGION=$(printf %0600d 0)": {"one:80": "tiny 10.1.2.3"},
    "--publish 80 --label SERVICE_CHECK_HTTP=@10.0.0.1/": {"one:80": "tiny 10.1.2.3"},
    "--publish 80 --label SERVICE_CHECK_TCP=1 --label SERVICE_CHECK_INTERVAL=often": {"one:80": "tiny 10.1.2.3"},
}


@dataclass(frozen=True, slots=True, kw_only=True)
class World:
    """The host of containers, and the folder of the program's tree."""

    host: Publishing
    folder: Path
    settings: str = ""

    def start(self) -> None:
        """Start the package's own program."""
        argv, variables = self.command("registrar")
        self.host.start("registrar", *argv, environment=variables)

    def command(self, name: str) -> tuple[list[str], dict[str, str]]:
        """Return one of the program's commands and its variables."""
        settings = f"HOST_IP={ADDRESS}\nREGISTRATOR_ENGINE=native\n{self.settings}"
        return native_command(
            self.folder, socket=self.host.socket, consul="127.0.0.1:8500", settings=settings, subcommand=name
        )

    def services(self) -> dict[str, str]:
        """Return the registered services, by their IDs without the host's name."""
        found = self.host.ask("agent/services") or {}
        return {
            name.removeprefix(f"{HOSTNAME}:"): f"{each['Service']} {each['Address']} {each['Port']}"
            for name, each in found.items()
        }

    def running(self) -> dict[str, str]:
        """Return the same of what the engine runs: each container publishes port 80, or nothing."""
        lines = self.host.docker("ps --format '{{.Names}} {{.Ports}}'").splitlines()
        pairs = [(line.split()[0], line.partition("0.0.0.0:")[2].partition("->")[0]) for line in lines]
        return {f"{name}:80": f"tiny {ADDRESS} {port}" for name, port in pairs if port}

    def wait_until_equal(self, seconds: float = SOON) -> None:
        """Wait until Consul has what runs, and nothing else."""
        self.host.wait_until(lambda: self.services() == self.running(), "the catalog is what runs", seconds)


ENGINES = {
    "docker": Publishing,
    "newest docker": NewestPublishing,
    "podman": PodmanPublishing,
    "podman of trixie": TrixiePodmanPublishing,
    "podman of forky": ForkyPodmanPublishing,
}


def in_long_form(*names: str) -> list[object]:
    """Return engines that only the long form runs."""
    return [pytest.param(name, marks=pytest.mark.long) for name in names]


@pytest.fixture(scope="module", params=["docker", *in_long_form(*list(ENGINES)[1:])])
def world(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    """Give a host on which the program runs."""
    with publishing(ENGINES[request.param]) as host:
        made = World(host=host, folder=tmp_path_factory.mktemp("native"))
        made.start()
        yield made


@pytest.fixture(autouse=True)
def nothing_left(world: World) -> Iterator[None]:
    """Remove the containers of each test, and with them their services."""
    yield
    world.host.clear()
    world.host.wait_until(lambda: world.services() == {}, "the services are gone with their containers", 15)


@pytest.mark.parametrize(("options", "expected"), KINDS.items())
def test_a_container_is_published_where_others_reach_it(world: World, options: str, expected: dict[str, str]) -> None:
    network = "podman" if isinstance(world.host, PodmanPublishing) else "bridge"
    # Podman counts its addresses on, past the gateway's third part.
    among = world.host.gateway.rsplit(".", 2)[0]
    places = {"GATEWAY": world.host.gateway, "=NETWORK": f"={network}", "CONTAINER": f"{among}."}
    for word, value in places.items():
        options = options.replace(word, value)
        expected = {name: text.replace(word, value) for name, text in expected.items()}
    if type(world.host) is PodmanPublishing and "--network host --expose" in options:
        expected = {}  # Podman 4 does not show these ports; SERVICE_PORTS names them
    is_at_gateway = world.host.gateway in options
    if is_at_gateway:
        # The bridge of Podman 5 is there only while a container uses it.
        world.host.docker(f"run --detach --name zero {IMAGE}")
    # The second one shows when the first has been looked at.
    world.host.docker(f"run --detach --name one {options} {IMAGE}")
    world.host.docker(f"run --detach --name two --publish 80 {IMAGE}")
    world.host.wait_until(lambda: "two:80" in world.services(), "the next one is published", SOON)
    found = {name: text for name, text in world.services().items() if name != "two:80"}
    if is_at_gateway:
        # Podman 5 fails to remove such a container as the last one of its bridge.
        world.host.docker("rm --force one")
    assert found.keys() == expected.keys()
    assert [found[name].startswith(text) for name, text in expected.items()] == [True] * len(expected), found


def test_a_port_that_does_not_answer_is_registered_only_once_it_does(world: World) -> None:
    world.host.docker(f"run --detach --name one --publish 80 {IMAGE}")
    world.wait_until_equal()
    for change, names in (("pause one", set()), ("unpause one", {"one:80"}), ("rename one other", {"other:80"})):
        world.host.docker(change)
        world.host.wait_until(lambda expected=names: world.services().keys() == expected, change, SOON)  # type: ignore[misc]
    world.host.docker("restart --time 0 other")
    world.wait_until_equal()


@pytest.mark.parametrize("world", ["docker"], indirect=True)  # Podman reports a stop when the container has ended
def test_a_stopping_container_is_taken_out_of_dns(world: World) -> None:
    """Its program takes some seconds to end."""
    world.host.docker(
        f"run --detach --name one --publish 80 {IMAGE} sh -c 'trap \"sleep 5; exit\" TERM; sleep 99 & wait'"
    )
    world.wait_until_equal()
    with subprocess.Popen(["sh", "-c", f"docker --host=unix://{world.host.socket} stop --time 9 one"]):
        world.host.wait_until(lambda: world.services() == {}, "it is left out", SOON)
        assert world.host.docker("ps --quiet"), "it still runs"


@pytest.mark.parametrize("world", ["docker"], indirect=True)  # Podman has these checks run by systemd
def test_health_follows_the_containers_own_check(world: World) -> None:
    check = "--health-cmd '/bin/busybox test -e /well' --health-interval 1s --health-retries 1"
    world.host.docker(f"run --detach --name one --publish 80 {check} {IMAGE}")

    def status() -> str:
        checks = world.host.ask("agent/checks") or {}
        return " ".join(each["Status"] for each in checks.values())

    world.host.wait_until(lambda: status() == "critical", "it is not well", 10)
    world.host.docker("exec one /bin/busybox touch /well")
    world.host.wait_until(lambda: status() == "passing", "it is well", 10)


def test_a_burst_of_starts_and_stops_leaves_no_missing_or_stale_service(world: World) -> None:
    client = world.host.client
    start = f"{client} run --detach --publish 80 --name burst-@ {IMAGE} >/dev/null"
    run = (
        f"seq {BURST} | xargs -P 4 -I @ sh -c '{start}'; {client} rm --force $(seq -f burst-%g 1 2 {BURST}) >/dev/null"
    )
    subprocess.run(["sh", "-c", run], check=True)
    world.wait_until_equal()
    assert len(world.services()) == BURST // 2


@pytest.mark.parametrize("name", ["registrar", "consul", ENGINE])
def test_the_catalog_is_correct_again_after_a_kill(world: World, name: str) -> None:
    """A Consul in memory has lost everything, and an engine has ended what it ran."""
    for container in ("stays", "goes"):
        world.host.docker(f"run --detach --restart always --publish 80 --name {container} {IMAGE}")
    world.wait_until_equal()
    world.host.end(name, is_killed=True)
    if name != ENGINE or isinstance(world.host, PodmanPublishing):
        world.host.docker("rm --force goes")
    {"registrar": world.start, "consul": world.host.start_consul, ENGINE: world.host.start_engine}[name]()
    world.wait_until_equal(15)


@pytest.mark.parametrize("world", ["docker"], indirect=True)
def test_a_project_of_compose_is_published_by_its_names(world: World, tmp_path: Path) -> None:
    project = {"version": "3", "services": {"web": {"image": IMAGE, "ports": ["80"]}, "inner": {"image": IMAGE}}}
    (tmp_path / "compose.json").write_text(json.dumps(project))
    # Compose 2 is a plugin of the docker command. Debian 12 has only Compose 1, which is a command of its own.
    has_plugin = run.run(["docker", "compose", "version"], check=False).returncode == 0
    compose = ["docker", "compose"] if has_plugin else ["docker-compose"]
    client, environment = [*compose, "--file=compose.json"], {"DOCKER_HOST": f"unix://{world.host.socket}"}
    environment["COMPOSE_PROJECT_NAME"] = "shop"
    run.run([*client, "up", "--detach", "--scale", "web=2"], cwd=tmp_path, env=environment, timeout=scaled(60))
    world.host.wait_until(lambda: len(world.services()) == 2, "both containers are published", SOON)
    found = world.host.ask("agent/services").values()
    assert {(each["Meta"]["docker-project"], each["Meta"]["docker-service"]) for each in found} == {("shop", "web")}
    run.run([*client, "down", "--timeout", "0"], cwd=tmp_path, env=environment, timeout=scaled(60))


@pytest.mark.parametrize("world", ["docker"], indirect=True)
def test_tasks_of_swarm_are_published_where_they_run(world: World) -> None:
    """Only ports of the mode "host" belong to a task; those of the mode "ingress" are those of every host."""
    world.host.docker("swarm init --advertise-addr 127.0.0.1 --listen-addr 127.0.0.1")
    publish = "--publish mode=host,target=80"
    world.host.docker(f"service create --detach --name front --replicas 2 {publish} --network bridge {IMAGE}")
    try:
        world.host.wait_until(lambda: len(world.services()) == 2, "both tasks are published", 20)
        found = world.host.ask("agent/services").values()
        assert {(each["Service"], each["Meta"]["docker-service"]) for each in found} == {(IMAGE, "front")}
        world.wait_until_equal()
        world.host.docker("service scale --detach front=1")
        world.host.wait_until(lambda: len(world.services()) == 1, "the other one is gone", 20)
    finally:
        world.host.docker("swarm leave --force")


def test_maintenance_ends_only_by_its_administrator(world: World) -> None:
    """Whoever stops a container that ends at once takes it out of DNS some seconds before."""
    world.host.docker(f"run --detach --name one --publish 80 {IMAGE}")
    world.wait_until_equal()
    url = f"http://127.0.0.1:8500/v1/agent/service/maintenance/{HOSTNAME}:one:80?enable=true"
    run.run(world.host.inside("curl", "--silent", "--fail", "--request", "PUT", url))
    world.host.docker(f"run --detach --name two --publish 80 {IMAGE}")
    world.wait_until_equal()
    assert [each["Status"] for each in (world.host.ask("agent/checks") or {}).values()] == ["critical"]


# Docker reads its file when it starts, on booted machines.
@pytest.mark.parametrize("world", ["podman", *in_long_form("podman of trixie", "podman of forky")], indirect=True)
def test_one_command_gives_podmans_containers_our_dns(world: World) -> None:
    host, (argv, variables) = world.host, world.command("podman-dns")
    limits = (host.folder / "containers.conf").read_text()
    subprocess.run([*argv, "on"], env=variables | {"PATH": os.defpath}, check=True)
    (made,) = (Path(variables["CONSUL_DOCKER_HOST_ROOT"]) / "etc/containers/containers.conf.d").iterdir()
    settings = made.read_text().partition("[containers]\n")[2]
    (host.folder / "containers.conf").write_text(limits + settings)
    assert host.docker(f"run --rm {IMAGE} cat /etc/resolv.conf").endswith("nameserver 127.0.0.1")
    assert host.docker(f"run --rm --dns 192.0.2.1 {IMAGE} cat /etc/resolv.conf").endswith("nameserver 192.0.2.1")
    (host.folder / "containers.conf").write_text(limits)


@pytest.mark.parametrize("world", in_long_form("podman of trixie", "podman of forky"), indirect=True)
def test_containers_on_a_network_of_podman_reach_the_guarded_address(world: World, tmp_path: Path) -> None:
    """The guard finds the bridge in Podman's files, and the name server that Podman gives them asks ours."""
    # In the registrar's tree the address is 127.0.0.1.
    host, (_, variables) = world.host, native_command(tmp_path, socket=tmp_path / "none", consul=f"{GUARDED}:8500")
    root = Path(variables["CONSUL_DOCKER_HOST_ROOT"])

    def guard(action: str) -> None:
        script = root / "usr/lib/consul-docker-host/guard"
        subprocess.run(["ip", "netns", "exec", host.netns, script, action], env=variables | HOST_PATH, check=True)

    def knock(network: str) -> str:
        """Nobody listens there, so whoever is let in is refused."""
        return host.docker(f"run --rm --network {network} {IMAGE} nc -w 2 {GUARDED} 8500 2>&1 || true")

    run.run(["ip", "-n", host.netns, "address", "add", f"{GUARDED}/32", "dev", "lo"])
    host.docker("network create --interface-name apps shop")
    host.docker(f"run --detach --name stays --network shop {IMAGE}")
    guard("up")
    assert "refused" in knock("podman")
    assert "timed out" in knock("shop")
    (root / "etc/containers").mkdir(exist_ok=True)
    (root / "etc/containers/networks").symlink_to(host.folder / "networks")
    guard("heal")
    assert "refused" in knock("shop")

    names = ("--address=/service.consul/192.0.2.7", "--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--pid-file")
    host.start("dnsmasq", "dnsmasq", "--keep-in-foreground", "--bind-interfaces", f"--listen-address={GUARDED}", *names)
    limits = (host.folder / "containers.conf").read_text()
    (host.folder / "containers.conf").write_text(f'{limits}dns_servers = ["{GUARDED}"]\n')
    question = f"run --rm --network shop {IMAGE} nslookup -type=a web.service.consul"
    host.wait_until(lambda: "192.0.2.7" in host.docker(question), "the name is found", 10)
    (host.folder / "containers.conf").write_text(limits)
    host.end("dnsmasq")
    host.docker("rm --force stays")
    guard("down")


def test_a_template_reads_the_real_container(world: World) -> None:
    tags = 'h-{{.Config.Hostname}},{{slice .ID 0 12}},{{(index .NetworkSettings.Ports "80/tcp" 0).HostPort}}'
    ident = world.host.docker(
        f"run --detach --name one --hostname box7 --publish 7080:80 -l 'SERVICE_TAGS={tags}' {IMAGE}"
    )
    world.host.wait_until(lambda: "one:80" in world.services(), "it is published", SOON)
    (service,) = world.host.ask("agent/services").values()
    assert service["Tags"] == ["h-box7", ident[:12], "7080"]


def test_services_lists_unregistered_containers_with_the_reason(world: World) -> None:
    world.host.docker(f"run --detach --name one --publish 127.0.0.1::80 --publish 81 {IMAGE}")
    world.host.wait_until(lambda: "one:81" in world.services(), "it is published", SOON)
    argv, variables = world.command("services")
    done = subprocess.run(world.host.inside(*argv, "--json"), env=variables, capture_output=True, text=True, check=True)
    found = json.loads(done.stdout)
    (service,) = found["services"]
    assert (service["container"], service["service"], service["is_registered"]) == ("one", "tiny-81", True)
    (left,) = found["not_published"]
    assert left == {
        "container": "one",
        "reason": "port 80 is published only at 127.0.0.1, which other hosts do not reach",
    }
