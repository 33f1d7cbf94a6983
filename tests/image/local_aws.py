"""moto on the loopback, and the environment that leads every AWS client to it and nowhere else."""

import contextlib
import os

import boto3
import pytest
from moto.core.base_backend import BackendDict
from moto.server import ThreadedMotoServer

from consul_docker_host.core.run import network_environment, run
from tests.support.needs import need

REGION, ACCOUNT = "eu-central-1", "123456789012"


@pytest.fixture
def aws(monkeypatch, tmp_path):
    """Give the variables for programs; boto3 in the test has them too."""
    with running_moto(monkeypatch, tmp_path) as variables:
        yield variables


@contextlib.contextmanager
def running_moto(monkeypatch, tmp_path):
    """Give the same for longer than one test."""
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    variables = {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.get_host_and_port()[1]}",
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_DEFAULT_REGION": REGION,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_CONFIG_FILE": str(tmp_path / "no-config"),
        "AWS_SHARED_CREDENTIALS_FILE": str(tmp_path / "no-credentials"),
    }
    for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", None)
    BackendDict.reset()
    try:
        yield variables
    finally:
        server.stop()


def call(service, operation, **arguments):
    """Return moto's response to one call."""
    client = boto3.client(service)
    try:
        return getattr(client, operation)(**arguments)
    finally:
        client.close()


def install_client(package, folder):
    """Install a client of AWS from conda-forge and return its prefix. They are too large to keep in the cache."""
    need("micromamba")
    create = ["micromamba", "create", "--yes", f"--root-prefix={folder}", f"--prefix={folder}/env"]
    run([*create, "--override-channels", "--channel=conda-forge", package], env=network_environment(), timeout=500)
    return folder / "env"
