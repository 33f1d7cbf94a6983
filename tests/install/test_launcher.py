"""Scenario: on a machine with an older Python, `./inv` names one command, and builds for a user who has run it.

It needs the network: the launcher fetches the locked packages from Python's index.
"""

import io
import os
import tarfile
from collections.abc import Iterator
from pathlib import Path

import docker
import pytest
from docker.models.containers import Container

from consul_docker_host.core.checkout import project_files
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import Distribution, read_distributions
from consul_docker_host.testbed.images import bare_recipe, base_image, execute, put_bytes, temporary_container
from consul_docker_host.testbed.speed import scaled
from tests.support.programs import pythons

CHECKOUT = "/home/newcomer/consul-docker-host"
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"


@pytest.fixture(scope="module")
def bare() -> Distribution:
    """Give the distribution of the machine: the oldest, whose Python is too old for the builder."""
    return read_distributions()[0]


@pytest.fixture(scope="module")
def checkout() -> bytes:
    """Give a tar of what git would give a newcomer: tracked files, and new ones that are not ignored."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name in project_files(ROOT):
            tar.add(ROOT / name, arcname=f"{CHECKOUT}/{name}".lstrip("/"))
    return archive.getvalue()


@pytest.fixture
def machine(engine: docker.DockerClient, bare: Distribution, checkout: bytes) -> Iterator[Container]:
    """Give a machine without systemd, with the checkout of a user named newcomer."""
    image = base_image(engine, bare_recipe(bare))
    with temporary_container(engine, image, network_mode="host", environment=network_settings()) as container:
        ask(container, "useradd --create-home newcomer")
        container.put_archive("/", checkout)
        trust_our_certificates(container)
        ask(container, "chown -R newcomer: /home/newcomer")
        yield container


def network_settings() -> dict[str, str]:
    """Return what this machine needs to reach the network: proxies, an index of its own."""
    names = [name for name in os.environ if name.lower().endswith("_proxy") or name in {"PIP_INDEX_URL", "PIP_PROXY"}]
    return {name: os.environ[name] for name in names}


def trust_our_certificates(container: Container) -> None:
    """Let the machine trust whom this one trusts: a company's proxy signs with a certificate of its own."""
    ours = Path(os.environ.get("SSL_CERT_FILE", CERTIFICATES))
    if ours.exists():
        put_bytes(container, CERTIFICATES, ours.read_bytes())
        ask(container, f"printf '[global]\ncert = {CERTIFICATES}\n' > /etc/pip.conf")


def ask(container: Container, command: str, *, user: str = "", seconds: int = 60) -> tuple[int, str]:
    """Run a line of shell and return its exit code and all it prints."""
    bounded = ["timeout", str(round(scaled(seconds))), "sh", "-c", command]
    code, out, error = execute(container, bounded, user=user)
    return code, (out + error).decode(errors="replace")


def test_a_user_is_told_the_command_to_run(machine: Container) -> None:
    code, output = ask(machine, f"cd {CHECKOUT} && ./inv --list", user="newcomer")
    assert code == 1
    assert output.endswith('"/home/newcomer/.local/bin/uv" python install 3.15\n')
    assert len(output.splitlines()) == 1
    # Plain `invoke` imports this file.
    code, output = ask(machine, f"cd {CHECKOUT} && python3 -c 'import tasks'", user="newcomer")
    assert code == 1
    assert output.startswith("consul-docker-host needs Python 3.15 or later, but /usr/bin/python3 is 3.")


@pytest.mark.needs("micromamba")
@pytest.mark.timeout(420)
def test_a_user_builds_with_the_python_that_the_command_installs(machine: Container) -> None:
    # Instead of uv's download, conda-forge's Python gets the link that uv makes. Its directory is not on the PATH.
    pythons.lend(machine)
    ask(machine, f"mkdir -p ~/.local/bin && ln -s {pythons.PYTHON} ~/.local/bin/python3.15", user="newcomer")
    code, output = ask(machine, f"cd {CHECKOUT} && ./inv --list", user="newcomer", seconds=360)
    assert code == 0, f"this scenario needs the network\n{output}"
    assert "creating .venv" in output
    assert "build" in output
    build = f"cd {CHECKOUT} && ./inv build && cd dist && sha256sum --check SHA256SUMS"
    code, output = ask(machine, build, user="newcomer")
    assert code == 0, output
    assert "creating .venv" not in output, "the second call is quick"
    assert "_all.deb: OK" in output
    assert "backend: nfpm" in output
