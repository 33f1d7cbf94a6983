"""A fleet of one server and two clients, from nothing through changes and versions to removal, in this order."""

import json
import re
import shutil
import uuid
from pathlib import Path

import pytest

from consul_docker_host.core.workspace import Workspace
from tests.deploy.kit import NO_ANSWER, Fleet, keyring, of, pids, pyinfra, trouble
from tests.support.containers.namespace import CONTAINER, GONE, IN_IT
from tests.support.packages import DIG, NAME
from tests.support.tested import DIST
from tests.support.variants import earlier_version
from tools.release.version import current_version

VERSION = current_version(Workspace())

pytestmark = [pytest.mark.long, pytest.mark.sequence]

SETTINGS = f"/etc/default/{NAME}"
# What Registrator does for a published port, asked from within a container.
REGISTER = f"""
printf '%s' "$SERVICE" | {IN_IT} sh -c 'curl -sf -X PUT -d @- http://$CONSUL_HTTP_ADDR/v1/agent/service/register'
"""
OWN_LINE = "# the administrator's own line"


def test_a_first_deploy_makes_healthy_hosts_of_three_distributions(fleet: Fleet) -> None:
    fleet.write()
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    path = fleet.folder / "gossip-keys" / "fleet.key"
    assert "the new cluster is manually configured" in report["messages"][0]
    assert f"made the gossip key of the new cluster: {path}" in report["messages"]
    assert path.stat().st_mode & 0o777 == 0o600
    assert path.read_text().strip() in keyring(fleet.server)
    for host in fleet.hosts:
        assert of(report, host)["before"] == ""
        assert of(report, host)["after"].startswith(VERSION)
        checked = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
        assert {item["name"]: item["state"] for item in checked["links"]}["joined"] == "ok"


def test_a_second_run_and_a_dry_run_change_nothing(fleet: Fleet) -> None:
    before = [pids(host) for host in fleet.hosts]
    for words in (("deploy", "--dry"), ("deploy",)):
        report = fleet.report(*words)
        assert report["ok"], trouble(report)
        assert [each["changed"] for each in report["hosts"]] == [[], [], []]
    output = pyinfra(fleet, "--dry", "--json")
    found = re.findall(r'"hosts_with_change": (\[[^]]*\])', output)
    assert found, output
    assert {each.replace(" ", "") for each in found} == {"[]"}, output
    assert [pids(host) for host in fleet.hosts] == before


def test_a_service_of_one_host_is_found_by_name_in_a_container_of_every_other(fleet: Fleet) -> None:
    owner = fleet.clients[-1]
    for host in fleet.hosts:
        host.run(f"set -e\n{CONTAINER}")
    owner.run(REGISTER, environment={"SERVICE": json.dumps({"Name": "webservice", "Port": 80})})
    for host in fleet.hosts:
        question = f"{IN_IT} {DIG} webservice.service.consul | grep -qFx {owner.address()}"
        host.wait_until(question, 30, what="the name answers")
        host.run(GONE)


def test_a_setting_restarts_the_program_that_reads_it_and_no_other(fleet: Fleet) -> None:
    host = fleet.clients[0]
    host.run(["sed", "-i", f"1i {OWN_LINE}", SETTINGS])
    first, others = pids(host), [pids(each) for each in (fleet.server, fleet.clients[1])]
    for data, restarted, kept in (
        ({"cdh_upstreams": ["192.0.2.53"], **NO_ANSWER}, "dnsmasq", "consul"),
        ({"cdh_upstreams": ["192.0.2.53"], "cdh_host_ip": host.address(), **NO_ANSWER}, "consul", "dnsmasq"),
    ):
        before = pids(host)
        fleet.write(client_deb=data)
        report = fleet.report("deploy")
        assert report["ok"], trouble(report)
        after = pids(host)
        assert before[restarted] != after[restarted]
        assert before[kept] == after[kept]
        assert [each["host"] for each in report["hosts"] if each["changed"]] == [host.name]
    assert first.keys() == pids(host).keys()
    assert [pids(each) for each in (fleet.server, fleet.clients[1])] == others
    assert host.file(SETTINGS).text.startswith(OWN_LINE)


