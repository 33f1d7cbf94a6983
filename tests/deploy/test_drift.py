"""Scenario: somebody edits an application's files on a host, or stops it, and `check` and the deploy say so."""

import json
import re

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.distributions import Family
from tests.deploy.kit import fleet_of
from tests.install.compose_kit import COPIES, lines_of, write_files
from tests.support.containers.application import ready_with_ssh
from tests.support.containers.fleet import ContainerFleet
from tests.support.inventory import write_ssh_config
from tests.support.packages import NAME, Installer, built_package
from tests.support.simulation.builds import SHIPPED, Application, Build
from tests.support.simulation.project import Project

pytestmark = [pytest.mark.long, pytest.mark.sequence, pytest.mark.timeout(1200)]

SHOP, PACKAGED = f"{COPIES}/shop", f"/{SHIPPED}/shop"
FILES = {"one.conf": "one\n", "conf/two.conf": "two\n", "open.conf": "open\n", "data/seed": "seed\n"}
MOUNTS = ["./one.conf:/one.conf:ro", "./conf:/conf:ro", "./open.conf:/open.conf", "./data:/data"]
INSIDE = "docker exec shop-main-1 /bin/busybox"
UNIT = f"{NAME}-application@db.service"
COMPOSE = "docker compose --project-name db"
IDLE = "trap exit TERM; sleep 9999 & wait"


class Fleet(ContainerFleet):
    """The shop mounts files. The database has a job that ends, and a helper without a restart policy."""

    def _compose_file(self, application):
        project = json.loads(super()._compose_file(application))
        services = project["services"]
        if application.name == "shop":
            services["main"]["volumes"] = MOUNTS
        else:
            services["job"] = {"image": application.image, "command": ["/bin/sh", "-c", ":"], "restart": "no"}
            services["helper"] = {"image": application.image, "command": ["/bin/sh", "-c", IDLE]}
        return json.dumps(project, indent=2)


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    applications = (Application(name="db", tag="1.0.0", has_data=True), Application(name="shop", tag="1.0.0"))
    project = Project(
        build=Build(version="1.0.0", applications=applications),
        servers=("s1",),
        placement={"s1": ("db", "shop")},
        secrets={},
    )
    directory = tmp_path_factory.mktemp("drift")
    write_files(directory / "shop", FILES)
    image = ready_with_ssh(lab, Installer(package=built_package(Family.DEB), family=Family.DEB))
    with fleet_of(lab, directory, ("s1", image)) as booted:
        write_ssh_config(directory, cdh_drain_seconds=0, cdh_patience=120)
        made = Fleet(project, booted.hosts, directory)
        ends(0, made.deploy())
        yield made


@pytest.fixture
def host(fleet):
    return fleet.hosts["s1"]


def ends(code, result):
    assert result.code == code, result.text
    return result.stdout


def last_line(host, application):
    return [each for each in lines_of(host) if each["application"] == application][-1]


def follow(host, line):
    host.run(line["remedy"].partition(": ")[2], seconds=120)


def wait_until_well(host):
    host.wait_until(lambda: {each["state"] for each in lines_of(host)} == {"ok"}, 60)


def running(host):
    return host.output("docker ps --format {{.Names}} --filter name=db-").split()


def test_data_that_a_container_writes_is_no_edit(host):
    host.run(f"{INSIDE} sh -c 'echo own >/data/seed; echo new >/data/new'")
    assert [each["text"] for each in lines_of(host)] == ["db: serves", "shop: serves"]


@pytest.mark.parametrize(
    ("edit", "name"),
    [
        pytest.param("echo edit >>{}", "one.conf", id="in place"),
        pytest.param("sed -i s/^/edit/ {}", "one.conf", id="by a rename"),
        pytest.param("sed -i s/^/edit/ {}", "open.conf", id="by a rename without ro"),
        pytest.param("sed -i s/^/edit/ {}", "conf/two.conf", id="in a directory"),
        pytest.param("rm {}", "one.conf", id="deleted"),
        pytest.param("rm -r $(dirname {})", "conf/two.conf", id="directory deleted"),
    ],
)
def test_check_names_an_edit_and_its_remedy_reaches_the_container(host, edit, name):
    host.run(edit.format(f"{SHOP}/{name}"))
    line = last_line(host, "shop")
    assert (line["state"], line["code"], f"{SHOP}/{name}," in line["text"]) == ("warn", "application-edited", True)
    follow(host, line)
    assert host.run(f"{INSIDE} cat /{name}").stdout == FILES[name]
    assert host.output(f"{INSIDE} ls /conf") == "two.conf"
    assert last_line(host, "shop")["text"] == "shop: serves"
    if not edit.startswith("rm"):
        assert "edit" in host.output(["cat", re.search(r"mv \S+ (\S+)", line["remedy"])[1]])


