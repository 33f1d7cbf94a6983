"""The four hosts that clients are compared on: each a single Consul server with a gossip key and the same services."""

import json
from dataclasses import dataclass
from importlib.metadata import distribution as python_distribution
from pathlib import Path

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import select
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import base_image, derived_image, prepare, put_file, system_recipe
from tests.clients.steps import Location
from tests.clients.table import FULL, INIT, PLAIN
from tests.support import documented, members
from tests.support.cluster import FOLDER, GOSSIP, configure, give
from tests.support.containers.namespace import CONTAINER
from tests.support.packages import ADDRESS, NAME, SERVER_SETTINGS, wait_for_consul
from tests.support.programs import conda

(DEBIAN,) = select("debian-13")
RECIPE = system_recipe(DEBIAN, "haproxy", "python3-requests")
PROGRAMS = (conda.PROMETHEUS, conda.TERRAFORM, conda.TRAEFIK, conda.VAULT)
LOCATIONS = ("host", "container")
LOGIN = ("bash", "--login", "-c", 'exec "$@"', "bash")
CRON = ("env", "PATH=/usr/bin:/bin", "sh", "-c", f'eval "$({NAME} env)"; exec "$@"', "sh")
BRIDGE = "172.17.0.1"
# All addresses of 10.40.0.0/24 are the host's own, and backend.py answers at each.
BACKEND = "ip route add local 10.40.0.0/24 dev lo && systemd-run --unit=backend python3 /root/backend.py"
WEB_TAGS = ["metrics", "traefik.enable=true", "traefik.http.routers.web.rule=Host(`web.example`)"]
SERVICES = [
    {"name": "web", "address": "10.40.0.100", "port": 8080, "tags": WEB_TAGS},
    *({"name": "forty", "id": f"forty-{each}", "address": f"10.40.0.{each}", "port": 8080} for each in range(1, 41)),
]


@dataclass(frozen=True, kw_only=True)
class Setups:
    """The hosts, where --keep looks for them, and their locations: ``locations["full"]["container"]``."""

    hosts: list[Host]
    locations: dict[str, dict[str, Location]]


def clients_image(engine):
    """Return the image of a host with Consul and all clients, and without the package."""
    files = {f"/usr/local/bin/{program.name}": program.path() for program in PROGRAMS}
    library = python_distribution("py-consul")
    modules = [path for path in library.files if path.parts[0] == "consul" and path.suffix == ".py"]
    files |= {f"/usr/lib/python3/dist-packages/{path}": Path(path.locate()) for path in modules}

    def install(container):
        for target, source in files.items():
            put_file(container, target, source, mode=0o755)
        prepare(container, "systemctl mask haproxy.service")

    base = consul_image(engine, base_image(engine, RECIPE), DEBIAN)
    key = [library.version, *(program.cached_name() for program in PROGRAMS)]
    return derived_image(engine, base, "clients", key=key, change=install)


def set_up(host, setup):
    """Configure a booted host, and return its locations by name."""
    host.run(f"set -e\n{CONTAINER}")
    host.put("/root/backend.py", Path(__file__).with_name("backend.py").read_bytes())
    host.run(BACKEND)
    if setup == PLAIN:
        start_plain_consul(host)
        on_host = {"DNS": "127.0.0.1:8600"}
        in_container = {"DNS": f"{BRIDGE}:8600", "CONSUL_HTTP_ADDR": f"{BRIDGE}:8500"}
    else:
        configure_package(host, setup)
        on_host = {"DNS": f"{ADDRESS}:53"}
        lines = host.file(f"/etc/{NAME}/container.env").text.splitlines()
        in_container = on_host | dict(line.split("=", 1) for line in lines if not line.startswith("#"))
    if setup == INIT:
        created = host.output(documented.block_with(ROOT / "docs/operate/containers.md", "acl policy create"))
        in_container["STORAGE_TOKEN"] = created.partition("SecretID:")[2].split()[0]
    locations = {
        "host": location(host, "host", LOGIN if setup == INIT else (), on_host),
        "cron": location(host, "cron", CRON, on_host),
        "container": location(host, "container", ("ip", "netns", "exec", "app"), in_container),
    }
    host.put("/root/services.json", json.dumps({"services": SERVICES}))
    locations["host"].run("consul services register services.json", "/root", check=True)
    return locations


def location(host, name, prefix, variables):
    common = {
        "LOCATION": name,
        "HOST_ADDRESS": host.address(),
        # On the host, clients use their default address.
        "API": variables.get("CONSUL_HTTP_ADDR", "127.0.0.1:8500"),
        "VAULT_ADDR": "http://127.0.0.1:8200",
        "CHECKPOINT_DISABLE": "1",  # the update check of HashiCorp's programs
    }
    return Location(host=host, prefix=prefix, variables=common | variables)


def start_plain_consul(host):
    """Start the control: Consul with its defaults, which containers reach at the address of their bridge."""
    config = {
        "server": True,
        "bootstrap_expect": 1,
        "bind_addr": host.address(),
        "client_addr": f"127.0.0.1 {BRIDGE}",
        # Consul tells systemd that it is ready only after a join.
        "retry_join": [host.address()],
        "encrypt": host.output("consul keygen"),
        "disable_update_check": True,
    }
    host.put("/etc/consul.d/server.json", json.dumps(config))
    host.put("/etc/netns/app/resolv.conf", f"nameserver {BRIDGE}\n")
    host.run("systemctl start consul")
    host.wait_until("dig +short -p 8600 @127.0.0.1 consul.service.consul | grep -q '^[0-9]'", 60, what="Consul answers")


def configure_package(host, setup):
    """Set the host up as the guides describe."""
    wait_for_consul(host)
    if setup == INIT:
        host.run(members.MAKE_FRESH, seconds=members.SECONDS)
        # Connect and several commands register services.
        host.run([NAME, "set", "CONSUL_ACCESS=open"], seconds=members.SECONDS)
        members.init(host)
        # A container may read intentions, but not create this one.
        members.as_root(host, "consul intention create app-container db")
    else:
        host.run(f"install -d -m 0750 -g consul {FOLDER}")
        give(host, "gossip.key", host.output("consul keygen"))
        configure(host, SERVER_SETTINGS + GOSSIP + ("CONSUL_ACCESS=full\n" if setup == FULL else ""))
    wait_for_consul(host)
