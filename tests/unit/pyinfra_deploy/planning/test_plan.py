"""The plan of a deploy from a real package to pyinfra's fake hosts: what it reads of them, prints, and refuses."""

import hashlib
import json

import pytest

from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.host import consul_docker_host
from pyinfra_deploy.inventory.content import content_digest, files_in
from pyinfra_deploy.observing.comparison import belongs_to_applications
from pyinfra_deploy.observing.new_package import NewPackage
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning.risks import Code
from pyinfra_deploy.reports.plan_report import plan_as_json
from pyinfra_deploy.ssh.session import silent
from pyinfra_deploy.steps.files import with_block
from tests.install import compose_kit
from tests.support.fake_hosts import holding
from tests.unit.pyinfra_deploy.executing import test_rollout

pytestmark = pytest.mark.slow

FILES = {
    "db/compose.yaml": "services: {db: {image: 'db:1', environment: ['P=${PASSWORD}', 'Q=${OPTIONAL:-}']}}",
    "shop/compose.yaml": "services: {web: {image: 'shop:${TAG}'}}",
}
APPLICATIONS = ["db", 'shop\nvariables = { TAG = "2" }']
SHIPPED = "/usr/share/consul-docker-host/applications"
JOINED = {"name": "joined", "state": "ok", "text": "leader"}


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    compose_kit.write_files(project, FILES)
    return compose_kit.build(project, "1.1.0", APPLICATIONS)


@pytest.fixture
def host(package, tmp_path):
    """Give a function that returns a fake host, which has the package but for the ``differing`` files."""
    files = dict(files_in(package, "deb"))

    def make(running, *, version="1.1.0", differing=(), secrets="PASSWORD=a\n", stored=None, links=(JOINED,), **data):
        (tmp_path / "db.env").write_text(secrets)
        digests = {path: hashlib.md5(each).hexdigest() for path, each in files.items()}  # noqa: S324 - dpkg's
        serving = [
            {"name": "application", "state": "ok", "text": f"{name}: serves", "application": name} for name in running
        ]
        has = {"started": running, "data": {"db": ["volume db_data"]} if "db" in running else {}}
        has["built_in"] = json.loads(files["/usr/lib/consul-docker-host/defaults.json"]) | {"version": version}
        has["index"] = json.loads(files[f"{SHIPPED}/index.json"])
        has["variables"] = {"shop": f"TAG={1 if differing else 2}"}
        responses = {
            "read_by_python": json.dumps(has | (stored or holding("db", secrets))),
            "digests.sh": [
                f"{each}  {path[1:]}" for path, each in (digests | dict.fromkeys(differing, "f" * 32)).items()
            ],
            "read_installed": ["deb", version],
            "read_content": f"deb {content_digest(package, 'deb')}",
            "private-state.sh": ["asked", *(["/etc/consul-docker-host/applications/db.env"] if stored else [])],
            "read_check": json.dumps({"links": [*links, *serving]}),
            "read_text /etc/default": f'APPLICATIONS="{" ".join(running) or "none"}"',
        }
        own = {"cdh_packages": str(package.parent), "cdh_application_secrets": {"db": str(tmp_path / "db.env")}}
        return {"fake_delay": 0, "fake_delay_jitter": 0, "fake_responses": responses, **own, **data}

    return make


def planned(hosts, limit=None, **options):
    """Return the rollout of a dry run, and the lines of its plan."""
    everyone, lines = {f"@fake/{name}": data for name, data in hosts.items()}, []
    chosen = {name: data for name, data in everyone.items() if limit in (None, name.removeprefix("@fake/"))}
    options |= {"tell": silent, "say": lines.append, "show_plan": lines.append}
    rollout = Rollout(hosts=chosen, everyone=everyone, steps=consul_docker_host, sizes=("1",), dry=True, **options)
    rollout.run()
    return rollout, [line.replace("@fake/", "") for line in lines]


