"""Terraform with its AWS provider against moto, and what the module has created there."""

import base64
import json
import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest
from moto.autoscaling.responses import AutoScalingResponse
from moto.core.responses import ActionResult

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.image.local_aws import call, install_client
from tests.support.programs.conda import TERRAFORM

FOLDER = ROOT / "packaging" / "images" / "terraform"
PAGE = ROOT / "docs" / "examples" / "autoscaling.md"


@pytest.fixture(scope="module")
def plugins(tmp_path_factory):
    """Give the directory with the AWS provider."""
    folder = tmp_path_factory.mktemp("provider")
    yield install_client("terraform-provider-aws==6.46.0", folder) / "plugins"
    shutil.rmtree(folder)


def variables(folder, plugins):
    """Return the environment with which Terraform downloads nothing, and asks no questions."""
    return {
        "CHECKPOINT_DISABLE": "1",
        "HOME": str(folder),
        "TF_CLI_ARGS": "-no-color",
        "TF_CLI_ARGS_init": f"-plugin-dir={plugins}",
        "TF_CLI_ARGS_apply": "-auto-approve",
        "TF_INPUT": "0",
    }


@dataclass
class Project:
    """A root module that calls the module in ./module once for each cluster."""

    folder: Path
    environment: dict[str, str]

    def run(self, *words, check=True):
        """Run Terraform."""
        argv = [str(TERRAFORM.path()), *words]
        return run(argv, cwd=self.folder, env=self.environment, timeout=scaled(600), check=check)

    def declare(self, module=FOLDER, /, **clusters):
        """Write the calls with their inputs; each has an AMI, a subnet and one server unless it says otherwise."""
        shutil.rmtree(self.folder / "module", ignore_errors=True)
        shutil.copytree(module, self.folder / "module")
        subnet = min(each["SubnetId"] for each in call("ec2", "describe_subnets")["Subnets"])
        common = {"source": "./module", "ami": amis()[0], "subnets": [subnet], "servers": 1}
        # Terraform reads the strings of JSON as templates.
        calls = json.loads(
            json.dumps({name: common | inputs for name, inputs in clusters.items()}).replace("${", "$${")
        )
        outputs = {name: {"value": f"${{module.{name}}}"} for name in clusters}
        (self.folder / "main.tf.json").write_text(json.dumps({"module": calls, "output": outputs}))
        self.run("get" if (self.folder / ".terraform").exists() else "init")

    def outputs(self, cluster):
        """Return a cluster's outputs of the last apply."""
        return json.loads((self.folder / "terraform.tfstate").read_text())["outputs"][cluster]["value"]


def new_project(folder, aws, plugins):
    """Return an empty project."""
    folder.mkdir()
    return Project(folder, {**aws, **variables(folder, plugins)})


@pytest.fixture
def requests(monkeypatch):
    """Give the list of the requests that change a group, with their parameters. moto lacks the refresh."""
    seen = []
    original = AutoScalingResponse.call_action

    def call_action(response):
        if not response._get_action().startswith("Describe"):
            seen.append((response._get_action(), {key: value for key, (value,) in response.querystring.items()}))
        return original(response)

    def start_instance_refresh(_):
        return ActionResult({"InstanceRefreshId": "1"})

    monkeypatch.setattr(AutoScalingResponse, "call_action", call_action)
    monkeypatch.setattr(AutoScalingResponse, "start_instance_refresh", start_instance_refresh, raising=False)
    return seen


def amis():
    """Return moto's images."""
    return sorted(each["ImageId"] for each in call("ec2", "describe_images", Owners=["amazon"])["Images"])


def instances(tag):
    """Return what auto-join finds for a value of the tag."""
    filters = [{"Name": "tag:consul", "Values": [tag]}, {"Name": "instance-state-name", "Values": ["running"]}]
    found = call("ec2", "describe_instances", Filters=filters)["Reservations"]
    return sorted(each["InstanceId"] for reservation in found for each in reservation["Instances"])


def group_of(name):
    """Return an Auto Scaling group."""
    (group,) = call("autoscaling", "describe_auto_scaling_groups", AutoScalingGroupNames=[name])["AutoScalingGroups"]
    return group


def template(prefix):
    """Return the newest data of the only launch template whose name begins so."""
    names = [each["LaunchTemplateName"] for each in call("ec2", "describe_launch_templates")["LaunchTemplates"]]
    (name,) = [name for name in names if name.startswith(prefix)]
    versions = call("ec2", "describe_launch_template_versions", LaunchTemplateName=name)["LaunchTemplateVersions"]
    return max(versions, key=lambda each: each["VersionNumber"])["LaunchTemplateData"]


def user_data(prefix):
    """Return the user data of a launch template."""
    data = base64.b64decode(template(prefix)["UserData"])
    assert len(data) <= 16 * 1024
    return data


def resources(role, service):
    """Return the resources on which a role may call a service."""
    names = call("iam", "list_role_policies", RoleName=role)["PolicyNames"]
    policies = [call("iam", "get_role_policy", RoleName=role, PolicyName=name)["PolicyDocument"] for name in names]
    found = [each["Resource"] for one in policies for each in one["Statement"] if f"{service}:" in str(each["Action"])]
    return [arn for each in found for arn in ([each] if isinstance(each, str) else each)]
