"""The user's services start after the loading of container images, unless that would be a cycle."""

import pytest

from consul_docker_host.image.ordering import order_after_loading
from consul_docker_host.package.overlay import LIST

SYSTEM = {
    "docker.service": "After=network-online.target containerd.service",
    "own@.service": "",
}


def ordered(tree, units):
    for name, text in (SYSTEM | units).items():
        (tree / "etc/systemd/system" / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / "etc/systemd/system" / name).write_text(f"[Unit]\n{text}\n")
    (tree / LIST).parent.mkdir(parents=True)
    (tree / LIST).write_text("".join(f"keep 0 /etc/systemd/system/{name}\n" for name in units))
    order_after_loading(tree, ["etc/systemd/system/own@.service"])
    return sorted(path.parent.stem for path in tree.glob("etc/systemd/system/*.d/*-preload.conf"))


@pytest.mark.parametrize("text", ["", "After=docker.service", "Before=other.service multi-user.target"])
def test_a_service_waits(tmp_path, text):
    assert ordered(tmp_path, {"a.service": text}) == ["a.service", "own@.service"]


@pytest.mark.parametrize(
    "units",
    [
        {"a.service": "Before=docker.service"},
        {"a.service": "DefaultDependencies=no"},
        {"containerd.service": ""},
        {"a.service": "", "network-online.target.d/a.conf": "Wants=a.service"},
        {"a.service": "", "b.service": "After=x.service \\\n a.service", "docker.service.d/b.conf": "After=b.service"},
        {"a.service": "", "var-lib-docker.mount": "After=a.service"},
    ],
)
def test_a_service_that_starts_before_docker_does_not(tmp_path, units):
    assert ordered(tmp_path, units) == ["own@.service"]
