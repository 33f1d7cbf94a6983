"""A newly rented Debian server, which has systemd, sshd and sudo, and the sites from which it downloads."""

from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.run import network_environment
from consul_docker_host.testbed.bases import with_engine
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.images import PREPARE, SSHD, SYSTEM, Recipe, base_image, derived_image, prepare
from tests.repository.site import fingerprints
from tests.support.containers.application import DEBIAN, MAKE_KEYS
from tests.support.first_boot.archives import NAME, NAMES, write_certificate
from tests.support.first_boot.containers import script
from tests.support.first_boot.seed import trusting
from tests.support.first_boot.web import serving
from tests.support.programs.consul_archive import write_archive

RECIPE = Recipe(name="rented", suite=DEBIAN.suite, include=(*SYSTEM, *SSHD), hooks=PREPARE)
CONSUL_MIRROR = f"https://{NAME}/consul"
# Prints those programs that a host has, of all that an installation needs.
PROGRAMS = "for name in consul curl dnsmasq docker gpg nft python3; do command -v $name || :; done"


def bare_image(client):
    """Return the server's image. Debian's archive is a directory in it, of which apt has no index yet."""
    steps = ("apt-get --quiet update", "ALSO_WANTED=docker-compose", script("local_archive.sh"), MAKE_KEYS)
    network = {"network_mode": "host", "environment": network_environment()}
    return with_engine(client, _after(client, base_image(client, RECIPE), "archive", "\n".join(steps), **network))


def ansible_image(client):
    """Return the image of such a server with Python. Its archive also has what Ansible's module for apt installs."""
    python = "apt-get --quiet update && apt-get install --quiet --yes --no-install-recommends python3"
    steps = (python, "ALSO_WANTED=python3-apt", script("local_archive.sh"), MAKE_KEYS)
    network = {"network_mode": "host", "environment": network_environment()}
    return with_engine(client, _after(client, base_image(client, RECIPE), "ansible", "\n".join(steps), **network))


def docker_ce_image(client):
    """Return the image of such a server with a stand-in for docker-ce."""
    return _after(client, bare_image(client), "ce", Path(__file__).with_name("docker_ce.sh").read_text())


def _after(client, base, name, text, **options):
    return derived_image(client, base, name, key=[text], change=lambda new: prepare(new, text, seconds=900), **options)


@dataclass(frozen=True, kw_only=True)
class Downloads:
    """A signed mock of HashiCorp's repository. The same server is Docker Hub for the images in ``www``."""

    www: Path
    address: str
    fingerprint: str

    @property
    def settings(self):
        """The table of cdh.toml that names the mock as a mirror."""
        return f'\n[cloud_init]\nconsul_mirror = "{CONSUL_MIRROR}"\nconsul_key_fingerprint = ["{self.fingerprint}"]\n'

    def introduce(self, host):
        """Let a host find the server by its names, and trust its certificate."""
        for path, content in trusting((self.www.parent / "cert.pem").read_bytes()).items():
            host.put(path, content)
        host.run(f"echo {self.address} {' '.join(NAMES)} >>/etc/hosts")


@contextmanager
def serving_downloads(lab, directory, label=VERSION):
    """Fill an empty directory, and serve it in the test's network."""
    www, home = directory / "www", directory / "gpg"
    (www / "consul").mkdir(parents=True)
    write_archive(www / "consul", home, DEBIAN.suite, label)
    write_certificate(directory)
    (fingerprint,) = fingerprints(home)
    lab.network.reload()
    gateway = lab.network.attrs["IPAM"]["Config"][0]["Gateway"]
    with serving(directory, gateway):
        yield Downloads(www=www, address=gateway, fingerprint=fingerprint)
