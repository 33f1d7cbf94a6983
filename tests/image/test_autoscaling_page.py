"""The workstation's commands of the guide to an Auto Scaling group, with real Terraform and AWS CLI against moto.

test_terraform_boot.py runs those for the servers, on the image of such a project.
"""

import json
import os
import re
import shutil

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.image.kit import write_shop
from tests.image.local_aws import aws, call, install_client
from tests.image.terraform_kit import FOLDER, PAGE, amis, group_of, instances, plugins, requests, template, user_data
from tests.image.terraform_kit import variables as terraform_variables
from tests.image.test_ec2_page import CDH
from tests.support.documented import shell_blocks
from tests.support.programs.conda import TERRAFORM
from tests.unit.kit import fake_program

__all__ = ["aws", "plugins", "requests"]  # pytest finds fixtures here

ON_A_SERVER = ("consul-ec2 ", "consul-docker-host ")
# There is no registry, and moto's load balancer has no address. Other tests make and upload images.
LEFT_OUT = ("docker pull ", "cdh image.ami", "curl ")
IMAGE = 'sudo "$(command -v cdh)" image --format raw'


def repository(folder):
    """Return the URL of a git repository with the module as it is now."""
    shutil.copytree(FOLDER, folder / FOLDER.relative_to(ROOT))
    commit = "git -c user.name=test -c user.email=test@example.org commit --quiet --message module"
    run(["sh", "-ec", f"git init --quiet; git add .; {commit}"], cwd=folder)
    return folder.as_uri()


@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_the_commands_lead_from_a_compose_file_to_a_group_behind_a_load_balancer(aws, plugins, requests, tmp_path):
    programs, project = tmp_path / "bin", tmp_path / "project"
    for folder in (programs, project):
        folder.mkdir()
    (programs / "aws").symlink_to(install_client("awscli==2.36.47", tmp_path / "cli") / "bin" / "aws")
    (programs / "terraform").symlink_to(TERRAFORM.path())
    fake_program(programs, "cdh", CDH)
    write_shop(tmp_path / "shop")
    shutil.copy(tmp_path / "shop" / "shop.tar", project)
    call("ec2", "create_key_pair", KeyName="mine")
    for name in ("founder", "server", "client"):
        call("ssm", "put_parameter", Name=f"/consul/tokens/shop/{name}", Type="String", Value="old")
    environment = {
        **aws,
        **terraform_variables(tmp_path, plugins),
        "PATH": f"{programs}:{os.environ['PATH']}",
        "PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}",
        "url": repository(tmp_path / "origin"),
        "subnets": json.dumps([each["SubnetId"] for each in call("ec2", "describe_subnets")["Subnets"][:2]]),
        "ami": amis()[0],
        "key": "mine",
        "bucket": "kept",
        "address": "192.0.2.1",
    }
    script = "\n".join(shell_blocks(PAGE)).replace("\\\n", "").replace(IMAGE, "cdh build.deb")
    lines = [line for line in script.splitlines() if not line.startswith(ON_A_SERVER + LEFT_OUT)]
    done = run(["bash", "-euo", "pipefail", "-c", "\n".join(lines)], cwd=project, env=environment, timeout=scaled(900))

    # That one comes from the test's directory of providers.
    assert re.findall(r"Warning: (?!Incomplete lock file).*", done.stdout) == []
    (package,) = project.glob("dist/consul-docker-host_*.deb")
    assert "applications/shop/compose.yaml" in run(["dpkg-deb", "--contents", str(package)]).stdout
    assert len(instances("shop-server")) == 3
    assert [b"shop=/shop/env" in user_data(f"cdh-shop.{role}") for role in ("client", "server")] == [True, False]
    assert "PASSWORD=example" not in (project / "terraform.tfstate").read_text()

    (balancer,) = call("elbv2", "describe_load_balancers")["LoadBalancers"]
    (listener,) = call("elbv2", "describe_listeners", LoadBalancerArn=balancer["LoadBalancerArn"])["Listeners"]
    group = group_of(dict(requests)["StartInstanceRefresh"]["AutoScalingGroupName"])
    (targets,) = group["TargetGroupARNs"]
    assert listener["DefaultActions"][0]["TargetGroupArn"] == targets
    registered = call("elbv2", "describe_target_health", TargetGroupArn=targets)["TargetHealthDescriptions"]
    assert (len(registered), group["MaxSize"]) == (2, 10)
    for role, ports in (("client", [("tcp", 80, 80)]), ("server", [])):
        own = call("ec2", "describe_security_groups", GroupIds=template(f"cdh-shop.{role}")["SecurityGroupIds"])
        assert ports == [
            (rule["IpProtocol"], rule["FromPort"], rule["ToPort"])
            for each in own["SecurityGroups"]
            for rule in each["IpPermissions"]
            if balancer["SecurityGroups"] == [source["GroupId"] for source in rule["UserIdGroupPairs"]]
        ]
    assert call("ssm", "describe_parameters")["Parameters"] == []
