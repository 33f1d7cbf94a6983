"""The commands of the guide to EC2, with the real AWS CLI against moto."""

import base64
import os
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.image.local_aws import aws, call, install_client
from tests.support.documented import shell_blocks
from tests.unit.kit import fake_program

__all__ = ["aws"]  # pytest finds fixtures here

PAGE = ROOT / "docs" / "examples" / "ec2.md"
# Other tests install the builder, and make and upload images.
LEFT_OUT = ("uv ", "sudo ", "cdh image.ami")
CDH = f'exec {sys.executable} -c "from consul_docker_host.commands.cdh import main; main()" "$@"'


def user_data(instance):
    found = call("ec2", "describe_instance_attribute", InstanceId=instance["InstanceId"], Attribute="userData")
    return base64.b64decode(found["UserData"]["Value"]).decode()


@pytest.mark.timeout(1200)
@pytest.mark.needs("micromamba")
def test_the_commands_start_two_instances(aws, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "aws").symlink_to(install_client("awscli==2.36.47", tmp_path / "cli") / "bin" / "aws")
    fake_program(tmp_path / "bin", "cdh", CDH)
    (tmp_path / "project").mkdir()
    call("ec2", "create_key_pair", KeyName="mine")
    ami = call("ec2", "describe_images")["Images"][0]["ImageId"]
    environment = {
        **aws,
        "PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}",
        "PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}",
        "HOME": str(tmp_path),
        "key": "mine",
        "ami": ami,
        "address": "192.0.2.1",
    }
    script = "\n".join(shell_blocks(PAGE)).replace("\\\n", "")
    lines = [line for line in script.splitlines() if not line.startswith(LEFT_OUT)]
    run(["bash", "-euo", "pipefail", "-c", "\n".join(lines)], cwd=tmp_path / "project", env=environment, timeout=900)

    started = [each for found in call("ec2", "describe_instances")["Reservations"] for each in found["Instances"]]
    first, own = started
    assert [each["MetadataOptions"]["HttpPutResponseHopLimit"] for each in started] == [1, 1]
    assert first["Tags"] == own["Tags"] == [{"Key": "consul", "Value": "server"}]
    assert "bootstrap_expect" in user_data(first)
    assert (own["ImageId"], user_data(own).splitlines()[0]) == (ami, "#!/bin/sh")
    assert len(user_data(first).encode()) <= 16 * 1024