def test_the_status_and_a_release_name_an_edited_compose_file_that_was_started_by_hand(fleet, host):
    host.run(f"""cd {SHOP} && sed -i 's/"GIVEN": ""/"GIVEN": "edit"/' compose.yaml && docker compose up --detach""")
    assert host.output(f"{INSIDE} sh -c 'echo $GIVEN'") == "edit"
    host.wait_until(lambda: "serves, but" in last_line(host, "shop")["text"], 30)
    named = f"uses {SHOP}/compose.yaml, which was changed on this host"
    assert f"s1: shop: serves, but {named}\n" in ends(1, fleet.status())
    fleet.release("db")
    before, _, after = ends(0, fleet.deploy()).partition("\n== ")
    assert (named in before, named in after, "next: see the warnings above" in after) == (True, True, True)
    follow(host, last_line(host, "shop"))
    assert host.output(f"{INSIDE} sh -c 'echo $GIVEN'") == ""
    assert json.loads(fleet.status(json=True).stdout)["hosts"][0]["drift"] == []


def test_an_edit_in_the_packages_own_directory_is_undone_also_if_the_copy_has_it(fleet, host):
    host.run(f"echo edit >>{PACKAGED}/one.conf")
    follow(host, last_line(host, "shop"))
    assert host.run(f"cat {PACKAGED}/one.conf").stdout == FILES["one.conf"]
    host.run(f"echo edit | tee -a {PACKAGED}/one.conf {SHOP}/one.conf")
    follow(host, last_line(host, "shop"))
    assert "to restore its deleted files" in ends(0, fleet.deploy())
    follow(host, last_line(host, "shop"))
    assert host.run(f"{INSIDE} cat /one.conf").stdout == FILES["one.conf"]


@pytest.mark.parametrize(
    "stop",
    [f"{COMPOSE} down", f"{COMPOSE} stop", f"{COMPOSE} stop helper", f"{COMPOSE} pause", f"systemctl stop {UNIT}"],
)
def test_a_deploy_with_nothing_new_stops_at_once_and_its_command_starts_the_application(fleet, host, stop):
    host.run(stop, seconds=120)
    before = fleet.footprint(), running(host)
    text = ends(1, fleet.deploy())
    assert "refused: somebody has stopped db on s1" in text
    assert ("\n== " in text, (fleet.footprint(), running(host))) == (False, before)
    run(["sh", "-c", re.search(r"start it with: (.*?); or", text)[1]], cwd=fleet.directory)
    wait_until_well(host)


def test_a_crash_is_not_taken_for_a_stop(host):
    host.run("kill -KILL $(docker inspect --format {{.State.Pid}} db-helper-1)")
    host.wait_until(lambda: "db-helper-1" not in running(host), 20)
    line = last_line(host, "db")
    assert (line["code"], line["text"]) == ("", "db: db-helper-1 has stopped: it exited with 137")
    host.run(line["remedy"].partition("after a fix: ")[2])
    wait_until_well(host)


def test_another_application_is_released_while_the_database_stays_stopped(fleet, host):
    host.run(f"{COMPOSE} stop")
    fleet.release("shop")
    assert "--allow db:stays-stopped" in ends(1, fleet.deploy(dry=True))
    text = ends(0, fleet.deploy(allow=("db:stays-stopped",)))
    assert "next: see the warnings above" in text
    assert (running(host), fleet.serving()["s1"]) == ([], {"shop": fleet.project.build.version})


def test_a_rollback_says_first_that_it_starts_the_database(fleet, host):
    text = ends(0, fleet.rollback(to="1.0.0", allow=("db:stopped-starts",)))
    assert "somebody has stopped db on s1, perhaps to copy its data, and the deploy would" in text.partition("\n== ")[0]
    assert fleet.serving()["s1"] == {"db": "1.0.0", "shop": "1.0.0"}
    assert text.endswith("because the next deploy installs its package again\n")
