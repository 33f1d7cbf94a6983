"""The module, applied to moto by Terraform and its AWS provider. moto boots nothing and has no refresh."""

import base64
import fnmatch
import json
import re
import shutil

import hcl2
import pytest

from tests.image.local_aws import ACCOUNT, REGION, aws, call
from tests.image.terraform_kit import (
    FOLDER,
    amis,
    group_of,
    instances,
    new_project,
    plugins,
    requests,
    resources,
    template,
    user_data,
)
from tests.support.programs.cloud_init import unpacked
from tests.support.releases import STORED

__all__ = ["aws", "plugins", "requests"]  # pytest finds fixtures here

SCRIPTS, SETTINGS = "/usr/local/lib/consul-ec2", "etc/default/consul-docker-host"
PARAMETERS = f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter/consul"
TOKENS = {"token_path": "/consul/tokens"}
OWN = f"""#cloud-config
packages: [htop]
write_files:
  - {{path: /etc/shop.env, permissions: 0600, content: "PASSWORD=s\u00e9same ${{x}}"}}
  - {{path: /{SETTINGS}, content: "APPLICATIONS=all"}}
runcmd: [echo mine]
"""


def test_the_hook_abandons_by_default_and_outlasts_the_loading_of_images():
    found = hcl2.loads((FOLDER / "main.tf").read_text())["resource"]
    (group,) = [each['"aws_autoscaling_group"']['"docker"'] for each in found if '"aws_autoscaling_group"' in each]
    (hook,) = group["initial_lifecycle_hook"]
    assert hook["default_result"] == '"ABANDON"'
    unit = (FOLDER.parent / "every/etc/systemd/system/consul-docker-host-preload.service").read_text()
    (minutes,) = re.findall(r"^TimeoutStartSec=(\d+)min$", unit, re.MULTILINE)
    assert hook["heartbeat_timeout"] >= (int(minutes) + 5) * 60


def test_another_list_of_subnets_replaces_no_server():
    found = hcl2.loads((FOLDER / "main.tf").read_text())["resource"]
    (server,) = [each['"aws_instance"']['"server"'] for each in found if '"aws_instance"' in each]
    (lifecycle,) = server["lifecycle"]
    assert "subnet_id" in lifecycle["ignore_changes"]


def test_token_path_is_required_and_may_be_null():
    found = hcl2.loads((FOLDER / "variables.tf").read_text())["variable"]
    (variable,) = [each['"token_path"'] for each in found if '"token_path"' in each]
    assert {"default", "nullable"}.isdisjoint(variable)


@pytest.fixture
def project(aws, plugins, tmp_path):
    return new_project(tmp_path / "project", aws, plugins)


@pytest.fixture
def first_boot(tmp_path_factory):
    """Give a function that returns what cloud-init makes of a template's user data, and the root with its files."""

    def boot(prefix):
        root, cloud_init = tmp_path_factory.mktemp("root"), unpacked()
        config = cloud_init.merge(tmp_path_factory.mktemp("cloud"), user_data(prefix))
        assert cloud_init.write_files(config, root) == ""
        return config, root

    return boot


def released_module(version, directory):
    shutil.unpack_archive(STORED / f"{version}-terraform.tar.gz", directory / version)
    return directory / version


