"""What the machines of a rehearsal share: git repositories, artefacts, and a stand-in for HashiCorp's releases."""

import contextlib
import shutil
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.consul_release.download import FINGERPRINT_VARIABLE
from consul_docker_host.consul_release.index import MIRROR_VARIABLE
from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul_binary import VERSIONS, architecture, consul_binary
from consul_docker_host.testbed.engine import make_labels
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import UNCONFINED, base_image
from consul_docker_host.testbed.shell import close_shells
from tests.repository.site import make_keys
from tests.support.containers.database import PARTS
from tests.support.release_site import publish

# Where each container has the directory of the rehearsal.
SHARED = "/srv/shared"
# The stand-in has this release alone, so it is also the latest one.
CONSUL = VERSIONS[0]
GIT = ("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false")


@dataclass(frozen=True, kw_only=True)
class Services:
    """A container whose loopback all machines share. ``url`` serves public/ of ``folder``."""

    host: Host
    folder: Path
    url: str
    variables: dict

    @property
    def engine(self):
        """The Docker engine of the tests."""
        return self.host.container.client

    def add_repository(self, name, tree, *, has_history=False):
        """Make a repository whose branch main has the files of a directory as they are now, and return its URL."""
        git = [*GIT, f"--git-dir={self.folder / name}"]
        run([*git, "init", "--bare", "--initial-branch=main"])
        if has_history:
            run([*git, "fetch", "--update-shallow", str(tree), "HEAD:main"])
        run([*git, "--work-tree=.", "add", "--all"], cwd=tree)
        run([*git, "--work-tree=.", "commit", "--allow-empty", "--message=Rehearse"], cwd=tree)
        run([*git, "repack", "-d", "--window=0"])
        return f"file://{SHARED}/{name}"


@contextlib.contextmanager
def running_container(engine, image, folder, *, name, **options):
    """Give an idle container that has ``folder`` at SHARED."""
    container = engine.containers.run(
        image,
        # The shell reaps the processes whose parents have ended.
        ["bash", "-c", "sleep infinity & wait"],
        detach=True,
        labels=make_labels(),
        security_opt=list(UNCONFINED),
        volumes=[f"{folder}:{SHARED}"],
        **options,
    )
    try:
        yield Host(container=container, name=name)
    finally:
        close_shells(container)
        container.remove(force=True, v=True)


@contextlib.contextmanager
def running_services(engine, folder):
    """Give the services, whose files are in an empty directory."""
    for name in (".", "logs", "artefacts", "public/uploads"):
        (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / name).chmod(0o777)
    keys = make_keys()
    publish(folder / "public/consul", keys.homes["wrong"], CONSUL, {architecture(): consul_binary(CONSUL).read_bytes()})
    shutil.copy(Path(__file__).with_name("web_server.py"), folder)
    # A job's own Docker would remove the machine's docker0. The tests' private engine has no such bridge.
    network = "bridge" if "bridge" in {each["Name"] for each in engine.api.networks()} else "host"
    with running_container(engine, base_image(engine, PARTS), folder, name="services", network_mode=network) as host:
        host.run(f"cd {SHARED}/public; setsid python3 ../web_server.py </dev/null >/srv/port 2>../logs/web &")
        host.wait_until("test -s /srv/port", 20)
        url = f"http://127.0.0.1:{host.output('cat /srv/port')}"
        variables = {MIRROR_VARIABLE: f"{url}/consul", FINGERPRINT_VARIABLE: keys.fingerprints["wrong"]}
        yield Services(host=host, folder=folder, url=url, variables=variables)
