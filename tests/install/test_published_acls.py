"""A real server and client of Consul get ACLs, and the registrar a token and then another: its services stay in DNS.

The agent writes a service into the catalogue with the token that it was registered with. Docker is a mock.
"""

import http.client
import json
import subprocess
import threading
import uuid
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

import pytest

from consul_docker_host.core import run
from consul_docker_host.testbed.consul_binary import VERSION, consul_binary
from host_program.consul import releases
from host_program.system import dns_client, netns
from tests.host.conftest import COMMAND, FakeHost, render
from tests.host.healthy import HealthyHost, make_healthy
from tests.install.registrator_kinds import HOSTNAME, container
from tests.support.containers.publishing import Publishing, publishing
from tests.support.packages import ADDRESS
from tests.support.programs.registrator import World, running_world

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

MANAGEMENT = str(uuid.uuid4())
WEB = f"{HOSTNAME}:web:80"
SECRET = "made-up-password"  # noqa: S105
OFF = {"grpc": -1, "grpc_tls": -1, "serf_wan": -1}
AGENTS: dict[str, dict[str, Any]] = {
    "server": {
        "server": True,
        "bootstrap": True,
        "ports": {**OFF, "http": 9500, "dns": -1, "serf_lan": 9301},
        "performance": {"raft_multiplier": 1},
    },
    "client": {"client_addr": f"127.0.0.1 {ADDRESS}", "ports": OFF, "retry_join": ["127.0.0.1:9301"]},
}


class Empty(Publishing):
    """A network without an agent."""

    def start_consul(self) -> None:
        """Leave the agents to the tests."""


