"""Applications come up in the order of cdh.toml, on hosts where shop serves only once db does."""

import pytest

from pyinfra_deploy.executing import rollout
from pyinfra_deploy.executing.rollout import Rollout, View
from pyinfra_deploy.inventory.data import applications_of
from pyinfra_deploy.inventory.index import Indexed
from pyinfra_deploy.inventory.instructions import KEY, Instructions
from pyinfra_deploy.inventory.project import Project
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning import placement
from pyinfra_deploy.steps.names import INSTALL

SETTINGS = "Set what differs between hosts"


def inventory(wanted, order="db shop"):
    """Return hosts with these applications, or with the default for None; a name that begins with s is a server's."""
    project = Project(package_name="p", datacenter="dc1", applications=tuple(order.split()))
    return {
        name: {
            KEY: Instructions(project=project),
            "cdh_role": "server" if name[0] == "s" else "client",
            "cdh_packages": "/nonexistent",
        }
        | ({} if names is None else {"cdh_applications": names.split()})
        for name, names in wanted.items()
    }


@pytest.fixture
def deploy(monkeypatch):
    """Give a function that deploys, from nothing unless hosts are ``running``, and returns rollout and waves."""

    def run(wanted, order="db shop", running=None, broken="", step=INSTALL):
        states = {name: dict((running or {}).get(name, {})) for name in wanted}
        versions, waves = dict.fromkeys(wanted, "1" if running else ""), []

        def changed(name, data, has_db):
            names, before, versions[name] = applications_of(data), versions[name], "2"
            fails = broken in names or ("shop" in names and "db" not in names and not has_db)
            states[name] = dict.fromkeys(names, "broken" if fails else "ok")
            state = State.UNHEALTHY if fails else State.OK
            return Outcome(host=name, state=state, before=before, after="2", changed=(step,))

        def run_steps(hosts, *_, dry, **__):
            if dry:
                plan = {"state": State.PLANNED, "changed": (step,) if running else (step, SETTINGS)}
                return tuple(Outcome(host=name, applications_before=states[name], **plan) for name in hosts)
            waves.append(" ".join(f"{name}:{'+'.join(applications_of(data))}" for name, data in hosts.items()))
            has_db = any(each.get("db") == "ok" for each in states.values())
            return tuple(changed(name, data, has_db) for name, data in hosts.items())

        def ask(hosts, *_):
            count = sum(bool(versions[name]) for name in hosts)
            view = View(leader="a:1" if count else "", is_leader=False, peers=count, voters=count, healthy=True)
            return dict.fromkeys(hosts, view), ()

        monkeypatch.setattr(rollout, "run_steps", run_steps)
        monkeypatch.setattr(rollout, "ask", ask)
        one = Rollout(hosts=inventory(wanted, order), steps=str, sizes=("9",), dry=False, tell=print, say=print)
        one.run()
        return one, waves

    return run


def serving(wanted):
    return {name: dict.fromkeys(names.split(), "ok") for name, names in wanted.items()}


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        ({"s": "", "a": "shop", "b": "db"}, ["s:", "b:db", "a:shop"]),
        ({"a": "shop", "b": "db shop"}, ["b:db+shop", "a:shop"]),
        ({"s": "db", "a": "shop"}, ["s:db", "a:shop"]),
        ({"s": "shop", "a": "db"}, ["s:", "a:db", "s:shop"]),
        ({"s1": "shop", "s2": "db", "s3": "shop"}, ["s1: s2:db s3:", "s1:shop", "s3:shop"]),
    ],
)
def test_one_deploy_from_nothing_starts_db_first_whichever_host_has_it(deploy, wanted, expected):
    one, waves = deploy(wanted)
    assert (waves, one.stopped) == (expected, "")
    reported = {each.host: (each.state, each.before, " ".join(each.applications)) for each in one.outcomes()}
    assert reported == {name: (State.OK, "", names) for name, names in wanted.items()}


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        ({"a": "shop", "b": "shop", "c": "db"}, ["c:db", "a:shop", "b:shop"]),
        ({"a": "db", "b": "shop"}, ["a:db", "b:shop"]),
        ({"s1": "shop", "s2": "db"}, ["s2:db", "s1:shop"]),
        ({"s": "shop", "a": "shop", "b": "db"}, ["b:db", "s:shop", "a:shop"]),
    ],
)
def test_an_update_reaches_db_first_and_alone(deploy, wanted, expected):
    assert deploy(wanted, running=serving(wanted))[1] == expected


def test_servers_get_a_new_consul_before_the_client_with_db(deploy):
    wanted = {"s": "shop", "a": "db"}
    assert deploy(wanted, running=serving(wanted), step="Install Consul")[1] == ["s:shop", "a:db"]


@pytest.mark.parametrize("first", ["a", "s"])
def test_a_project_that_lists_db_last_still_comes_up_in_the_order_of_its_inventory(deploy, first):
    one, waves = deploy({first: "db", "b": "shop"}, order="shop db")
    assert waves[-3:] == ["b:shop", f"{first}:db", "b:shop"]
    assert ({each.state for each in one.outcomes()}, one.stopped) == ({State.OK}, "")


@pytest.mark.parametrize("other", ["a", "s"])
def test_a_broken_version_of_db_stops_the_deploy_at_its_host(deploy, other):
    wanted = {other: "shop", "b": "db"}
    one, waves = deploy(wanted, running=serving(wanted), broken="db")
    assert (waves, one.stopped) == (["b:db"], "stopped at wave 1: b is unhealthy; 1 host was not tried")


def test_a_server_that_never_got_its_applications_is_not_reported_as_ok(deploy):
    one, _ = deploy({"s1": "news", "s2": "db"}, order="db news", broken="db")
    assert [each.state for each in one.outcomes()] == [State.WAITING, State.UNHEALTHY]


def test_a_failing_host_waits_for_db_unless_that_host_has_the_instance_that_serves(deploy):
    failing = {"a": {"shop": "broken"}}
    for wanted, first in (({"a": "shop", "b": "db"}, "b:db"), ({"a": "shop", "b": "db shop"}, "a:shop")):
        assert deploy(wanted, running=serving(wanted) | failing)[1][0] == first


def test_an_application_that_leaves_the_host_of_db_starts_elsewhere_first(deploy):
    assert deploy({"a": "db", "b": "shop"}, running=serving({"a": "db shop"}))[1] == ["b:shop", "a:db"]


@pytest.fixture
def _index(monkeypatch):
    index = (Indexed(name="db", data=("volume rows",)), Indexed(name="shop"))
    monkeypatch.setattr(placement, "applications_index", lambda _data: index)


@pytest.mark.usefixtures("_index")
def test_the_order_is_that_of_the_package(deploy):
    assert deploy({"a": "shop", "b": "db"}, order="shop db")[1] == ["b:db", "a:shop"]
