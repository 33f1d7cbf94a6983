"""The plan of a deploy names each port that a host will close to its other networks."""

import hashlib
import json

import pytest

from pyinfra_deploy.inventory.content import files_in
from pyinfra_deploy.reports.plan_report import plan_as_json
from tests.install import compose_kit
from tests.support.fake_hosts import holding
from tests.unit.pyinfra_deploy.planning.test_plan import JOINED, SHIPPED, planned

pytestmark = pytest.mark.slow

DB = """
services:
  sql:
    image: db:1
    ports: ["${PORT}:5432", "700-701:700-701/udp", {target: 9187}, "80:80", "0.0.0.0:8080:80", "[::]:8080:80"]
  tool: {image: db:1, profiles: [tools], ports: ["9000:80"]}
"""
PORTS = [["sql", "tcp", "", "9187"], ["sql", "tcp", "5433", "5432"], ["sql", "udp", "700-701", "700-701"]]
CLOSED = (
    "to other networks and public addresses; to keep it open, as a load balancer that keeps clients' addresses needs"
)
LINES = [
    f'db closes the random port for 9187 of sql {CLOSED}: ports: ["0.0.0.0::9187"]',
    f'db closes port 5433 of sql {CLOSED}: ports: ["0.0.0.0:5433:5432"]',
    f'db closes port 700-701/udp of sql {CLOSED}: ports: ["0.0.0.0:700-701:700-701/udp"]',
]
OPEN = {"open_ports": {"db": {"sql": {"ports": [{"host_ip": "", "published": "5433", "target": "5432"}]}}}}


def build(project, settings=""):
    compose_kit.write_files(project, {"db/compose.yaml": DB})
    return compose_kit.build(project, "1.1.0", ["db"], settings)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return build(tmp_path_factory.mktemp("project"))


@pytest.fixture
def plan(package, tmp_path):
    """Give a function that returns the plan for a host that runs a former version of the package."""
    (tmp_path / "db.env").write_text("PORT=5433\n")

    def make(stored, *, is_changed=False, package=package, **data):
        files = dict(files_in(package, "deb")) | ({f"{SHIPPED}/db/compose.yaml": b""} if is_changed else {})
        responses = {
            "read_by_python": json.dumps({"started": ["db"], **holding("db", "PORT=5433"), **stored}),
            "digests.sh": [f"{hashlib.md5(each).hexdigest()}  {path[1:]}" for path, each in files.items()],  # noqa: S324
            "read_installed": ["deb", "1.0.0"],
            "private-state.sh": "asked",
            "read_check": json.dumps({"links": [JOINED]}),
        }
        own = {"cdh_packages": str(package.parent), "cdh_application_secrets": {"db": str(tmp_path / "db.env")}}
        host = {"fake_delay": 0, "fake_delay_jitter": 0, "fake_responses": responses, **own, **data}
        rollout, lines = planned({"a": host})
        assert lines[0] == "plan: change 1 host"
        return rollout.plan, [line.strip() for line in lines if "closes" in line]

    return make


def test_a_new_application_has_a_line_for_each_private_port(plan):
    made, lines = plan({"started": []})
    assert lines == LINES
    assert plan_as_json(made)["waves"][0]["hosts"][0]["closes"][1] == {
        "application": "db",
        "service": "sql",
        "protocol": "tcp",
        "published": "5433",
        "target": "5432",
    }


def test_on_a_host_of_an_earlier_release_the_containers_tell_the_ports_unless_they_change(plan):
    assert plan(OPEN)[1] == [LINES[1]]
    assert plan(OPEN, is_changed=True)[1] == LINES


def test_a_port_that_is_closed_already_is_not_named_again(plan):
    assert plan({"closed_ports": {"db": PORTS[:2]}}, is_changed=True)[1] == LINES[2:]
    assert plan({"closed_ports": {"db": []}})[1] == []


def test_a_variable_that_only_the_host_has_is_shown_by_its_name(plan):
    options = {"is_changed": True, "cdh_application_secrets": {}}
    assert LINES[1].replace("5433", "${PORT}") in plan({}, **options)[1]
    assert plan({"closed_ports": {"db": PORTS}}, **options)[1] == []


def test_with_a_repository_the_containers_tell_the_ports(plan, tmp_path):
    (tmp_path / "key").write_text("key")
    source = {"cdh_repository_url": "https://packages.example", "cdh_repository_key": str(tmp_path / "key")}
    assert plan(OPEN, cdh_version="1.1.0", cdh_applications=["db"], **source)[1] == [LINES[1]]
    assert plan(OPEN, cdh_version="0.9.0", cdh_applications=["db"], **source)[1] == []


def test_nothing_is_closed_without_the_guard_or_for_an_application_that_stops(plan, tmp_path):
    assert plan(OPEN, package=build(tmp_path / "project", "[guard]\nenabled = false\n"))[1] == []
    assert plan(OPEN, cdh_applications="none")[1] == []