def sizes(project, cluster):
    group = group_of(project.outputs(cluster)["group"])
    return group["MinSize"], group["DesiredCapacity"], group["MaxSize"]


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_clusters_stay_apart_and_a_new_image_keeps_the_servers_and_the_capacity(project, requests, first_boot):
    old, new, of_servers = amis()[:3]
    shop = TOKENS | {"name": "shop", "min_size": 1, "max_size": 6, "applications": ["shop", "blog"]}
    shop |= {"cloud_config": OWN, "server_cloud_config": OWN, "backup_bucket": "kept"}
    shop |= {"server_ami": of_servers, "server_instance_type": "t3.small"}
    # Its name begins with the other's. The parameter with its key does not exist, so Terraform cannot have read it.
    plain = {"name": "shop-2", "size": 3, "encrypted": False, "applications": [], "token_path": None}
    project.declare(default=TOKENS, shop=shop, plain=plain)
    project.run("fmt", "-check", "-diff", "-recursive", "module")
    project.run("apply")
    outputs = {name: project.outputs(name) for name in ("default", "shop", "plain")}

    group = outputs["shop"]["group"]
    (_, create), (_, hook), (_, grow) = [each for each in requests if each[1]["AutoScalingGroupName"] == group]
    assert (create["MaxSize"], hook["LifecycleHookName"], grow["MinSize"]) == ("0", "check", "1")
    assert [sizes(project, name) for name in outputs] == [(3, 3, 4), (1, 1, 6), (3, 3, 4)]

    servers = [instances(tag) for tag in ("server", "shop-server", "shop-2-server")]
    assert [len(each) for each in servers] == [1, 1, 1]
    assert len({each["security_group"] for each in outputs.values()}) == 3
    for own in outputs.values():
        (pattern,) = resources(own["host_role"], "autoscaling")
        assert fnmatch.filter([each["group"] for each in outputs.values()], pattern.split("/")[-1]) == [own["group"]]
    assert [resources(each["host_role"], "ssm") for each in outputs.values()] == [
        [f"{PARAMETERS}/{name}"] for name in ("tokens/client", "tokens/shop/client", "shop-2/gossip-key")
    ]
    roles = outputs["shop"]
    assert resources(roles["server_role"], "ssm") == [
        f"{PARAMETERS}/tokens/shop/{name}" for name in ("founder", "server", "client")
    ]
    assert resources(roles["server_role"], "s3") == ["arn:aws:s3:::kept/shop/*", "arn:aws:s3:::kept"]
    assert resources(roles["host_role"], "s3") == []

    machines = [template(prefix) for prefix in ("cdh-shop.server", "cdh-shop.client", "cdh-shop-2.client")]
    assert [
        (each["ImageId"], each["InstanceType"], each["BlockDeviceMappings"][0]["Ebs"].get("Encrypted"))
        for each in machines
    ] == [(of_servers, "t3.small", True), (old, "t3.medium", True), (old, "t3.medium", None)]
    for data, role in zip(machines, (roles["server_role"], roles["host_role"]), strict=False):
        profile = call("iam", "get_instance_profile", InstanceProfileName=data["IamInstanceProfile"]["Name"])
        assert [each["RoleName"] for each in profile["InstanceProfile"]["Roles"]] == [role]

    for role, options, settings in (
        ("server", [], "APPLICATIONS=none\nBACKUP_COMMAND="),
        ("client", ["--hook", "check", "--application=shop", "--application=blog"], "APPLICATIONS=shop,blog\n"),
    ):
        config, root = first_boot(f"cdh-shop.{role}")
        ours = ["python3", f"{SCRIPTS}/member.py", "/consul/tokens/shop", role, "--tag", "shop-server", *options]
        assert (config["runcmd"], config["packages"]) == (["echo mine", ours], ["htop"])
        secrets = root / "etc/shop.env"
        assert (secrets.read_text(), secrets.stat().st_mode & 0o777) == ("PASSWORD=s\u00e9same ${x}", 0o600)
        first, rest = (root / SETTINGS).read_text().split("\n", 1)
        assert (first, settings in rest, "DISPOSABLE=yes\n" in rest) == ("APPLICATIONS=all", True, role == "client")
        assert (root / SCRIPTS[1:] / "member.py").read_text() == (FOLDER / "member.py").read_text()
    config, root = first_boot("cdh-shop-2.client")
    assert config["runcmd"] == [
        ["python3", f"{SCRIPTS}/join.py", "/consul/shop-2/gossip-key", "--tag", "shop-2-server", "--hook", "check"]
    ]
    assert (root / SETTINGS).read_text().split() == ["DISPOSABLE=yes", "APPLICATIONS=none"]

    for name, capacity in (("default", 4), ("shop", 5)):
        named = {"AutoScalingGroupName": outputs[name]["group"]}
        call("autoscaling", "set_desired_capacity", **named, DesiredCapacity=capacity)
    project.declare(default=TOKENS, shop=shop | {"ami": new, "max_size": 8}, plain=plain | {"size": 1})
    project.run("apply")
    assert [sizes(project, name) for name in outputs] == [(3, 4, 4), (1, 5, 8), (1, 1, 2)]
    (refresh,) = [fields for action, fields in requests if action == "StartInstanceRefresh"]
    limits = refresh["Preferences.MinHealthyPercentage"], refresh["Preferences.MaxHealthyPercentage"]
    assert (refresh["AutoScalingGroupName"], limits) == (group, ("100", "110"))
    assert [instances(tag) for tag in ("server", "shop-server", "shop-2-server")] == servers


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_a_state_of_0_3_keeps_its_servers_and_new_hosts_find_them(project, tmp_path):
    former = released_module("0.3.0", tmp_path)
    clusters = {"tokens": TOKENS | {"servers": 3, "size": 2}, "plain": {}}
    project.declare(former, **clusters)
    project.run("apply")
    project.declare(**clusters | {"plain": {"token_path": None}})
    project.run("plan", "-out=plan")
    plan = json.loads(project.run("show", "-json", "plan").stdout)

    changed = [each for each in plan["resource_changes"] if each["change"]["actions"] != ["no-op"]]
    assert {(each["type"], *each["change"]["actions"]) for each in changed} == {
        (kind, "update") for kind in ("aws_launch_template", "aws_autoscaling_group", "aws_iam_role_policy")
    }
    assert sum(each["type"] == "aws_instance" for each in plan["resource_changes"]) == len(instances("server")) == 4
    for cluster, start in (
        ("tokens", ["python3", f"{SCRIPTS}/member.py", "/consul/tokens", "client"]),
        ("plain", ["python3", f"{SCRIPTS}/join.py", "/consul/gossip-key"]),
    ):
        (hosts,) = [
            each for each in changed if each["address"] == f'module.{cluster}.aws_launch_template.host["client"]'
        ]
        planned = base64.b64decode(hosts["change"]["after"]["user_data"])
        config = unpacked().merge(tmp_path / cluster, planned)
        assert config["runcmd"] == [[*start, "--tag", "server", "--hook", "check"]]


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_a_state_of_0_4_keeps_its_instances_and_new_servers_accept_any_tag(project, requests, tmp_path):
    """With tags in the metadata, EC2 refuses a key such as "Cost Center", which default_tags would give a server."""
    former = released_module("0.4.0", tmp_path)
    shop = TOKENS | {"name": "shop", "servers": 3, "size": 1, "backup_bucket": "kept"}
    project.declare(former, shop=shop)
    project.run("apply")
    servers = instances("shop-server")
    project.declare(shop=shop)
    project.run("plan", "-out=plan")
    changes = json.loads(project.run("show", "-json", "plan").stdout)["resource_changes"]
    actions = {each["address"].removeprefix("module.shop."): each["change"]["actions"] for each in changes}
    assert [actions[f"aws_instance.server[{number}]"] for number in range(3)] == [["no-op"]] * 3
    assert actions['aws_launch_template.host["server"]'] == ["update"]

    project.run("apply", "plan")
    assert (len(servers), instances("shop-server")) == (3, servers)
    assert "StartInstanceRefresh" not in dict(requests)
    options = [template(f"cdh-shop.{role}")["MetadataOptions"] for role in ("server", "client")]
    assert [each["InstanceMetadataTags"] for each in options] == ["disabled", "enabled"]


