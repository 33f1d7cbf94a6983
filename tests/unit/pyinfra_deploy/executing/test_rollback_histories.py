"""The real deploy and the real rollback after particular histories, on fake hosts."""

import pytest

from pyinfra_deploy.facts import RECORD, RELEASES
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.stored import deploy_with_history_only

WITH_AND_WITHOUT_RECORD = pytest.mark.parametrize("deploy", [SimulatedFleet.deploy, deploy_with_history_only])
SHOP_SECRETS = "/etc/consul-docker-host/applications/shop.env"


def ends(code, result):
    assert result.code == code, result.text
    return result.text


def release(fleet, code=0, fails_on="", deploy=SimulatedFleet.deploy, **options):
    fleet.release(fails_on=fails_on)
    return ends(code, deploy(fleet, **options))


def rolled_back(fleet, **options):
    """Return the version of all hosts after a rollback, which must change nothing when it is repeated."""
    ends(0, fleet.rollback(**options))
    assert "plan: change nothing" in ends(0, fleet.rollback(**options))
    (version,) = set(fleet.versions().values())
    return version


def refused(fleet, **options):
    before = fleet.world.snapshot()
    text = ends(1, fleet.rollback(**options))
    assert fleet.world.snapshot() == before
    return text


def placement(fleet):
    return {host: " ".join(names) for host, names in fleet.serving().items()}


def kept(fleet, host):
    return [path for path in fleet.hosts[host].files if path.startswith(RELEASES) and path.endswith(".deb")]


@pytest.fixture
def fleet(tmp_path):
    """Return a fleet on which 1.0.0 and then 1.1.0 have served."""
    made = SimulatedFleet(tmp_path)
    ends(0, made.deploy())
    release(made)
    return made


@WITH_AND_WITHOUT_RECORD
@pytest.mark.parametrize(
    "end", [{}, {"code": 1, "fails_on": "a"}, {"code": 1, "fails_on": "b"}, {"code": 130, "interrupt": "b install.sh"}]
)
def test_however_a_release_ends_the_fleet_returns_to_the_one_before(fleet, end, deploy):
    release(fleet, deploy=deploy, **end)
    assert ("missing or outdated" in fleet.rollback(dry=True).text) == (deploy is deploy_with_history_only)
    assert rolled_back(fleet) == "1.1.0"


@WITH_AND_WITHOUT_RECORD
def test_a_canary_that_fails_on_the_next_host_is_not_chosen(fleet, deploy):
    release(fleet, fails_on="b", limit="a", deploy=deploy)
    ends(1, deploy(fleet))
    assert rolled_back(fleet) == "1.1.0"


def test_the_other_hosts_know_of_a_canary_whose_host_is_down(fleet):
    release(fleet, limit="a")
    fleet.host_down("a")
    assert "rollback: to acme 1.1.0" in fleet.rollback().text
    assert fleet.versions() == {"s1": "1.1.0", "a": "1.2.0", "b": "1.1.0"}


def test_a_version_has_served_once_limited_deploys_have_reached_every_host(fleet):
    release(fleet, limit="a")
    ends(0, fleet.deploy(limit="b,s1"))
    release(fleet, 1, "a")
    assert rolled_back(fleet) == "1.2.0"


def test_a_version_has_not_served_merely_because_every_host_has_it(fleet):
    release(fleet, 1, "b")
    assert set(fleet.versions().values()) == {"1.2.0"}
    ends(0, fleet.deploy(limit="a"))
    release(fleet, 1, "b")
    assert rolled_back(fleet) == "1.1.0"


def test_a_version_that_came_up_after_its_deploy_was_interrupted_has_served(fleet):
    release(fleet, limit="a,s1")
    ends(130, fleet.deploy(interrupt="b healthy.py"))
    release(fleet, 1, "a")
    assert rolled_back(fleet) == "1.2.0"


def test_a_version_that_was_rolled_back_is_not_the_one_before_its_successor(fleet):
    assert rolled_back(fleet) == "1.0.0"
    release(fleet)
    assert rolled_back(fleet) == "1.0.0"


@pytest.mark.parametrize("attempt", [{"code": 1, "fails_on": "b"}, {"limit": "a"}])
def test_failures_and_canaries_never_push_out_the_good_package(fleet, attempt):
    for _ in range(12):
        release(fleet, **attempt)
    assert len(kept(fleet, "a")) <= 7
    assert rolled_back(fleet) == "1.1.0"


def test_to_chooses_among_five_kept_versions(fleet):
    for _ in range(4):
        release(fleet)
    assert "have kept: 1.1.0, 1.2.0, 1.3.0, 1.4.0, 1.5.0" in refused(fleet, to="0.9.0")
    assert rolled_back(fleet, to="v1.2.0") == "1.2.0"
    assert rolled_back(fleet, to="1.5.0") == "1.5.0"


