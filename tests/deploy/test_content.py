"""A deploy compares the content of packages of one version, on one host of each family."""

import json
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from pyinfra_deploy import script
from tests.deploy.kit import DEPLOY_SECONDS, changes, fleet_of, install_by_hand, ready_ssh_image, rebuilt
from tests.support.tested import DIST

pytestmark = [pytest.mark.long, pytest.mark.sequence]

SERVICE = '[[services]]\nname = "rebuilt"\nport = {}\n'
OLD_DEPLOY = r"""
from pyinfra import host
from pyinfra.facts.server import Command
from pyinfra.operations import server
from pyinfra_deploy.agent import ASK
from pyinfra_deploy.lock import RenewedLock, ReturnedLock, TakenLock
from pyinfra_deploy.operations import install_command, room_command

def fact(kind, **arguments):
    return host.get_fact(kind, _stdin="\n", **arguments)

held = fact(TakenLock, who="first")
assert (held.state, fact(TakenLock, who="second").state) == ("held", "taken")
assert fact(RenewedLock, session=held.text) is True
assert fact(ReturnedLock, session=held.text) is True
assert fact(RenewedLock, session=held.text) is False
value = '"a" \\ b\nc'
assert fact(Command, command=f"{ASK}ask PUT kv/old '{value}'").split() == ["true", "200"]
assert fact(Command, command=f"{ASK}api 'kv/old?raw'") == value
server.shell(commands=[room_command(1), install_command("deb", ["consul-docker-host"])])
"""


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    images = [("server", ready_ssh_image(lab, "debian-13")), ("client-rpm", ready_ssh_image(lab, "rpm-12"))]
    with fleet_of(lab, tmp_path_factory.mktemp("fleet"), *images) as running:
        running.write()
        changes(running, "deploy")
        yield running


def test_a_package_that_was_installed_by_hand_is_recognised(fleet, tmp_path):
    install_by_hand(fleet, rebuilt(tmp_path, SERVICE.format(1001)))
    for folder, is_changed in ((tmp_path, False), (DIST, True)):
        fleet.write({"cdh_packages": str(folder)})
        assert ["Install the package" in steps for steps in changes(fleet, "deploy", "--dry")] == [is_changed] * 2


def test_a_rebuilt_package_is_installed_once_and_takes_effect(fleet, tmp_path):
    """The two packages differ in one byte of one file below /etc."""
    fleet.write({"cdh_packages": str(rebuilt(tmp_path, SERVICE.format(1002)))})
    assert fleet.inv("deploy", "--dry", check=True).stdout.count("with other content") == 2
    assert all("1001" in host.file("/etc/consul.d/rebuilt.json").text for host in fleet.hosts)
    assert [steps[:1] for steps in changes(fleet, "deploy")] == [["Install the package"]] * 2
    for host in fleet.hosts:
        assert json.loads(host.output("curl -sf http://127.0.0.1:8500/v1/agent/service/rebuilt"))["Port"] == 1002
    assert changes(fleet, "deploy") == [[], []]


def test_missing_extra_packages_are_found_by_name_and_version(fleet):
    for host, family, sign in zip(fleet.hosts, ("deb", "rpm"), "=-", strict=True):
        version = host.output(script.command("installed.sh", family, "consul-docker-host")).split()[1]
        present = ["consul-docker-host", f"consul-docker-host{sign}{version}"]
        missing = ["no-such-package", f"consul-docker-host{sign}0.0.1"]
        assert host.output(script.command("missing.sh", family, *present, *missing)).split() == missing


def test_a_deploy_with_deprecated_imports_works_and_warns(fleet):
    path = fleet.folder / "old.py"
    path.write_text(OLD_DEPLOY)
    argv = [sys.executable, "-m", "pyinfra", "-y", "--limit=server", str(fleet.folder / "fleet.py"), str(path)]
    done = run(argv, cwd=ROOT, timeout=DEPLOY_SECONDS)
    assert done.stderr.count(" is deprecated; use ") == 5
