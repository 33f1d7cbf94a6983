"""The deploy refuses real hosts of releases before 0.6.0 without a change, and works after the steps that it prints."""

import re

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import DEPLOY_SECONDS, fleet_of, pids, ready_ssh_image, trouble
from tests.install.release_kit import SETTINGS, install_release, wait_for_upgrade
from tests.support.packages import FORMER_SERVER_SETTINGS, NAME, wait_for_consul
from tests.support.releases import OLDEST_VERSION

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
FILES = f"find {SETTINGS} /etc/{NAME} /var/lib/{NAME}* -type f | sort | xargs sha256sum"


@pytest.fixture
def fleet(lab, tmp_path):
    """Give a running server of 0.3.0, and a client with the oldest rpm."""
    images = (("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12")))
    with fleet_of(lab, tmp_path, *images) as fleet:
        server, client = fleet.hosts
        install_release(server, "0.3.0", Family.DEB)
        install_release(client, OLDEST_VERSION, Family.RPM)
        for host, settings in ((server, FORMER_SERVER_SETTINGS), (client, f"RETRY_JOIN={server.address()}\n")):
            host.put(SETTINGS, host.file(SETTINGS).text + settings)
            host.run([NAME, "apply"], seconds=120)
        wait_for_consul(server)
        client.wait_until("consul kv put site/motto kept", 60)
        fleet.write()
        yield fleet


def state_of(fleet):
    return [(host.output([NAME, "--version"]), host.output(FILES), pids(host)) for host in fleet.hosts]


def test_the_deploy_changes_nothing_until_apt_and_dnf_have_upgraded_the_hosts(fleet):
    before = state_of(fleet)
    refused = fleet.inv("deploy")
    assert (refused.returncode, state_of(fleet)) == (1, before), refused.output
    steps = re.findall(r"to upgrade it, run: (.*)", refused.output)
    assert [re.findall(r"(\S+) install -y", step) for step in steps] == [["apt-get"], ["dnf"]], refused.output

    for step in steps:
        run(["sh", "-ec", step], cwd=ROOT, timeout=scaled(DEPLOY_SECONDS))
        wait_for_upgrade(fleet.server)
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    assert [host.output(f"{NAME} consul kv get site/motto") for host in fleet.hosts] == ["kept", "kept"]
