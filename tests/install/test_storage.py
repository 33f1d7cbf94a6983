"""Scenario: Docker on a test host stores images as on a real host, in Debian's version and in the newest one."""

import json

import pytest
from docker.errors import NotFound

from consul_docker_host.testbed.images import derived_image, put_bytes, put_file
from consul_docker_host.testbed.lab import DOCKER_DATA
from tests.install.own_kit import IMAGE, LAYERS, STORED_BYTES, save_large_image
from tests.support.containers.application import engine_image, load_application
from tests.support.containers.publishing import SETTINGS
from tests.support.containers.settled import committed_image
from tests.support.programs import docker_release

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.timeout(1500)]


def with_newest_docker(lab, base):
    settings = json.dumps(SETTINGS)

    def change(container):
        put_bytes(container, "/etc/docker/daemon.json", settings.encode())
        for path in ("/usr/sbin/dockerd", "/usr/sbin/docker-proxy", "/usr/bin/docker"):
            put_file(container, path, docker_release.docker_folder() / path.rpartition("/")[2], mode=0o755)

    return derived_image(lab.client, base, "newest", key=[docker_release.folder_name(), settings], change=change)


@pytest.mark.parametrize("version", ["debian", pytest.param("newest", marks=pytest.mark.long)])
def test_a_large_image_runs_and_its_layers_are_shared(lab, distribution, tmp_path, version):
    archive = tmp_path / "large.tar"
    save_large_image(archive)
    image = engine_image(lab, "docker")
    if version == "newest":
        image = with_newest_docker(lab, image)
    with lab.host(image, name=f"{distribution.name}-storage") as host:
        running = host.output("docker info --format '{{.ServerVersion}}'")
        assert (running == docker_release.VERSION) is (version == "newest")
        put_file(host.container, "/var/tmp/large.tar", archive)
        host.run("docker load --input /var/tmp/large.tar", seconds=180)
        assert len(host.output(f"docker run {IMAGE} busybox ls /layers").split()) == LAYERS - 1
        ratio = int(host.output(STORED_BYTES)) / archive.stat().st_size
        print(f"Docker {running} stores {ratio:.2f} times the image's size")
        assert 0.9 <= ratio <= 2.5


def test_a_host_and_its_image_leave_no_volume(lab, settled):
    assert set(DOCKER_DATA).isdisjoint(lab.client.images.get(settled).attrs["Config"].get("Volumes") or ())
    with lab.host(settled, name="volumes") as host:
        names = [each["Name"] for each in host.container.attrs["Mounts"] if each["Type"] == "volume"]
    assert names
    for name in names:
        with pytest.raises(NotFound):
            lab.client.volumes.get(name)


@pytest.mark.long
def test_a_host_is_not_committed_with_images_that_would_be_lost(lab, distribution):
    with pytest.raises(AssertionError, match="would lose"):
        committed_image(lab, engine_image(lab, "docker"), f"{distribution.name}-lost", key=[], change=load_application)