def test_the_plan_names_versions_applications_and_variables(host):
    older = {"version": "1.0.0", "differing": [f"{SHIPPED}/shop.variables"]}
    hosts = {"a": host(["shop"], **older), "b": host(["db", "shop"], **older), "c": host(["db"], **older)}
    rollout, lines = planned(hosts | {"d": host([], **older), "same": host(["shop"])})
    assert lines == [
        "plan: change 4 hosts",
        "  wave 1, 1 of 5 clients",
        "    b",
        "      package: 1.0.0 -> 1.1.0",
        "      shop restarts; changed variables: TAG",
        "  wave 2, 1 of 5 clients, and 2 hosts on which nothing restarts",
        "    a",
        "      package: 1.0.0 -> 1.1.0",
        "      shop restarts; changed variables: TAG",
        "    c, d",
        "      package: 1.0.0 -> 1.1.0",
        "      nothing restarts",
    ]
    (change,) = json.loads(json.dumps(plan_as_json(rollout.plan)))["waves"][0]["hosts"]
    assert change["packages"] == [{"name": "consul-docker-host", "before": "1.0.0", "after": "1.1.0", "replaces": ""}]
    assert [(each["name"], each["action"], each["variables"]) for each in change["applications"]] == [
        ("shop", "restarts", ["TAG"])
    ]


@pytest.mark.parametrize(
    "reason",
    [
        {"differing": ["/etc/dnsmasq.d/consul.conf"]},
        {"differing": ["/etc/dropped.conf"]},
        {"stored": {"built_in": {"address": "169.254.1.2"}}},
        {"cdh_node_name": "other"},
        {"links": [{"name": "dns", "state": "broken"}]},
    ],
)
def test_a_host_has_its_own_turn_if_more_than_applications_may_change(host, reason):
    assert planned({"a": host([], version="1.0.0")})[1][-1] == "      nothing restarts"
    assert planned({"a": host([], version="1.0.0", **reason)})[1][1] == "  wave 1, 1 of 1 client"


SECRET = holding("db", "OPTIONAL=former\nPASSWORD=former")


@pytest.mark.parametrize("line", ["PASSWORD=", "PASSWORD=''", 'export PASSWORD=" "', "PASSWORD=a\r\nPASSWORD=\r"])
def test_a_needed_secret_that_becomes_empty_is_refused(host, line):
    rollout, _ = planned({"a": host(["db"], secrets=f"{line}\n", stored=SECRET)})
    assert [risk.text for risk in rollout.plan.risks] == ["db would lose the value of PASSWORD on @fake/a"]
    assert rollout.stopped == "stopped before the first host: the plan has 1 risk that you have not allowed"


def test_a_secret_that_compose_does_not_need_may_be_deleted_but_not_emptied(host):
    rollout, _ = planned({"a": host(["db"], secrets="PASSWORD=made-up\nOPTIONAL=\nNEW=\n", stored=SECRET)})
    assert [(risk.code, risk.text) for risk in rollout.plan.risks] == [
        (Code.SECRET_EMPTIED, "db would lose the value of OPTIONAL on @fake/a")
    ]
    rollout, lines = planned({"a": host(["db"], secrets="PASSWORD=made-up\n", stored=SECRET)})
    assert (rollout.stopped, lines[-1]) == ("", "      db restarts; changed variables: OPTIONAL, PASSWORD")


@pytest.mark.parametrize("limit", [None, "b"])
def test_data_that_stays_behind_is_refused_unless_it_is_allowed(host, limit):
    hosts = {"a": host(["db"], cdh_applications=["shop"]), "b": host(["shop"], cdh_applications=["db"])}
    text = "db would start on b without its data, which stays on a (volume db_data)"
    assert planned(hosts, limit)[0].stopped.endswith("that you have not allowed")
    rollout, lines = planned(hosts, limit, allowed=["db", "shop:last-instance"])
    assert (rollout.stopped, f"allowed: {text}" in lines) == ("", True)


def test_an_application_that_an_interrupted_deploy_has_deselected_still_runs(host):
    hosts = {"a": host([], stored={"started": ["db"], "data": {"db": ["volume db_data"]}}, version="1.0.0")}
    assert [risk.code for risk in planned(hosts)[0].plan.risks] == [Code.ONLY_COPY_STOPS]


def test_a_package_of_another_name_that_removes_applications_is_a_risk(host):
    rollout, _ = planned({"a": host(["wiki"], version="other wiki-host 2.0.0", cdh_applications=["shop"])})
    assert [risk.text for risk in rollout.plan.risks] == [
        "consul-docker-host would replace the package wiki-host on @fake/a, and remove its wiki"
    ]