@dataclass(kw_only=True)
class Cluster:
    """Two agents in one network, and the host of the client."""

    network: Publishing
    healthy: HealthyHost
    tokens: dict[str, dict[str, str]] = field(default_factory=dict)

    def api(self, path: str, body: object = None, *, method: str = "", port: int = 8500) -> Any:
        """Send a request with the management token, and return its JSON; None if it fails."""

        def send() -> Any:
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=20)) as link:
                verb = method or ("GET" if body is None else "PUT")
                link.request(verb, f"/v1/{path}", json.dumps(body), {"X-Consul-Token": MANAGEMENT})
                answer = link.getresponse()
                return json.loads(answer.read() or "true") if answer.status == 200 else None

        try:
            return netns.inside(f"/run/netns/{self.network.netns}", send)
        except OSError:
            return None

    def resolves(self, name: str) -> bool:
        """Return whether the client's DNS has the service."""
        path = f"/run/netns/{self.network.netns}"
        reply = netns.inside(path, lambda: dns_client.ask(ADDRESS, 8600, f"{name}.service.consul", seconds=10))
        return reply is not None and reply.is_known

    def start(self, name: str, **more: object) -> None:
        """Start an agent, and wait until it has a leader."""
        folder = self.network.folder
        own = {"node_name": name, "bind_addr": "127.0.0.1", "data_dir": f"{folder}/{name}", "log_level": "warn"}
        (folder / f"{name}.json").write_text(json.dumps(AGENTS[name] | own | {"disable_update_check": True} | more))
        self.network.start(name, str(consul_binary()), "agent", f"-config-file={folder}/{name}.json")
        port = AGENTS[name]["ports"].get("http", 8500)
        self.network.wait_until(lambda: self.api("catalog/nodes", port=port), f"the {name} has a leader")

    def start_client(self) -> None:
        """Start the client with ACLs."""
        tokens = {name: self.tokens[name]["SecretID"] for name in ("agent", "dns")}
        if not releases.has(VERSION, releases.DNS_TOKEN):
            tokens["default"] = tokens.pop("dns")
        self.start("client", acl={"enabled": True, "default_policy": "deny", "tokens": tokens})

    def make_token(self, name: str) -> None:
        """Create a token of a shipped policy, and write it into its file."""
        rules = self.healthy.host.read(f"usr/share/consul-docker-host/policies/{name}.hcl")
        self.api("acl/policy", {"Name": name, "Rules": rules}, port=9500)
        self.tokens[name] = self.api("acl/token", {"Policies": [{"Name": name}]}, port=9500)
        self.healthy.host.write(f"etc/{name}.token", self.tokens[name]["SecretID"]).chmod(0o600)

    def configure(self, *tokens: str, options: str = "") -> None:
        """Name the files of these tokens in the host's settings."""
        lines = "".join(f"{name.upper()}_TOKEN_FILE=/etc/{name}.token\n" for name in tokens)
        self.healthy.host.configure(f"HOST_IP=10.1.2.3\nREGISTRATOR_OPTIONS='{options}'\n{lines}")

    def restart_registrar(self) -> None:
        """Start the registrar with the present settings, as `apply` does."""
        if "registrar" in self.network.processes:
            self.network.end("registrar")
        argv = ["python3", "-ISB", str(self.healthy.host.root / "usr/lib/consul-docker-host"), "registrar"]
        self.network.start("registrar", *argv, environment={"CONSUL_DOCKER_HOST_ROOT": str(self.healthy.host.root)})

    def command(self, *arguments: str) -> str:
        """Return the output of one of the host's commands."""
        variables = [f"{name}={value}" for name, value in self.healthy.environment.items()]
        argv = self.network.inside("env", "-i", *variables, str(self.healthy.host.root / COMMAND), *arguments)
        return subprocess.run(argv, capture_output=True, text=True, check=False).stdout

    def states(self) -> dict[str, str]:
        """Return what `services` shows of each container."""
        return {row["container"]: row["state"] for row in json.loads(self.command("services", "--json"))["services"]}

    def finding(self) -> dict[str, str]:
        """Return what `check` reports of the registrar."""
        return next(
            each for each in json.loads(self.command("check", "--json"))["links"] if each["name"] == "registrator"
        )

    def health(self) -> dict[str, tuple[str, int]]:
        """Return the status of each check of the containers in the catalogue, and when it was created there."""
        checks = self.api("health/node/client") or ()
        return {each["CheckID"]: (each["Status"], each["CreateIndex"]) for each in checks if each["ServiceID"]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Give a cluster without ACLs: "web" reports its health itself, "sick" fails its check, and "plain" has none."""
    folder, world = tmp_path_factory.mktemp("acls"), World()
    variables = {
        "web": ["SERVICE_CHECK_TTL=1h", f"SERVICE_HMAC={SECRET}"],
        "sick": ["SERVICE_CHECK_TTL=1h"],
        "plain": [],
    }
    for name, own in variables.items():
        world.containers[name] = container(f"SERVICE_NAME={name}", *own) | {"Id": name, "Name": f"/{name}"}
    healthy = make_healthy(FakeHost(root=render(folder / "root"), fakes=folder / "fakes"))
    with publishing(Empty, has_engine=False) as network, running_world(world, folder) as (socket, _):
        run.run(["ip", "-n", network.netns, "address", "add", f"{ADDRESS}/32", "dev", "lo"])
        (healthy.host.root / "run/docker.sock").symlink_to(socket)
        made = Cluster(network=network, healthy=healthy)
        for name in AGENTS:
            made.start(name)
        yield made


def test_a_secret_that_was_published_leaves_the_catalogue(cluster: Cluster) -> None:
    cluster.configure(options="-env-meta all")
    cluster.restart_registrar()
    cluster.network.wait_until(lambda: SECRET in str(cluster.api("catalog/service/web")), "it is published", 15)
    assert cluster.api(f"agent/check/pass/service:{WEB}", {})
    cluster.configure()
    cluster.restart_registrar()
    cluster.network.wait_until(lambda: SECRET not in str(cluster.api("catalog/service/web")), "it is gone", 15)
    assert cluster.resolves("web")
    for output in (cluster.command("services"), cluster.command("services", "--json")):
        assert "left out SERVICE_HMAC" in output
        assert SECRET not in output
    assert cluster.states() == {"plain": "registered", "sick": "not in DNS", "web": "registered"}


def test_services_that_acls_keep_out_of_the_catalogue_are_named(cluster: Cluster) -> None:
    for name in ("registrar", "client"):
        cluster.network.end(name)
    cluster.network.wait_until(lambda: cluster.api("catalog/service/web", port=9500) == [], "the client has left")
    cluster.network.end("server")
    acl = {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": MANAGEMENT, "agent": MANAGEMENT}}
    cluster.start("server", acl=acl)
    for name in ("agent", "dns", "registrator"):
        cluster.make_token(name)
    cluster.start_client()
    cluster.network.wait_until(lambda: cluster.api("catalog/node/client"), "the client is in the catalog")
    cluster.configure("agent", "dns", "registrator")
    assert not cluster.resolves("web")
    assert set(cluster.states().values()) == {"agent only"}
    finding = cluster.finding()
    assert (finding["state"], WEB in finding["text"]) == ("warn", True), finding
    assert "systemctl restart consul-docker-host-registrator.service" in finding["remedy"]


def test_the_registrar_restores_the_services_with_their_health(cluster: Cluster) -> None:
    cluster.restart_registrar()
    cluster.network.wait_until(lambda: cluster.resolves("web") and cluster.resolves("plain"), "they are in DNS", 5)
    cluster.network.wait_until(lambda: cluster.api("catalog/service/sick"), "the last one is in the catalog", 5)
    assert not cluster.resolves("sick")
    hidden = "1 not in DNS, because of a critical check or a maintenance"
    assert cluster.finding()["text"].startswith(f"3 of 3 services are in Consul; {hidden}; 1 ports or settings left")


def test_a_new_token_changes_neither_dns_nor_health_nor_a_maintenance(cluster: Cluster) -> None:
    assert cluster.api(f"agent/service/maintenance/{HOSTNAME}:plain:80?enable=true", {})
    before, former = cluster.health(), cluster.tokens["registrator"]
    assert sorted(status for status, _ in before.values()) == ["critical", "critical", "passing"]

    def versions() -> list[int]:
        return [cluster.api(f"catalog/service/{name}")[0]["ModifyIndex"] for name in ("web", "sick", "plain")]

    last, end, answers = max(versions()), threading.Event(), set[tuple[bool, ...]]()

    def watch() -> None:
        while not end.wait(0.01):
            answers.add(tuple(map(cluster.resolves, ("web", "sick", "plain"))))

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        cluster.make_token("registrator")
        cluster.network.wait_until(lambda: min(versions()) > last, "all are registered again", 15)
        cluster.network.wait_until(lambda: "renewal" not in str(cluster.api("catalog/node/client")), "no trace", 5)
    finally:
        end.set()
        watcher.join()
    assert answers == {(True, False, False)}
    assert cluster.health() == before
    # The client leaves the catalogue when it stops, and then has only the tokens that it has stored.
    assert cluster.api(f"acl/token/{former['AccessorID']}", method="DELETE")
    for name in ("registrar", "client"):
        cluster.network.end(name)
    cluster.network.wait_until(lambda: not cluster.api("catalog/service/web", port=9500), "the client has left")
    cluster.start_client()
    cluster.network.wait_until(lambda: cluster.resolves("web"), "it is in DNS with the new token")


def test_a_token_that_may_not_read_the_catalogue_raises_no_alarm(cluster: Cluster) -> None:
    cluster.configure("registrator")
    assert cluster.states()["web"] == "unverified"
    finding = cluster.finding()
    assert (finding["state"], "the catalog cannot be read" in finding["text"]) == ("ok", True), finding
