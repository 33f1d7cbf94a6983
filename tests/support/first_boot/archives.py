"""What a first boot downloads, and the snippets of a project whose settings point there.

One web server has Consul's archive, the packages, our repository and the container images.
"""

import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.repository.site import fingerprints, make_keys
from tests.support.first_boot.consul_rpm import write_rpm_archive
from tests.support.first_boot.registry import DOCKER_HUB, write_images
from tests.support.programs.consul_archive import DEFAULT_LABEL, write_archive

NAME = "archives.example"
NAMES = (NAME, DOCKER_HUB)
CDH = "from consul_docker_host.commands.cdh import main; main()"
# A cluster of one. Nothing else differs from the defaults but the addresses and keys of the archives.
PROJECT = """
[consul]
role = "server"
bootstrap_expect = 1
open_gossip = "yes"

[repository]
url = "{url}/repository"
key_file = "archive.asc"

[cloud_init]
install_programs = true
package_url = "{url}/"
consul_mirror = "{url}/consul"
consul_key_fingerprint = ["{fingerprint}"]
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Archives:
    """``served`` is the directory for `web.serving`; ``fingerprint`` is that of the key of Consul's archive."""

    served: Path
    dist: Path
    fingerprint: str

    @property
    def certificate(self) -> bytes:
        """What a guest has to trust."""
        return (self.served / "cert.pem").read_bytes()

    def snippet(self, name: str) -> str:
        """Return a file of dist/cloud-init/, or the user data of a standalone host, which is written on request."""
        if name.startswith("standalone"):
            run_cdh(self.dist.parent, "build.cloud-init", "--from", name.removesuffix(".yaml"))
            name = "user-data.yaml"
        return (self.dist / "cloud-init" / name).read_text()


def run_cdh(project: Path, *task: str) -> None:
    """Run a task of this checkout's builder in a project."""
    environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"}
    run([sys.executable, "-B", "-c", CDH, *task], cwd=project, env=environment, timeout=scaled(180))


def make_archives(
    folder: Path, *, suite: str, has_rpm: bool = False, scheme: str = "https", registrator: Path | None = None
) -> Archives:
    """Fill an empty directory; ``suite`` is the guests' code name, and ``has_rpm`` adds Consul's rpm."""
    served, project, www = folder / "served", folder / "project", folder / "served" / "www"
    (www / "consul").mkdir(parents=True)
    write_archive(www / "consul", folder / "consul-key", suite, DEFAULT_LABEL)
    if has_rpm:
        write_rpm_archive(www / "consul", folder / "consul-key", DEFAULT_LABEL)
    write_images(www, registrator)
    write_certificate(served)
    (fingerprint,) = fingerprints(folder / "consul-key")
    keys = make_keys()
    project.mkdir()
    (project / "archive.asc").write_text(keys.public("old"))
    (project / "cdh.toml").write_text(PROJECT.format(url=f"{scheme}://{NAME}", fingerprint=fingerprint))
    run_cdh(project, "build", "--backend", "nfpm")
    run_cdh(project, "repo", "--key", str(keys.archive))
    shutil.copytree(project / "dist", www, dirs_exist_ok=True)
    return Archives(served=served, dist=project / "dist", fingerprint=fingerprint)


def write_certificate(folder: Path) -> None:
    """Write a self-signed certificate for NAMES, and its key."""
    names = ",".join(f"DNS:{name}" for name in NAMES)
    request = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", f"/CN={NAME}")
    run([*request, "-addext", f"subjectAltName={names}", "-out", "cert.pem", "-keyout", "key.pem"], cwd=folder)