def test_with_a_repository_the_risks_are_found_and_the_unknown_is_said(host, tmp_path):
    (tmp_path / "key").write_text("key")
    source = {"cdh_repository_url": "https://packages.example", "cdh_repository_key": str(tmp_path / "key")}
    source |= {"cdh_version": "1.0.0", "secrets": "OTHER=1\n"}
    hosts = {"a": host(["db"], stored=SECRET, **source), "b": host(["shop"], cdh_applications=["db", "shop"], **source)}
    rollout, lines = planned(hosts)
    assert [risk.code for risk in rollout.plan.risks] == [Code.DATA_LEFT_BEHIND, Code.SECRET_EMPTIED, Code.DOWNGRADE]
    assert "      shop may restart" in lines
    assert any(line.startswith("unknown: which applications the new package changes on a, b,") for line in lines)


def test_clients_without_a_leader_are_refused_unless_a_setting_may_find_one(host):
    lost = {"links": [JOINED | {"state": "broken"}], "version": "1.0.0", "cdh_join_token_file": "/etc/token"}
    data = host(["shop"], **lost)
    assert planned({"a": data})[0].stopped == ""
    block = ["# BEGIN deploy: set from the inventory, changed at the next deploy", 'JOIN_TOKEN_FILE="/etc/token"']
    data["fake_responses"]["read_text /etc/default"] = ['APPLICATIONS="shop"', *block, "# END deploy"]
    assert "the cluster has no leader" in planned({"a": data})[0].stopped
    assert "the cluster has no leader" in planned({"a": data | {"cdh_applications": ["db", "shop"]}})[0].stopped
    assert planned({"a": data | {"cdh_may_break": ["joined"]}})[0].stopped == ""


def test_a_host_that_dies_during_the_deploy_keeps_the_last_instance_from_being_replaced(monkeypatch):
    hosts = dict.fromkeys("ab", test_rollout.SHOP | {"cdh_protect": True})
    one, waves = test_rollout.rolled(monkeypatch, hosts, {"a": State.UNREACHABLE}, {}, shop=dict.fromkeys("ab", "ok"))
    assert (waves, [risk.code for risk in one.plan.risks]) == ([["a"]], [Code.LAST_INSTANCE])
    assert one.outcomes()[1] == Outcome(host="b", state=State.WAITING, applications=("shop",))


def test_a_host_that_has_the_package_but_no_python_is_unknown(host):
    hosts = {"a": host(["db"]), "b": host([], cdh_applications=["db"])}
    hosts["a"]["fake_responses"] |= {"read_by_python": [], "read_check": []}
    assert planned(hosts)[1][-1] == "unknown: which applications and data are on a, because there was no answer"


@pytest.mark.parametrize(
    ("change", "may_restart"),
    [
        ({"differing": [f"{SHIPPED}/shop.variables"]}, False),
        ({"stored": SECRET}, False),
        ({"cdh_applications": ["db", "shop"]}, False),
        (
            {
                "links": [
                    JOINED,
                    {"name": "application", "state": "broken", "text": "shop: has exited", "application": "shop"},
                ]
            },
            False,
        ),
        ({"links": [JOINED, {"name": "consul", "state": "warn", "text": "its program was replaced"}]}, True),
        ({"differing": ["/etc/consul.d/own.hcl"]}, True),
        ({"stored": {"built_in": {"address": "169.254.1.2"}}}, True),
        ({"cdh_applications": ["db", "shop"], "cdh_node_name": "other"}, True),
        ({"cdh_consul": "1.22.7"}, True),
    ],
)
def test_a_servers_consul_may_restart_if_more_than_applications_change(host, change, may_restart):
    data = host(["db"], version="1.0.0", cdh_role="server", **change)
    data["fake_responses"]["read_text /etc/default"] = with_block('APPLICATIONS="db"', ['ROLE="server"']).splitlines()
    fleet = planned({"a": data})[0].fleet
    assert (list(fleet.changing), fleet.may_restart_consul("@fake/a")) == (["@fake/a"], may_restart)


def test_an_added_application_changes_nothing_that_may_restart_consul(package, tmp_path):
    compose_kit.write_files(tmp_path, FILES)
    paths = compose_kit.build(tmp_path, "1.0.0", ["db"]), package
    former, new = (NewPackage(path=path, files=dict(files_in(path, "deb"))) for path in paths)
    assert [path for path in new.differing(former.digests["md5"]) if not belongs_to_applications(path)] == []
    assert new.has_settings(former.built_in)
