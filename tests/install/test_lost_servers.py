"""A team follows "If all servers are lost" twice, with new hosts from its own install.sh. The tests follow each other.

The first time, it uses its inventory, and the database is on a client. The second time, it types the commands on the
hosts, and the database was on the lost server. A client resolves the names all the time.
"""

import re
import shutil
import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.lab import reboot
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import CDH, fleet_of
from tests.install.runbook_kit import BACKUP, DIE, PAGE, copy_backup, follow
from tests.support.containers.application import load_application, ready_with_ssh
from tests.support.containers.fleet import ContainerFleet, _environment
from tests.support.documented import block_with, replaced
from tests.support.inventory import write_ssh_config
from tests.support.members import DIRECTORY, SECONDS, voters
from tests.support.packages import DIG, NAME
from tests.support.simulation.builds import Application, Build
from tests.support.simulation.project import Project

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]

FIRST = "1.0.0"
APPLICATIONS = (
    Application(name="db", tag=FIRST, has_data=True, variables=("PASSWORD",)),
    Application(name="shop", tag=FIRST),
    Application(name="wiki", tag=FIRST),
)
HOSTS = ("client", "lost", "new", "second", "heir", "third")
DB_SECRETS = f"/etc/{NAME}/applications/db.env"
ROWS = "$(docker volume inspect --format {{.Mountpoint}} db_data)/rows"
SIGN_CA = f"openssl x509 -in {DIRECTORY}/ca.pem -signkey {DIRECTORY}/ca-key.pem -days"
ANSWERS = "/run/answers"
WATCH = f"""while sleep 0.3; do
    for name in db shop wiki; do {DIG} $name.service.consul | sed "s/^/$name /"; done >>{ANSWERS}
done
"""
WORKSTATION = f"""
ssh() {{ command ssh -F ssh_config "$@"; }}
cdh() {{ {sys.executable} {CDH[0]} '{CDH[1]}' "$@"; }}
"""


class Team(ContainerFleet):
    """A team whose install.sh starts all applications, even the database, and which follows the runbook."""

    def _build_package(self):
        if self._built != self.project.build:
            shutil.rmtree(self.directory / "dist", ignore_errors=True)
            self._type("""cdh build --backend=nfpm --set 'docker.applications=["all"]'""")
            self._built = self.project.build

    def _type(self, block):
        argv = ["bash", "-ec", WORKSTATION + block]
        done = run(argv, cwd=self.directory, env=_environment(), timeout=scaled(900), check=False)
        print(f"$ {block}\n{done.output}")
        assert done.returncode == 0, done.output
        return done.stdout

    def follow_on_workstation(self, text, addresses=None):
        """Run the runbook's only block with this text in the project."""
        self._write_project()
        return self._type(replaced(block_with(PAGE, text), addresses or {}))

    def install(self, name, *, has_secret):
        """Set a host up with the team's install.sh, which starts all applications."""
        host, dist = self.hosts[name], self.directory / "dist"
        for each in self.project.build.applications:
            load_application(host, tag=each.image, version=each.tag)
        for file in (dist / "install.sh", *dist.glob("*.deb")):
            host.put(f"/root/{file.name}", file.read_bytes())
        if has_secret:
            host.put(DB_SECRETS, "PASSWORD=secret\n", mode=0o600)
        host.run("sh /root/install.sh", seconds=SECONDS, check=has_secret)
        started = {"shop", "wiki", *(["db"] if has_secret else [])}
        host.wait_until(lambda: running(host) == started, 120, what="the applications have started")
        return host

    def lose(self, *names):
        """Cut servers off, so that no other host gets their addresses, and forget the answers so far."""
        for name in names:
            self.hosts.pop(name).run(f"ip link set eth0 down; {DIE}")
        self.hosts["client"].run(f": >{ANSWERS}")

    def answers(self):
        """Return by service the hosts that any answer has named since the last loss."""
        names = {address: name for name, address in self._addresses.items()}
        found = {each.name: set() for each in APPLICATIONS}
        for service, address in re.findall(r"(?m)^(\w+) ([\d.]+)$", self.hosts["client"].file(ANSWERS).text):
            found[service].add(names[address])
        return found

    def wait_for_names(self, **expected):
        """Wait until the client resolves each service to exactly these hosts."""
        client = self.hosts["client"]
        for service, names in expected.items():
            addresses = {self._addresses[name] for name in names}

            def is_resolved(service=service, addresses=addresses):
                answer = client.run(f"{DIG} {service}.service.consul", check=False)
                return answer.returncode == 0 and set(answer.stdout.split()) == addresses

            client.wait_until(is_resolved, 120, what=f"{service} resolves to {names}")


def running(host):
    return set(host.output(["docker", "ps", "--format", '{{.Label "com.docker.compose.project"}}']).split())


def restore(host):
    said = follow(host, f"restore {BACKUP}\n")
    print(said)
    return said


