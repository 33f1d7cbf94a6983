"""Registrator without its image: the stand-in's program, and a Docker and a Consul of a few lines for either."""

import contextlib
import http.server
import json
import queue
import re
import socketserver
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from consul_docker_host.core.workspace import built_once, cache_folder, content_key
from consul_docker_host.testbed.golang import build_program

STANDIN = Path(__file__).with_name("registrator-standin")
LEADER = "10.0.0.1:8300"


def standin_name(architecture: str = "") -> str:
    """Return the stand-in's name in the cache, for this machine or another architecture."""
    key = content_key([path.read_bytes() for path in sorted(STANDIN.glob("*.*"))])[:12]
    return "-".join(filter(None, ("standin", architecture, key)))


def standin_program(architecture: str = "") -> Path:
    """Return the stand-in for Registrator, built on the first call."""
    place = cache_folder("registrator") / standin_name(architecture)
    return built_once(place, lambda target: build_program(STANDIN, ".", target, architecture=architecture))


@dataclass
class World:
    """What Docker runs and what Consul knows, by container and by service; an event None ends Docker's stream.

    ``changes`` counts the registrations, and ``removed`` has the IDs of all that were taken out. All containers have
    the network of ``process``, if it is given.
    """

    containers: dict[str, dict[str, Any]] = field(default_factory=dict)
    services: dict[str, dict[str, Any]] = field(default_factory=dict)
    events: queue.Queue[dict[str, str] | None] = field(default_factory=queue.Queue)
    changes: int = 0
    removed: list[str] = field(default_factory=list)
    process: int = 0

    def start(self, name: str) -> None:
        """Start a container that publishes port 80 as the service of this name."""
        ident, port = name.encode().hex().rjust(64, "0"), 20_000 + len(self.containers)
        self.containers[ident] = {
            "Id": ident,
            "Name": f"/{name}",
            "Config": {"Image": "site", "Env": [f"SERVICE_NAME={name}", "SERVICE_TAGS=a,b"], "Labels": {}},
            "State": {"Running": True, "Pid": self.process, "StartedAt": datetime.now(UTC).isoformat()},
            "HostConfig": {"NetworkMode": "bridge"},
            "NetworkSettings": {
                "Ports": {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": str(port)}]},  # noqa: S104 - as Docker shows it
                "Networks": {"bridge": {"IPAddress": "172.17.0.2"}},
            },
        }
        self.events.put({"status": "start", "id": ident, "Action": "start"})

    def stop(self, name: str) -> None:
        """End a container that `start` has started."""
        ident = self.containers.pop(name.encode().hex().rjust(64, "0"))["Id"]
        self.events.put({"status": "die", "id": ident, "Action": "die"})

    def docker(self, path: str) -> object:
        """Answer a question to Docker; None: there is no such thing."""
        if path.endswith("/containers/json"):
            return [{"Id": name, "Names": [each["Name"]]} for name, each in list(self.containers.items())]
        if match := re.search(r"/containers/([^/]+)/json$", path):
            return self.containers.get(match[1])
        return {"Version": "28.0.0", "ApiVersion": "1.41"}

    def consul(self, path: str, body: bytes) -> object:
        """Answer a question to Consul's agent, or do what it is told."""
        if path == "/v1/agent/service/register":
            service = json.loads(body)
            self.services[service["ID"]] = service
            self.changes += 1
        elif path.startswith("/v1/agent/service/deregister/"):
            self.removed.append(unquote(path.rpartition("/")[2]))
            self.services.pop(self.removed[-1], None)
        elif path == "/v1/agent/services":
            return {
                name: {
                    "Service": each["Name"],
                    **{key: each.get(key) for key in ("ID", "Address", "Port", "Tags", "Meta")},
                }
                for name, each in self.services.items()
            }
        elif path == "/v1/agent/checks":
            return {}
        elif path == "/v1/status/leader":
            return LEADER
        return ""


class Handler(http.server.BaseHTTPRequestHandler):
    """What both have in common."""

    protocol_version = "HTTP/1.1"
    world: World

    def do_GET(self) -> None:
        """Answer."""
        path = urlsplit(self.path).path
        if isinstance(self.server, UnixServer):
            if path.endswith("/events"):
                self.stream()
            else:
                self.answer(self.world.docker(path))
        else:
            self.answer(self.world.consul(path, b""))

    def do_PUT(self) -> None:
        """Do what is told."""
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.answer(self.world.consul(urlsplit(self.path).path, body))

    def answer(self, value: object) -> None:
        """Send JSON."""
        data = json.dumps(value).encode()
        self.send_response(404 if value is None else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        # A client reads no description of a container that does not exist.
        with contextlib.suppress(BrokenPipeError):
            self.wfile.write(data)

    def stream(self) -> None:
        """Send Docker's events until the last."""
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        is_chunked = self.request_version != "HTTP/1.0"
        if is_chunked:
            self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        while (event := self.world.events.get()) is not None:
            line = json.dumps(event | {"Type": "container", "time": int(time.time())}).encode() + b"\n"
            self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line) if is_chunked else line)
        # The client may have ended first.
        with contextlib.suppress(BrokenPipeError):
            self.wfile.write(b"0\r\n\r\n" if is_chunked else b"")
        self.close_connection = True

    def address_string(self) -> str:
        """Return a name: a Unix socket has no address."""
        return "client"

    def log_message(self, *_: object) -> None:
        """Write nothing."""


class UnixServer(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """Docker's socket."""

    daemon_threads = True


@contextlib.contextmanager
def running_world(world: World, folder: Path) -> Iterator[tuple[Path, str]]:
    """Let Docker and Consul answer from ``world``; give Docker's socket and Consul's HOST:PORT."""
    handler = type("WorldHandler", (Handler,), {"world": world})
    socket = folder / "docker.sock"
    with (
        UnixServer(str(socket), handler) as docker,
        http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as consul,
    ):
        for server in (docker, consul):
            threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield socket, f"127.0.0.1:{consul.server_address[1]}"
        finally:
            world.events.put(None)
            docker.shutdown()
            consul.shutdown()
