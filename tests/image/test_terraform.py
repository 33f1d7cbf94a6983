"""Terraform's example, applied to moto by Terraform and its AWS provider. moto boots nothing and has no refresh."""

import base64
import json
import shutil

import hcl2
import pytest
import yaml
from moto.autoscaling.responses import AutoScalingResponse
from moto.core.responses import ActionResult

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.image.local_aws import REGION, aws, call, install_client
from tests.support.programs.conda import TERRAFORM

__all__ = ["aws"]  # pytest finds fixtures here

FOLDER = ROOT / "packaging" / "images" / "terraform"


def test_the_hook_abandons_by_default_and_waits_longer_than_the_script():
    resources = hcl2.loads((FOLDER / "main.tf").read_text())["resource"]
    (group,) = [each['"aws_autoscaling_group"']['"docker"'] for each in resources if '"aws_autoscaling_group"' in each]
    (hook,) = group["initial_lifecycle_hook"]
    assert hook["default_result"] == '"ABANDON"'
    assert "\nSTEP_SECONDS = 180.0\n" in (FOLDER / "join.py").read_text()
    assert hook["heartbeat_timeout"] > 4 * 180


@pytest.fixture
def terraform(aws, tmp_path):
    """Give a function that runs Terraform in a copy of the example."""
    shutil.copytree(FOLDER, tmp_path / "example")
    plugins = install_client("terraform-provider-aws==6.46.0", tmp_path / "provider") / "plugins"
    environment = {**aws, "CHECKPOINT_DISABLE": "1", "HOME": str(tmp_path), "TF_CLI_ARGS": "-no-color"}

    def command(*words):
        return run([str(TERRAFORM.path()), *words], cwd=tmp_path / "example", env=environment, timeout=500)

    command("init", f"-plugin-dir={plugins}")
    yield command
    shutil.rmtree(tmp_path / "provider")


@pytest.fixture
def requests(monkeypatch):
    """Give the list of the requests that change the group, with their parameters."""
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


def instances(role):
    filters = [{"Name": "tag:consul", "Values": [role]}, {"Name": "instance-state-name", "Values": ["running"]}]
    found = call("ec2", "describe_instances", Filters=filters)["Reservations"]
    return sorted(each["InstanceId"] for reservation in found for each in reservation["Instances"])


def newest_template(role):
    """Return the cloud-config of a role's new instances, and the policy of their profile."""
    templates = call("ec2", "describe_launch_templates")["LaunchTemplates"]
    (name,) = [each["LaunchTemplateName"] for each in templates if f"-{role}-" in each["LaunchTemplateName"]]
    versions = call("ec2", "describe_launch_template_versions", LaunchTemplateName=name)["LaunchTemplateVersions"]
    data = max(versions, key=lambda each: each["VersionNumber"])["LaunchTemplateData"]
    user_data = base64.b64decode(data["UserData"])
    assert user_data.startswith(b"#cloud-config\n")
    assert len(user_data) < 16 * 1024
    profile = call("iam", "get_instance_profile", InstanceProfileName=data["IamInstanceProfile"]["Name"])
    owner = profile["InstanceProfile"]["Roles"][0]["RoleName"]
    (policy,) = call("iam", "list_role_policies", RoleName=owner)["PolicyNames"]
    return yaml.safe_load(user_data), call("iam", "get_role_policy", RoleName=owner, PolicyName=policy)[
        "PolicyDocument"
    ]


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_the_hook_precedes_the_hosts_and_a_new_image_launches_before_it_terminates(terraform, requests):
    terraform("fmt", "-check", "-diff")
    subnets = [each["SubnetId"] for each in call("ec2", "describe_subnets")["Subnets"]]
    old, new = [each["ImageId"] for each in call("ec2", "describe_images")["Images"][:2]]
    apply = ("apply", "-auto-approve", "-input=false", f"-var=subnets={json.dumps(subnets)}", "-var=servers=3")

    # The parameter with the key does not exist here, so Terraform cannot have read it.
    terraform(*apply, f"-var=ami={old}")
    (_, create), (_, hook), (_, grow) = requests
    assert (create["MaxSize"], grow["DesiredCapacity"]) == ("0", "3")
    assert (hook["LifecycleHookName"], hook["DefaultResult"]) == ("check", "ABANDON")
    servers = instances("server")
    assert len(servers) == 3

    template = create["LaunchTemplate.LaunchTemplateId"]
    (version,) = call("ec2", "describe_launch_template_versions", LaunchTemplateId=template)["LaunchTemplateVersions"]
    user_data = base64.b64decode(version["LaunchTemplateData"]["UserData"])
    assert user_data.startswith(b"#cloud-config\n")
    assert len(user_data) < 16 * 1024
    assert yaml.safe_load(user_data) == {
        "write_files": [{"path": "/run/consul-join.py", "content": (FOLDER / "join.py").read_text()}],
        "runcmd": [["python3", "/run/consul-join.py", "/consul/gossip-key", "--hook", "check"]],
    }

    (role,) = [each["RoleName"] for each in call("iam", "list_roles")["Roles"]]
    (name,) = call("iam", "list_role_policies", RoleName=role)["PolicyNames"]
    policy = call("iam", "get_role_policy", RoleName=role, PolicyName=name)["PolicyDocument"]
    assert [each["Resource"] for each in policy["Statement"]] == [
        "*",
        f"arn:aws:ssm:{REGION}:123456789012:parameter/consul/gossip-key",
        f"arn:aws:autoscaling:{REGION}:123456789012:autoScalingGroup:*:autoScalingGroupName/consul-docker-host-*",
    ]
    assert create["AutoScalingGroupName"].startswith("consul-docker-host-")

    terraform(*apply, f"-var=ami={new}")
    refresh = dict(requests)["StartInstanceRefresh"]
    assert (refresh["Preferences.MinHealthyPercentage"], refresh["Preferences.MaxHealthyPercentage"]) == ("100", "110")
    assert instances("server") == servers

    terraform(*apply, f"-var=ami={new}", "-var=token_path=/consul/tokens")
    assert instances("server") == servers
    scripts, arn = "/usr/local/lib/consul-ec2", f"arn:aws:ssm:{REGION}:123456789012:parameter/consul/tokens"
    for role, options, parameters in (
        ("server", [], [f"{arn}/founder", f"{arn}/server", f"{arn}/client"]),
        ("client", ["--hook", "check"], f"{arn}/client"),
    ):
        config, policy = newest_template(role)
        assert config["runcmd"] == [["python3", f"{scripts}/member.py", "/consul/tokens", role, *options]]
        files = {each["path"]: each["content"] for each in config["write_files"]}
        assert files == {f"{scripts}/{name}": (FOLDER / name).read_text() for name in ("join.py", "member.py")}
        assert [each["Resource"] for each in policy["Statement"] if "ssm:" in str(each["Action"])] == [parameters]