def test_a_deploy_interrupted_before_apply_is_completed_by_the_next(fleet: Fleet) -> None:
    host = fleet.clients[0]
    fleet.write(client_deb={"cdh_upstreams": ["192.0.2.54"], "cdh_host_ip": host.address(), **NO_ANSWER})
    text = host.file(SETTINGS).text.replace("192.0.2.53", "192.0.2.54")
    host.put(SETTINGS, text)
    host.run(["touch", SETTINGS])  # a copy into a container has no time of its own
    report = fleet.report("deploy")
    assert "Apply the settings" in of(report, host)["changed"], report
    assert "192.0.2.54" in host.output("cat /run/consul-docker-host/dnsmasq.env")


def test_a_secret_reaches_consul_alone_and_no_output(fleet: Fleet) -> None:
    token = str(uuid.uuid4())
    path = fleet.folder / "dns.token"
    path.write_text(token)
    path.chmod(0o644)
    fleet.write({"cdh_dns_token": str(path)})
    refused = fleet.inv("deploy")
    assert refused.returncode != 0
    assert refused.output.count("cdh_dns_token: ") == len(fleet.hosts)
    path.chmod(0o600)
    output = pyinfra(fleet, "--debug", "--diff", "-vvv")
    output += fleet.inv("deploy", check=True).output
    assert token not in output
    for host in fleet.hosts:
        placed = host.file("/etc/consul-docker-host/secrets/dns_token")
        assert (placed.mode, placed.owner, placed.text.strip()) == ("0640", "root:consul", token)
        assert host.run(f"journalctl --no-pager | grep -q {token}", check=False).returncode == 1
    fleet.write()
    assert fleet.report("deploy")["ok"]
    assert not fleet.server.file("/etc/consul-docker-host/secrets/dns_token").exists


@pytest.fixture(scope="module")
def earlier(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give a folder with an earlier version, as deb and rpm."""
    folder = tmp_path_factory.mktemp("earlier")
    for package_format in ("deb", "rpm"):
        made = earlier_version(folder / f"checkout-{package_format}", package_format)
        shutil.copy(made, folder)
    return folder


def test_the_named_version_is_installed_whether_older_or_newer(fleet: Fleet, earlier: Path) -> None:
    for folder, version in ((earlier, "0.0.9"), (DIST, VERSION)):
        fleet.write({"cdh_packages": str(folder), "cdh_protect": False})
        report = fleet.report("deploy")
        assert report["ok"], trouble(report)
        for host in fleet.hosts:
            assert of(report, host)["after"].startswith(version)
            assert of(report, host)["before"] != of(report, host)["after"]


def test_all_inventory_mistakes_are_reported_and_no_host_is_changed(fleet: Fleet) -> None:
    fleet.write({"cdh_datacentre": "x"}, server={"cdh_acl": "some"}, client_deb={"cdh_gossip_key": "/nowhere"})
    result = fleet.inv("deploy")
    assert result.returncode != 0
    for line in (
        "server: cdh_acl: 'some' is not valid; use off, allow, deny",
        "client-deb: cdh_gossip_key: /nowhere: no such file",
        "client-rpm: cdh_datacentre: unknown key; did you mean cdh_datacenter?",
        "5 mistakes",
    ):
        assert line in result.output


def test_plain_pyinfra_keeps_a_generated_gossip_key_on_the_hosts(fleet: Fleet) -> None:
    """Plain pyinfra does not know the file beside the inventory, nor does another operator's checkout."""
    fleet.write()
    pyinfra(fleet)
    for host in fleet.hosts:
        host.wait_until("[ $(consul members | grep -c ' alive ') = 3 ]", 60, what="each is a member")
    path = fleet.folder / "gossip-keys" / "fleet.key"
    key, before = path.read_text(), [pids(host) for host in fleet.hosts]
    path.unlink()
    report = fleet.report("deploy")
    assert report["stopped"].startswith("stopped before the first host: gossip is encrypted there"), trouble(report)
    assert [pids(host) for host in fleet.hosts] == before
    path.write_text(key)
    path.chmod(0o600)
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert [each["changed"] for each in report["hosts"]] == [[], [], []]


def test_a_removal_leaves_consul_and_nothing_of_ours(fleet: Fleet) -> None:
    fleet.write({"cdh_purge": True})
    report = fleet.report("deploy.remove", "--allow=consul:quorum-lost")
    assert report["ok"], trouble(report)
    for host in fleet.hosts:
        assert of(report, host)["after"] == ""
        assert not host.file(f"/usr/bin/{NAME}").exists
        assert not host.file("/etc/consul-docker-host/secrets/dns_token").exists
        assert host.file("/usr/bin/consul").exists
    again = fleet.report("deploy.remove")
    assert [each["changed"] for each in again["hosts"]] == [[], [], []]