@pytest.fixture(scope="module")
def team(lab, upstream, installer, tmp_path_factory):
    directory, image = tmp_path_factory.mktemp("project"), ready_with_ssh(lab, installer)
    project = Project(
        build=Build(version=FIRST, applications=APPLICATIONS),
        servers=("lost",),
        placement={"lost": ("shop",), "client": ("db", "wiki")},
        secrets={"db": {"PASSWORD": "secret"}},
    )
    with fleet_of(lab, directory, *((name, image) for name in HOSTS)) as booted:
        write_ssh_config(directory, cdh_drain_seconds=0, cdh_upstreams=[upstream.address])
        made = Team(project, booted.hosts, directory)
        assert made.deploy().code == 0
        client = made.hosts["client"]
        client.run(f"echo orders >{ROWS}")
        client.run(["systemd-run", "--unit=watch-names", "sh", "-c", WATCH.replace("$", "$$")])
        made.wait_for_names(db={"client"}, shop={"lost"}, wiki={"client"})
        yield made


def test_a_backup_from_before_the_ca_was_extended_restores(team):
    lost, client = team.hosts["lost"], team.hosts["client"]
    client.run("consul kv put kept 1")
    follow(lost, f"backup {BACKUP}")
    extended = lost.run(f"{SIGN_CA} 7300").stdout
    for host in (lost, client):
        host.put(f"{DIRECTORY}/ca.pem", extended)
        host.run(f"{NAME} apply", seconds=SECONDS)
    client.wait_until("consul kv delete kept", 60)
    follow(lost, f"restore {BACKUP} --yes")
    assert client.output("consul kv get kept") == "1"


def test_the_new_server_keeps_only_the_application_of_the_lost_one(team):
    new = team.install("new", has_secret=True)
    copy_backup(team.hosts["lost"], new)
    team.lose("lost")
    said = restore(new)
    team.wait_for_names(shop={"new"})
    team.wait_for_names(db={"client"}, wiki={"client"})
    assert "This host will not run db, wiki" in said
    assert running(new) == {"shop"}


def test_the_deploy_adds_a_server_of_install_sh_and_no_name_has_had_a_further_address(team):
    second = team.install("second", has_secret=True)
    project = team.project
    project.servers = ("new", "second")
    project.placement = {"new": ("shop",), "second": (), "client": ("db", "wiki")}
    team.follow_on_workstation("APPLICATIONS=none\n", {"10.0.0.5": second.address()})
    # The servers have the CA of the backup, and the client has the extended one.
    team.follow_on_workstation("cdh deploy.status")
    assert voters(second) == {"new", "second"}
    assert_names_stayed(team)


def assert_names_stayed(team):
    team.wait_for_names(db={"client"}, shop={"new"}, wiki={"client"})
    answers = team.answers()
    assert (answers["db"], answers["shop"] - {"lost"}, answers["wiki"]) == ({"client"}, {"new"}, {"client"})
    assert team.hosts["client"].output(f"cat {ROWS}") == "orders"


def test_a_release_and_its_rollback_strand_nothing(team):
    team.release("wiki")
    assert team.deploy().code == 0
    assert team.rollback().code == 0
    assert {team.package(name)[1] for name in ("new", "second", "client")} == {FIRST}
    assert_names_stayed(team)


def test_the_database_of_a_lost_server_is_not_published_empty_even_after_a_reboot(team):
    new, client = team.hosts["new"], team.hosts["client"]
    client.run(f"{NAME} set APPLICATIONS=wiki", seconds=SECONDS)
    new.run(f"echo APPLICATIONS=all >/etc/default/{NAME} && {NAME} apply", seconds=SECONDS)
    team.wait_for_names(db={"new"}, wiki={"client", "new"})
    # The CA of this backup has expired when it is restored.
    new.put(f"{DIRECTORY}/ca.pem", new.run(f"{SIGN_CA} 0").stdout)
    follow(new, f"backup {BACKUP}")
    heir = team.install("heir", has_secret=False)
    copy_backup(new, heir)
    team.lose("new", "second")
    said = restore(heir)
    assert f"{NAME} set APPLICATIONS=shop,wiki,NAME\n" in said
    assert "PASSWORD" not in heir.run(f"{NAME} check", check=False).stdout
    heir.put(DB_SECRETS, "PASSWORD=secret\n", mode=0o600)
    heir.run(f"{NAME} apply", seconds=SECONDS)
    reboot(heir)
    team.wait_for_names(shop={"heir"}, wiki={"client", "heir"}, db=set())
    assert running(heir) == {"shop", "wiki"}
    assert team.answers()["db"] <= {"new"}


def test_a_server_of_install_sh_joins_by_hand_without_its_applications(team):
    heir, third = team.hosts["heir"], team.install("third", has_secret=True)
    heir.put("/root/.ssh/id_ed25519", (team.directory / "key").read_bytes(), mode=0o600)
    heir.put("/root/.ssh/config", "StrictHostKeyChecking accept-new\n")
    for text in ("APPLICATIONS=none", "token --server"):
        follow(heir, text, {"10.0.0.5": third.address()})
    heir.wait_until(lambda: voters(heir) == {"heir", "third"}, 60)
    team.wait_for_names(db=set(), shop={"heir"}, wiki={"client", "heir"})
    assert [service for service, names in team.answers().items() if "third" in names] == []


def test_the_database_returns_with_its_restored_volume(team):
    heir = team.hosts["heir"]
    heir.run(f"docker volume create db_data && echo restored >{ROWS}")
    follow(heir, "APPLICATIONS=db,shop")
    team.wait_for_names(db={"heir"}, shop={"heir"})
    assert team.hosts["client"].output("curl -sS http://db.service.consul:8000/rows") == "restored"
