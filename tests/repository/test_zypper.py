"""Real zypper, of openSUSE and SUSE, reads the repository that is made for dnf, and verifies its signatures."""

from collections.abc import Iterator

import docker
import pytest
from docker.models.containers import Container

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.images import derived_image, prepare
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.rpm import rpm_image
from tests.repository.client import RPM_CHANGES, Client
from tests.repository.site import OLD_VERSION, Site
from tests.support.packages import NAME

pytestmark = [pytest.mark.family("rpm"), pytest.mark.sequence, pytest.mark.long]
KEY = f"/etc/pki/rpm-gpg/RPM-GPG-KEY-{NAME}"
ZYPPER = "zypper --non-interactive"


@pytest.fixture(scope="module")
def zypper_client(lab: Lab, engine: docker.DockerClient, distribution: Distribution) -> Iterator[Client]:
    """Give a host that has zypper beside dnf."""

    def change(container: Container) -> None:
        for line in RPM_CHANGES:
            prepare(container, line)

    image = derived_image(engine, rpm_image(engine, distribution, "zypper"), "zypper", key=RPM_CHANGES, change=change)
    with lab.host(image, name=f"{distribution.name}-zypper") as host:
        yield Client(host)


def test_zypper_refuses_the_repository_without_its_key(zypper_client: Client, site: Site) -> None:
    zypper_client.serve(site.trees["old"])
    host = zypper_client.host
    host.run(f"{ZYPPER} addrepo http://127.0.0.1:8080/rpm/stable/{NAME}.repo")
    refused = host.run(f"{ZYPPER} refresh", check=False)
    assert refused.returncode != 0, refused.output


def test_zypper_installs_the_package_with_it(zypper_client: Client, site: Site) -> None:
    host = zypper_client.host
    host.run(f"curl -fsSL -o /tmp/key http://127.0.0.1:8080/{NAME}-archive-keyring.asc && rpm --import /tmp/key")
    host.run(f"{ZYPPER} refresh")
    host.run(f"{ZYPPER} install {NAME}", seconds=180)
    assert zypper_client.rpm_version() == OLD_VERSION
