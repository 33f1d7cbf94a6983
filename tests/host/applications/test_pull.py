"""A host pulls every image that a project needs, and explains a pull that fails."""

import pytest

from host_program.applications import compose
from host_program.system.process import Done
from tests.host.applications.kit import ship

WRAPPED = "Error response from daemon: " + "failed to copy: " * 30


@pytest.fixture
def docker(monkeypatch):
    """Give the images that Docker has, and the error with which each pull fails."""

    class Docker:
        error = ""

        def __init__(self):
            self.images = set()

        def run(self, *argv, **_):
            if "inspect" in argv:
                return Done(0, "sha256:1" * (argv[-1] in self.images), "")
            self.images |= set() if self.error else {"web:1" if "compose" in argv else argv[-1]}
            return Done(int(bool(self.error)), "", self.error)

    monkeypatch.setattr(compose, "run", (fake := Docker()).run)
    return fake


@pytest.mark.parametrize(
    ("error", "remedy"),
    [
        ("write /var/lib/docker/tmp/GetImageBlob1: no space left on device", "free disk space"),
        ("dial tcp 192.0.2.1:443: connect: no route to host", "make the registry reachable"),
        ("dial tcp 192.0.2.1:443: i/o timeout", "(Docker's proxy: none; see https://"),
        ("tls: failed to verify certificate: x509: certificate signed by unknown authority", "certs.d"),
        ("manifest for web:1 not found: manifest unknown", "name or tag"),
        ("no basic auth credentials", "docker login"),
    ],
)
def test_a_failed_pull_has_its_cause_and_a_remedy_for_it(host, docker, error, remedy):
    docker.error = WRAPPED + error
    with pytest.raises(compose.StartError) as caught:
        compose.pull_images(ship(host, {"compose.yaml": ""}), "/p", {"services": {"web": {"image": "web:1"}}})
    assert (error in caught.value.reason, remedy in caught.value.remedy) == (True, True)


def test_a_failed_pull_names_docker_s_proxy_without_its_login(host, docker, monkeypatch):
    docker.error, info = "Proxy Authentication Required", Done(0, "http://xxxxx:xxxxx@proxy.example:3128\n", "")
    monkeypatch.setattr(compose, "run", lambda *argv, **_: info if "info" in argv else docker.run(*argv))
    with pytest.raises(compose.StartError) as caught:
        compose.pull_images(ship(host, {"compose.yaml": ""}), "/p", {"services": {"web": {"image": "web:1"}}})
    assert "(Docker's proxy: proxy.example:3128; " in caught.value.remedy


def test_the_images_of_hooks_and_mounts_are_pulled(host, docker):
    service = {
        "image": "web:1",
        "pre_start": [{"image": "hook"}, {}],
        "volumes": [{"type": "image", "source": "files"}],
    }
    compose.pull_images(ship(host, {"compose.yaml": ""}), "/p", {"services": {"web": service}})
    assert docker.images == {"web:1", "hook", "files"}


def test_a_failed_pull_of_an_image_that_the_host_has_is_reported(host, docker):
    docker.images, docker.error = {"web:1"}, "connection refused"
    config = {"services": {"web": {"image": "web:1", "pull_policy": "always"}}}
    _, (difference,) = compose.pull_images(ship(host, {"compose.yaml": ""}), "/p", config)
    assert difference.text.startswith("web runs the image that this host had")
