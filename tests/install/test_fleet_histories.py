"""Histories of one fleet run on containers and on the simulation's fake hosts, which must agree.

The hosts are three servers. Each history begins and ends with 1.0.0 on all hosts that are up.
"""

import re
from dataclasses import replace

import pytest

from tests.deploy.kit import pids
from tests.support.containers.fleet import container_fleet
from tests.support.simulation.builds import Application, Build
from tests.support.simulation.events import Team
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import SECRETS
from tests.support.simulation.project import Project

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.timeout(1200),
]

FIRST = "1.0.0"
SHOP_SECRETS = f"{SECRETS}shop.env"
# By host, the package's version and the applications that serve, each with the tag of its image.
AT_FIRST = {"s1": (FIRST, {"shop": FIRST}), "s2": (FIRST, {"shop": FIRST}), "s3": (FIRST, {"wiki": FIRST})}


def first_project():
    shop = Application(name="shop", tag=FIRST, variables=("API_KEY",))
    return Project(
        build=Build(version=FIRST, applications=(shop, Application(name="wiki", tag=FIRST))),
        servers=tuple(AT_FIRST),
        placement={host: tuple(applications) for host, (_, applications) in AT_FIRST.items()},
        secrets={"shop": {"API_KEY": "secret-0"}},
    )


class BothFleets(Team):
    """Runs each command on both fleets, which share one project, and returns the result of the real one."""

    def __init__(self, real, fake):
        super().__init__(real.project)
        self.real = real
        self.fake = fake
        self.fake.project = real.project
        self.state = {}

    def run(self, command):
        """Assert that both fleets end with the same exit code, versions and serving applications."""
        self._elect_real_leader()
        real = self.real.run(command)
        fake = self.fake.run(command)
        self.state = self._state_of(self.real)
        assert (fake.code, self._state_of(self.fake)) == (real.code, self.state), f"the fake differs:\n{fake.text}"
        return real

    def host_down(self, host):
        """Cut a host's power in both fleets."""
        self.real.host_down(host)
        self.fake.host_down(host)

    def host_up(self, host):
        """Boot a host in both fleets."""
        self.real.host_up(host)
        self.fake.host_up(host)

    def install_by_hand(self, hosts):
        """Install the package with apt in both fleets."""
        self.real.install_by_hand(hosts)
        self.fake.install_by_hand(hosts)
        self.state = self._state_of(self.real)
        assert self._state_of(self.fake) == self.state

    def append(self, host, path, line):
        """Edit a file on a host, as an administrator does."""
        self.real.hosts[host].run(f"echo {line} >>{path}")
        fake = self.fake.hosts[host]
        fake.write(path, f"{fake.read(path)}{line}\n".encode())

    def revert_project(self):
        """Take back all edits, except for the version's number."""
        first = first_project()
        self.project.build = replace(first.build, version=self.project.build.version)
        self.project.placement = first.placement
        self.project.secrets = first.secrets

    def _elect_real_leader(self):
        """Chance chooses the leader, and the leader decides the order of the servers."""
        if leader := self.real.leader():
            self.fake.world.cluster.leader = self.fake.hosts[leader]

    def _state_of(self, fleet):
        versions = fleet.versions()
        serving = fleet.serving()
        return {host: (versions[host], serving[host]) for host in self.real.hosts}


@pytest.fixture(scope="module")
def deployed(lab, installer, tmp_path_factory):
    with container_fleet(lab, installer, first_project(), tmp_path_factory.mktemp("real")) as real:
        both = BothFleets(real, SimulatedFleet(tmp_path_factory.mktemp("fake"), servers=3))
        assert (both.deploy().code, both.state) == (0, AT_FIRST)
        yield both


@pytest.fixture
def fleet(deployed):
    deployed.revert_project()
    return deployed


def with_shop(version, *hosts):
    """Return the first state, in which these hosts have a release that has changed only the shop."""
    released = {"s1": {"shop": version}, "s2": {"shop": version}, "s3": {"wiki": FIRST}}
    return AT_FIRST | {host: (version, released[host]) for host in hosts}