def planned(project):
    """Return the planned attributes of each resource."""
    project.run("plan", "-out=plan")
    changes = json.loads(project.run("show", "-json", "plan").stdout)["resource_changes"]
    return {each["address"].removeprefix("module."): each["change"]["after"] for each in changes}


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_only_a_group_with_secrets_gets_other_user_data_and_may_read_them(project, tmp_path):
    project.declare(released_module("0.4.0", tmp_path), plain=TOKENS)
    hosts = 'aws_launch_template.host["client"]'
    former = planned(project)[f"plain.{hosts}"]["user_data"]
    secrets = {"application_secrets": {"shop": "/consul/shop:2"}, "cloud_config": f"a: {'x' * 5000}"}
    project.declare(plain=TOKENS, shop=TOKENS | secrets)
    project.run("fmt", "-check", "-diff", "-recursive", "module")
    found = planned(project)
    assert found[f"plain.{hosts}"]["user_data"] == former
    servers = {found[f'{name}.aws_launch_template.host["server"]']["user_data"] for name in ("plain", "shop")}
    assert len(servers) == 1

    (statement,) = json.loads(found["shop.aws_iam_role_policy.application_secrets[0]"]["policy"])["Statement"]
    assert statement == {"Effect": "Allow", "Action": "ssm:GetParameter", "Resource": [f"{PARAMETERS}/shop"]}
    config = unpacked().merge(tmp_path / "cloud", base64.b64decode(found[f"shop.{hosts}"]["user_data"]))
    fetch = ["python3", f"{SCRIPTS}/application_secrets.py", "--secret=shop=/consul/shop:2", "check"]
    member = ["python3", f"{SCRIPTS}/member.py", "/consul/tokens", "client", "--tag", "server", "--hook", "check"]
    assert config["runcmd"] == [[*fetch, *member, "--application=shop"]]
    files = {each["path"]: each["content"] for each in config["write_files"]}
    assert fetch[1] in files
    postponed = files[f"/{SETTINGS}"].removeprefix("\nDISPOSABLE=yes\n")
    assert f"POSTPONED = {json.dumps(postponed)}\n" in (FOLDER / "application_secrets.py").read_text()


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs("micromamba")
def test_a_wrong_input_is_refused_with_its_remedy(project):
    mistakes = {
        "lower-case letters": {"name": "Shop.1"},
        "For none give []": {"applications": ["none"]},
        "without s3://": {"backup_bucket": "s3://kept"},
        "and not the secrets": {"application_secrets": {"shop": "PASSWORD=example"}},
        "var.cloud_config": {"cloud_config": "#!/bin/sh\necho mine\n"},
        "var.server_cloud_config": {"server_cloud_config": "runcmd:\n"},
        "exceeds EC2's 16 KiB": {"cloud_config": f"a: {'x' * 9000}"},
        "backup_bucket needs token_path": {"backup_bucket": "kept", "token_path": None},
        "the group does not run": {"applications": ["blog"], "application_secrets": {"shop": "/shop/env"}},
        "kms_key needs": {"kms_key": f"arn:aws:kms:{REGION}:{ACCOUNT}:key/1", "encrypted": False},
        "below the minimum of 5": {"size": 5, "max_size": 2},
        "needs target_groups": {"load_balancer_security_groups": ["sg-1"]},
    }
    # Terraform validates all variables before it plans anything.
    for texts in (list(mistakes)[:6], list(mistakes)[6:]):
        project.declare(**{f"wrong{number}": TOKENS | mistakes[text] for number, text in enumerate(texts)})
        done = project.run("plan", check=False)
        errors = " ".join(done.stderr.split())
        assert (done.returncode, [text for text in texts if text not in errors]) == (1, []), done.stderr
