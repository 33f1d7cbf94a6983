"""Scenario: the user data that Terraform has rendered boots on the real image, with the commands of the manual."""

import json
from types import SimpleNamespace

import pytest
from moto.autoscaling.responses import AutoScalingResponse
from moto.core.responses import EmptyResult

from tests.image.ec2_network import running_cloud
from tests.image.kit import SHOP_TEXT, shop_image
from tests.image.local_aws import REGION, call, running_moto
from tests.image.terraform_kit import PAGE, group_of, instances, new_project, plugins, user_data
from tests.support.documented import block_with

__all__ = ["plugins"]  # pytest finds fixtures here

pytestmark = [pytest.mark.long, pytest.mark.timeout(7200), pytest.mark.sequence, pytest.mark.needs("micromamba")]

BUCKET = "backups"
FETCH = "import urllib.request as r; print(r.urlopen('http://shop.service.consul/', timeout=30).read().decode())"
SHOP_ANSWERS = f'python3 -c "{FETCH}" | grep -x "{SHOP_TEXT}"'


def mock_hook(monkeypatch):
    """Add the actions that moto lacks; return the heartbeats and the results by instance."""
    beats, results = set(), {}

    def beat(response):
        beats.add(response._get_param("InstanceId"))
        return EmptyResult()

    def complete(response):
        names = ("AutoScalingGroupName", "LifecycleHookName", "LifecycleActionResult")
        results[response._get_param("InstanceId")] = [response._get_param(name) for name in names]
        return EmptyResult()

    monkeypatch.setattr(AutoScalingResponse, "record_lifecycle_action_heartbeat", beat, raising=False)
    monkeypatch.setattr(AutoScalingResponse, "complete_lifecycle_action", complete, raising=False)
    return beats, results