def refusal(fleet, command):
    """Run a command that must fail without changing a host, and return what it has printed."""
    before = fleet.real.footprint()
    result = command()
    assert (result.code, fleet.real.footprint()) == (1, before)
    return result.stdout


def test_a_rollback_restores_the_applications_and_refuses_to_guess_a_secret(fleet):
    fleet.add_application("blog", "s3")
    fleet.rename_application("wiki", "docs")
    fleet.rename_variable("shop", "PAY_KEY")
    shop = ("1.3.0", {"shop": FIRST})
    released = {"s1": shop, "s2": shop, "s3": ("1.3.0", {"blog": "1.1.0", "docs": FIRST})}
    assert (fleet.deploy().code, fleet.state) == (0, released)

    # The release has served, so a mistyped secret is no reason to take it back.
    correct = fleet.project.secrets["shop"]
    fleet.change_secret(mistyped=True)
    assert fleet.deploy().code == 1
    assert fleet.state in [released | {host: ("1.3.0", {})} for host in ("s1", "s2")]
    assert "the secret PAY_KEY of shop" in refusal(fleet, fleet.rollback)
    fleet.project.secrets["shop"] = correct
    assert (fleet.deploy().code, fleet.state) == (0, released)

    # The former version needs the variable by its former name.
    assert f"needs API_KEY, which {SHOP_SECRETS} lacks on s1, s2" in refusal(fleet, fleet.rollback)
    for host in ("s1", "s2"):
        fleet.append(host, SHOP_SECRETS, "API_KEY=secret-0")
    assert (fleet.rollback().code, fleet.state) == (0, AT_FIRST)


def test_a_rollback_leaves_a_canary_and_a_cancelled_deploy(fleet):
    fleet.release(fails_on="s2")
    canary = with_shop("1.4.0", "s1")
    assert (fleet.deploy(limit="s1").code, fleet.state) == (0, canary)
    assert (fleet.deploy().code, fleet.state) == (1, canary | {"s2": ("1.4.0", {})})
    assert (fleet.rollback().code, fleet.state) == (0, AT_FIRST)

    fleet.release()
    assert fleet.deploy(limit="s1", interrupt="s1 postinst").code == 130
    assert fleet.real.package("s1") == ("half-configured", "1.5.0")
    done = fleet.rollback()
    assert (done.code, fleet.state) == (0, AT_FIRST)
    assert fleet.real.package("s1") == ("installed", FIRST)
    assert f"package: 1.5.0 (partly installed) -> {FIRST}" in done.stdout
    assert "repository" not in done.text


def test_a_hotfix_by_apt_is_a_version_to_return_to_only_after_its_deploy(fleet):
    fleet.release()
    fleet.install_by_hand("s1")
    assert fleet.state == with_shop("1.6.0", "s1")
    fleet.release(fails_on="s2")
    assert fleet.deploy().code == 1
    assert (fleet.rollback().code, fleet.state) == (0, AT_FIRST)

    fleet.release()
    fleet.install_by_hand("s1")
    assert fleet.deploy().code == 0
    fleet.release()
    assert fleet.deploy().code == 0
    assert (fleet.rollback().code, fleet.state) == (0, with_shop("1.8.0", *AT_FIRST))
    assert (fleet.rollback(to=FIRST).code, fleet.state) == (0, AT_FIRST)


def test_a_release_and_its_rollback_need_only_two_of_three_servers(fleet):
    fleet.host_down("s3")
    agents = [pids(host) for host in fleet.real.hosts.values()]
    fleet.release()
    for command, version in ((fleet.deploy, "1.10.0"), (fleet.rollback, FIRST)):
        refused = refusal(fleet, command)
        assert "to form a cluster" not in refused
        (offered,) = re.findall(r"--inventory fleet.py --limit (\S+)", refused)
        assert command(limit=offered).code == 0
        assert fleet.state == dict.fromkeys(("s1", "s2"), (version, {"shop": version}))
    assert [pids(host) for host in fleet.real.hosts.values()] == agents