def test_a_first_deploy_has_no_former_version(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    fleet.deploy()
    assert "an earlier version that has served is not in the record" in refused(fleet)


def test_a_failing_host_that_lacks_the_package_does_not_hold_the_others_back(fleet):
    release(fleet, fails_on="c")
    fleet.add_host("c")
    ends(1, fleet.deploy())
    fleet.add_host("d")
    assert "there is no kept package of 1.1.0" in ends(1, fleet.rollback(to="1.1.0"))
    assert fleet.versions() == {"s1": "1.1.0", "a": "1.1.0", "b": "1.1.0", "c": "1.2.0", "d": ""}


@WITH_AND_WITHOUT_RECORD
def test_an_added_application_stops(fleet, deploy):
    fleet.add_application("blog", "a,s1")
    ends(0, deploy(fleet))
    assert rolled_back(fleet) == "1.1.0"
    assert placement(fleet) == {"s1": "db", "a": "shop", "b": "shop"}


@pytest.mark.parametrize("interrupt", [0, "a install.sh", "b install.sh"])
def test_a_renamed_application_returns(fleet, interrupt):
    fleet.rename_application("shop", "store")
    fleet.deploy(interrupt=interrupt)
    fleet.rollback(interrupt="a apply.sh")
    assert rolled_back(fleet) == "1.1.0"
    assert placement(fleet) == {"s1": "db", "a": "shop", "b": "shop"}


def test_without_a_record_the_inventory_must_say_where_a_renamed_application_ran(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    deploy_with_history_only(fleet)
    former = dict(fleet.project.placement)
    fleet.rename_application("shop", "store")
    deploy_with_history_only(fleet)
    assert "add shop to cdh_applications of its hosts" in refused(fleet)
    fleet.project.placement = former
    assert rolled_back(fleet) == "1.0.0"
    assert placement(fleet) == {"s1": "db", "a": "shop", "b": "shop"}


def test_a_moved_application_moves_back_unless_it_has_data(fleet):
    fleet.move_application("shop", "a,s1")
    fleet.move_application("db", "b")
    release(fleet, allow=("db",))
    assert "db stays on b, although 1.1.0 ran it on s1" in fleet.rollback(dry=True).text
    assert rolled_back(fleet) == "1.1.0"
    assert placement(fleet) == {"s1": "", "a": "shop", "b": "db shop"}


def test_an_application_does_not_move_back_to_outdated_secrets(fleet):
    fleet.move_application("shop", "a,s1")
    release(fleet)
    fleet.change_secret()
    ends(0, fleet.deploy())
    assert rolled_back(fleet) == "1.1.0"
    assert placement(fleet) == {"s1": "db shop", "a": "shop", "b": ""}


def test_a_removed_database_returns_to_its_last_host(fleet):
    fleet.move_application("db", "b")
    ends(0, fleet.deploy(allow=("db",)))
    fleet.remove_application("db")
    ends(0, fleet.deploy(allow=("db",)))
    assert rolled_back(fleet, to="1.0.0") == "1.0.0"
    assert placement(fleet) == {"s1": "", "a": "shop", "b": "db shop"}


def test_a_mistyped_secret_takes_no_release_back(fleet):
    fleet.change_secret(mistyped=True)
    assert "deploy.rollback" not in ends(1, fleet.deploy())
    ends(1, fleet.deploy(limit="a"))
    assert "what it has changed: the secret API_KEY of shop;" in refused(fleet)
    assert {each["before"] for each in fleet.rollback(json=True).report["hosts"]} == {"1.1.0"}
    assert "mistyped" not in str(fleet.hosts["a"].files[RECORD])
    fleet.change_secret()
    ends(0, fleet.deploy())
    assert rolled_back(fleet) == "1.0.0"


@WITH_AND_WITHOUT_RECORD
def test_a_missing_variable_is_refused_before_the_first_change(fleet, deploy):
    fleet.rename_variable("shop", "PAY_KEY")
    ends(0, deploy(fleet))
    assert f"shop needs API_KEY, which {SHOP_SECRETS} lacks on a, b" in refused(fleet)


def test_so_is_a_missing_image(fleet):
    fleet.delete_image("shop", "1.0.0")
    assert "shop needs the image registry.example/shop:1.0.0" in refused(fleet)


def test_the_plan_knows_a_half_installed_package(fleet):
    release(fleet, 130, interrupt="a postinst")
    plan = ends(0, fleet.rollback(dry=True))
    assert "package: 1.2.0 (partly installed) -> 1.1.0" in plan
    assert "unknown" not in plan
    assert rolled_back(fleet) == "1.1.0"


def test_conflicting_records_ask_for_the_version(fleet):
    before = {name: host.files[RECORD] for name, host in fleet.hosts.items()}
    release(fleet)
    rival = fleet.hosts["a"].files[RECORD]
    for name, host in fleet.hosts.items():
        host.files[RECORD] = before[name]
    release(fleet)
    fleet.hosts["a"].files[RECORD] = rival
    assert "the records of s1 and a conflict" in refused(fleet)
    assert rolled_back(fleet, to="1.1.0") == "1.1.0"
    assert rolled_back(fleet) == "1.1.0"


def test_an_unchanged_deploy_leaves_the_record_alone(fleet):
    before = fleet.hosts["a"].files[RECORD]
    ends(0, fleet.deploy())
    assert fleet.hosts["a"].files[RECORD] == before


def test_without_a_record_the_catalog_tells_that_a_database_is_on_a_dead_host(tmp_path):
    fleet = SimulatedFleet(tmp_path)
    fleet.move_application("db", "a")
    fleet.deploy()
    fleet.host_down("a")
    for host in fleet.hosts.values():
        host.files = {path: content for path, content in host.files.items() if not path.startswith(RELEASES)}
    fleet.move_application("db", "b")
    assert "the node a, which runs it by Consul's catalog" in ends(1, fleet.deploy())


def test_an_application_that_leaves_a_server_needs_its_variables_until_then(fleet):
    fleet.move_application("shop", "s1")
    fleet.rename_variable("shop", "PAY_KEY")
    ends(0, fleet.deploy())
    assert f"shop needs API_KEY, which {SHOP_SECRETS} lacks on s1" in refused(fleet)


def test_no_rollback_is_advised_before_the_hosts_know_of_the_release(fleet):
    assert "deploy.rollback" not in release(fleet, 130, interrupt="s1 write.sh")


def test_a_host_outside_of_the_limit_awaits_no_application_of_the_undone_release(fleet):
    fleet.add_application("blog", "a,b")
    ends(0, fleet.deploy(limit="a"))
    assert rolled_back(fleet, limit="a") == "1.1.0"
