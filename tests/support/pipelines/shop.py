"""The project of the rehearsed pipelines: the manual's shop, with its container images in a private registry."""

import base64
import json
import re
import secrets
import shutil
from dataclasses import dataclass, field

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.project.pipelines import EXAMPLE_SOURCE, SERVERS
from consul_docker_host.project.start import start_project
from tests.support.containers import database
from tests.support.pipelines.runner import new_runner
from tests.support.pipelines.services import CONSUL, SHARED
from tests.support.pipelines.systems import github_image
from tests.support.shop_example import EXAMPLE, copy_example

# Below the shared directory: both images, for hosts that cannot reach the registry.
IMAGES = "artefacts/images.tar"
REGISTRY_CONFIG = """version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/docker-registry}}
http: {addr: "127.0.0.1:0"}
auth: {htpasswd: {realm: test, path: /srv/users}}
"""
START_REGISTRY = """echo "$PASSWORD" | htpasswd -Bic /srv/users deploy
setsid docker-registry serve /srv/registry.yml </dev/null >/srv/log 2>&1 &
"""


@dataclass(frozen=True, kw_only=True)
class Registry:
    """A registry on the machines' loopback, and its login."""

    address: str
    user: str = "deploy"
    password: str = field(repr=False)

    def docker_config(self):
        """Return the config.json that `docker login` would write."""
        login = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        return json.dumps({"auths": {self.address: {"auth": login}}})

    def log_in(self, runner):
        """Log the machine's user in."""
        login = f'echo "$PASSWORD" | docker login --username {self.user} --password-stdin {self.address}'
        runner.step(login, variables={"PASSWORD": self.password})


def start_registry(services):
    """Start a registry, and push the shop's image and the stand-in for PostgreSQL's."""
    password = secrets.token_hex(16)
    services.host.put("/srv/registry.yml", REGISTRY_CONFIG)
    services.host.run(START_REGISTRY, environment={"PASSWORD": password})
    services.host.wait_until("grep 'listening on' /srv/log", 20)
    address = re.search(r"listening on ([\d.:]+)", services.host.file("/srv/log").text)[1]
    registry = Registry(address=address, password=password)
    shutil.copytree(EXAMPLE / "program", services.folder / "program")
    with new_runner(services, github_image(services.engine, "ubuntu-24.04"), "workstation") as workstation:
        workstation.start_docker()
        for tag in database.IMAGES:
            database.load(services.host, tag, workstation.host)
        registry.log_in(workstation)
        workstation.step(f"docker build --network none --tag {address}/shop:1 {SHARED}/program")
        workstation.step(f"docker tag postgres:17 {address}/postgres:17")
        workstation.step(f"docker push {address}/shop:1 && docker push {address}/postgres:17")
        workstation.step(f"docker save {address}/shop:1 {address}/postgres:17 >{SHARED}/{IMAGES}")
    return registry


def add_project(services, registry, project, *, server, builder, fleet, tag):
    """Write and tag the project with a server's pipeline; return the pipeline's file and the repository's URL.

    The database's image goes into an archive, as the pipeline's comment describes. The jobs pull that of the shop.
    """
    copy_example(project, consul=CONSUL)
    start_project(Workspace(own=project), pipeline=server)
    postgres = f"{registry.address}/postgres:17"
    _edit(project / "db/compose.yaml", "postgres:17", postgres)
    _edit(project / "cdh.toml", database.REGISTRY, registry.address)
    _edit(project / "cdh.toml", 'directory = "db"', r'\g<0>\nimages = ["images/db.tar"]')
    pipeline = project / SERVERS[server].path
    _edit(pipeline, re.escape(EXAMPLE_SOURCE), f"git+{builder}@main")
    _edit(pipeline, r"(?:#|//) ((?:- |sh ).+)", r"\1")
    _edit(pipeline, r"\bIMAGE\b", postgres)
    _edit(pipeline, r"\bNAME\.tar", "db.tar")
    fleet.add_to(project)
    origin = services.add_repository(server, project)
    run(["git", "update-ref", f"refs/tags/{tag}", "main"], cwd=services.folder / server)
    return pipeline, origin


def _edit(path, pattern, replacement):
    text, count = re.subn(pattern, replacement, path.read_text())
    assert count, f"{path}: has no {pattern}"
    path.write_text(text)