@pytest.fixture(scope="module")
def cluster(plugins, tmp_path_factory):
    """Give a server and a host of the group, launched a moment ago."""
    image, folder = shop_image(), tmp_path_factory.mktemp("ec2")
    with pytest.MonkeyPatch.context() as patch, running_moto(patch, folder) as aws, running_cloud(folder) as cloud:
        beats, results = mock_hook(patch)
        call("s3", "create_bucket", Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": REGION})
        of_hosts = cloud.cloud_config()
        secrets = {"path": "/etc/consul-docker-host/applications/shop.env", "permissions": "0600"}
        of_hosts["write_files"] += [secrets | {"content": "PASSWORD=example"}]
        inputs = {"name": "shop", "token_path": "/consul/tokens", "applications": ["shop"], "backup_bucket": BUCKET}
        inputs |= {"cloud_config": json.dumps(of_hosts), "server_cloud_config": json.dumps(cloud.cloud_config())}
        project = new_project(folder / "project", aws, plugins)
        project.declare(shop=inputs, other={"name": "other", "token_path": "/consul/tokens"})
        project.run("apply")
        group = project.outputs("shop")["group"]

        def launch_server():
            return cloud.launch(image, *instances("shop-server"), user_data("cdh-shop.server-"))

        server = launch_server()
        host = cloud.launch(image, group_of(group)["Instances"][0]["InstanceId"], user_data("cdh-shop.client-"), group)
        yield SimpleNamespace(
            server=server,
            host=host,
            group=group,
            beats=beats,
            results=results,
            project=project,
            launch_server=launch_server,
        )


def assert_in_service(cluster):
    host = cluster.host
    host.wait_until(lambda: host.identity in cluster.results, 1800)
    assert cluster.results[host.identity] == [cluster.group, "check", "CONTINUE"], host.machine.report()
    assert host.identity in cluster.beats


def stored_backups():
    return [each["Key"] for each in call("s3", "list_objects_v2", Bucket=BUCKET).get("Contents", [])]


def test_the_host_enters_service_and_the_server_reaches_its_application_by_name(cluster):
    assert_in_service(cluster)
    assert cluster.server.run(SHOP_ANSWERS) == SHOP_TEXT
    assert cluster.server.run("getent hosts shop.service.consul").split()[0] == cluster.host.address


def test_both_were_set_up_as_ec2_instances_with_their_own_files(cluster):
    for instance in (cluster.server, cluster.host):
        instance.wait_until("test -e /run/cloud-init/result.json")
        result = json.loads(instance.run("cat /run/cloud-init/result.json"))["v1"]
        assert (result["datasource"][:13], result["errors"]) == ("DataSourceEc2", [])
    assert cluster.host.run("cat /etc/consul-docker-host/applications/shop.env") == "PASSWORD=example"
    assert cluster.host.run("grep -x DISPOSABLE=yes /etc/default/consul-docker-host")
    assert cluster.server.run("find /etc/consul-docker-host -name shop.env") == ""


def test_auto_join_finds_the_server_of_this_cluster_alone(cluster):
    assert len(instances("other-server")) == 1
    assert json.loads(cluster.host.run("cat /run/consul-docker-host/cloud-servers"))["servers"] == [
        cluster.server.address
    ]


def test_the_server_has_never_started_the_application(cluster):
    """Its directory would stay after a removal."""
    directory = "find /var/lib/consul-docker-host-applications -name shop"
    assert (cluster.server.run(directory), bool(cluster.host.run(directory))) == ("", True)
    assert cluster.server.run("docker ps --all --quiet") == ""


def test_the_timer_puts_a_backup_into_the_bucket(cluster):
    cluster.server.wait_until(stored_backups)
    (key,) = stored_backups()
    assert key == f"shop/{cluster.server.run('ls /var/backups/consul-docker-host')}"


def test_a_host_that_launches_during_a_rotation_waits_for_the_new_token(cluster):
    server, host, key = cluster.server, cluster.host, "sha256sum /etc/consul-docker-host/cluster/gossip.key"
    old_key = server.run(key)
    # As if the manual's command had been interrupted.
    server.run("consul-docker-host rotate")
    # This spares the boot of a third guest.
    host.run("consul-docker-host leave --yes")
    del cluster.results[host.identity]
    host.run("systemd-run --unit=launch sh /var/lib/cloud/instance/scripts/runcmd")
    host.wait_until("journalctl --unit=consul-docker-host-join | grep rotation")
    assert host.identity not in cluster.results
    server.run(block_with(PAGE, "consul-ec2 rotate"))
    assert_in_service(cluster)
    before = stored_backups()
    assert "are retired" in server.run(block_with(PAGE, "rotate --finish"))
    assert host.run(key) == server.run(key) != old_key
    assert server.run(SHOP_ANSWERS) == SHOP_TEXT
    assert len(stored_backups()) == len(before) + 1


def test_the_server_restores_the_newest_backup_of_the_bucket(cluster):
    server, colour = cluster.server, "consul-docker-host consul kv"
    server.run(f"{colour} put colour blue; systemctl start consul-docker-host-backup; {colour} put colour red")
    server.run(block_with(PAGE, "consul-ec2 fetch"))
    assert server.run(f"{colour} get colour") == "blue"
    assert "is a server of the cluster" in server.run(block_with(PAGE, "consul-ec2 renew"))


def test_a_new_server_restores_the_cluster_after_the_loss_of_the_only_one(cluster):
    cluster.server.machine.cut_power()
    cluster.project.run("apply", "-replace=module.shop.aws_instance.server[0]")
    server = cluster.launch_server()
    server.wait_until("journalctl --unit=consul-docker-host-join | grep 'trying again'", 1800)
    # `restore` first waits for the attempt to join that is under way: five minutes, with this guest's timeouts.
    assert "This host is the only server" in server.run(block_with(PAGE, "consul-ec2 fetch"), seconds=1200)
    assert server.run("consul-docker-host consul kv get colour") == "blue"
    server.wait_until(SHOP_ANSWERS)
