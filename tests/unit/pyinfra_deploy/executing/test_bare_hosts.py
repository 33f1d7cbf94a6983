"""With cdh_install_missing, the deploy installs what a host lacks before the first wave, and nothing else."""

import pytest

from consul_docker_host.snippets.programs import HASHICORP
from pyinfra_deploy.inventory.project import read_project
from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.scripts import Scripts

BOTH = {"docker", "compose"}


@pytest.fixture
def fleet(tmp_path):
    """Give bare hosts, of which s2 and s3 run no application."""
    fleet = SimulatedFleet(tmp_path, servers=3)
    fleet.rent_bare_hosts()
    fleet.project.more_data = {name: {"cdh_consul": "1.14"} for name in fleet.hosts}
    return fleet


def succeed(result):
    assert result.code == 0, result.text
    return result


def set_up(fleet):
    return [step.split()[0] for step in fleet.world.trace.steps if step.endswith("programs-install.sh")]


def additions(fleet, host):
    waves = succeed(fleet.deploy(dry=True, json=True)).report["plan"]["waves"]
    change = next(each for wave in waves for each in wave["hosts"] if each["host"] == host)
    return [" ".join(each.values()).strip() for each in change["additions"]]


def test_dry_run_names_each_addition_and_changes_nothing(fleet):
    fleet.project.more_data["a"]["cdh_extra_packages"] = ["jq"]
    before = fleet.world.snapshot()
    assert additions(fleet, "a") == [
        *("program consul 1.14", "program docker", "program compose"),
        *(f"repository {HASHICORP['deb']}", "package gpg", "extra-package jq"),
    ]
    assert {line.strip() for line in fleet.deploy(dry=True).stdout.splitlines()} >= {
        "consul: not installed -> 1.14, pinned",
        "Docker: not installed -> installed",
        "Docker Compose 2: not installed -> installed",
        f"new repository: {HASHICORP['deb']}",
        "required packages: gpg",
        "extra packages: jq",
    }
    assert fleet.world.snapshot() == before


def test_all_hosts_are_set_up_first_and_compose_only_for_applications(fleet):
    report = succeed(fleet.deploy(json=True)).report
    assert fleet.world.trace.steps[:5] == [f"{name} programs-install.sh" for name in fleet.hosts]
    assert set_up(fleet) == list(fleet.hosts)
    assert [host.programs for host in fleet.hosts.values()] == [BOTH, {"docker"}, {"docker"}, BOTH, BOTH]
    assert {each["changed"][0] for each in report["hosts"]} == {"Install the missing programs"}


def test_second_deploy_changes_nothing_and_needs_no_further_round_trip(fleet):
    succeed(fleet.deploy())
    before = fleet.world.snapshot()
    succeed(fleet.deploy())
    with_key = fleet.world.trace.round_trips
    assert fleet.world.snapshot() == before
    fleet.project.installs_missing = False
    succeed(fleet.deploy())
    assert fleet.world.trace.round_trips == with_key


@pytest.mark.parametrize("consul", ["none", "consul_1.14.11-1_amd64.deb"])
def test_consul_from_elsewhere_needs_no_repository(fleet, consul):
    fleet.project.more_data["a"]["cdh_consul"] = consul
    assert additions(fleet, "a") == ["program docker", "program compose"]


def test_engine_among_the_extra_packages_gets_no_rival(fleet):
    fleet.project.more_data["a"] = {"cdh_extra_packages": ["docker-ce"]}
    assert additions(fleet, "a") == ["extra-package docker-ce"]


def without_version(fleet, **own):
    fleet.project.more_data = {name: {"cdh_consul": own.get(name, "")} for name in fleet.hosts}


def test_without_a_version_a_new_cluster_gets_the_default_series_or_that_named_for_a_server(fleet):
    without_version(fleet)
    assert additions(fleet, "a")[:2] == ["program consul 2.1", "program docker"]
    without_version(fleet, s2="1.22.3")
    assert [additions(fleet, name)[0] for name in ("s1", "a")] == ["program consul 1.22"] * 2


def test_without_a_version_a_new_host_gets_the_oldest_series_of_its_servers_and_no_other_host_changes(fleet):
    succeed(fleet.deploy())
    fleet.hosts["s1"].consul = "1.16.4-1"
    fleet.add_host("c")
    without_version(fleet)
    succeed(fleet.deploy(limit="c"))
    assert (fleet.hosts["c"].consul, fleet.hosts["c"].pin) == ("1.14.11-1", "1.14")
    assert "plan: change nothing" in succeed(fleet.deploy()).text


def test_without_a_version_no_series_is_guessed_while_the_servers_do_not_answer(fleet):
    without_version(fleet)
    fleet.host_down("s1")
    for data in fleet.project.more_data.values():
        data |= {"cdh_secure_cluster": False, "cdh_open_gossip": True}
    assert "set consul.version in cdh.toml to their series" in fleet.deploy(limit="a").text
    assert fleet.world.trace.steps == []


@pytest.mark.parametrize(
    ("data", "remedy"),
    [({"cdh_consul": "1.13"}, "to one of these versions"), ({"cdh_extra_packages": ["jqq"]}, "correct cdh_extra")],
)
def test_client_that_cannot_get_something_stops_the_deploy_before_any_cluster(fleet, data, remedy):
    fleet.project.more_data["b"] |= data
    result = fleet.deploy()
    assert (result.code, fleet.world.clusters, set(fleet.versions().values())) == (1, {}, {""})
    assert "cannot be installed on b" in result.text
    assert remedy in result.text


def test_podman_is_kept_and_refused_only_for_applications(fleet):
    for name in ("s2", "b"):
        fleet.hosts[name].programs = {"podman"}
    result = fleet.deploy()
    assert (result.code, fleet.world.trace.steps) == (1, [])
    assert "has another engine" in result.text
    assert "cannot be installed on b" in result.text
    succeed(fleet.deploy(limit="servers"))
    assert fleet.hosts["s2"].programs == {"podman"}


def test_new_docker_logs_in_and_finds_a_missing_image_before_any_cluster(fleet, monkeypatch):
    def logins(scripts, action):
        if action == "write":
            scripts.host.write("/root/.docker/config.json", scripts.stdin)
        return ["asked", "registry.example"]

    monkeypatch.setattr(Scripts, "logins_py", logins, raising=False)
    login = {"username": "ci", "password_file": "secrets/shop.env"}
    fleet.project.more_data["a"]["cdh_registry_logins"] = {"registry.example": login}
    fleet.delete_image("shop", "1.0.0")
    assert "which a, b cannot pull" in fleet.deploy().text
    assert "registry.example" in fleet.hosts["a"].read("/root/.docker/config.json")
    assert not fleet.world.clusters


def test_later_application_gets_compose_while_a_server_is_down(fleet):
    succeed(fleet.deploy())
    fleet.host_down("s3")
    fleet.move_application("shop", "a,b,s2")
    succeed(fleet.deploy(limit="s1,s2,a,b"))
    assert (set_up(fleet), fleet.hosts["s2"].serving()) == (["s2"], {"shop"})


def test_replaced_host_is_set_up_by_a_deploy_and_not_by_a_rollback(fleet):
    succeed(fleet.deploy())
    fleet.release()
    succeed(fleet.deploy())
    fleet.replace_host("b")
    fleet.rollback()
    assert set_up(fleet) == []
    succeed(fleet.deploy())
    assert (set_up(fleet), fleet.hosts["b"].serving()) == (["b"], {"shop"})


@pytest.mark.parametrize("step", ["s2 programs-install.sh", "s1 install.sh", "b new-docker.sh"])
def test_next_deploy_completes_an_interrupted_one(fleet, step):
    assert fleet.deploy(interrupt=step).code == 130
    succeed(fleet.deploy())
    assert [name for name, host in fleet.hosts.items() if host.has_new_docker or not host.role] == []


def test_deploy_names_a_postponed_step_and_finishes_it_once_it_is_due(fleet):
    warning = "b: warning: docker: Docker's DNS is postponed"
    fleet.hosts["b"].postponed = "postponed"
    assert warning in succeed(fleet.deploy()).stdout
    assert warning in succeed(fleet.deploy()).stdout
    assert "b new-docker.sh" not in fleet.world.trace.steps
    fleet.hosts["b"].postponed = "postponed-due"
    assert warning not in succeed(fleet.deploy()).stdout
    assert {"b apply.sh", "b new-docker.sh"} <= set(fleet.world.trace.steps)


def test_mirror_and_key_are_read_as_the_build_reads_them(tmp_path):
    text = f'[cloud_init]\nconsul_mirror = "https://mirror.example/"\nconsul_key_fingerprint = ["{"ab12 " * 10}"]\n'
    (tmp_path / "cdh.toml").write_text(text, encoding="utf-16")
    project = read_project(tmp_path)
    assert (project.consul_mirror, project.consul_keys) == ("https://mirror.example", ("AB12" * 10,))


def test_an_outdated_key_is_renewed_once_and_nothing_restarts(fleet):
    succeed(fleet.deploy())
    for name in ("s1", "a"):
        fleet.hosts[name].consul_key = "0" * 40
    assert "hashicorp-archive-keyring.gpg would be replaced" in succeed(fleet.deploy(dry=True)).text
    report = succeed(fleet.deploy(json=True)).report
    changed = {each["host"]: each["changed"][:-1] for each in report["hosts"] if each["changed"]}
    assert changed == {name: ["Renew the key of Consul's repository"] for name in ("s1", "a")}
    assert len(report["plan"]["waves"]) == 1
    assert fleet.hosts["a"].consul_key == read_project(None).consul_keys[0]
    assert not any(each["changed"] for each in succeed(fleet.deploy(json=True)).report["hosts"])


def test_an_unverified_source_is_a_warning_until_consul_is_to_come_from_it(fleet, monkeypatch):
    succeed(fleet.deploy())
    fault = "apt cannot verify Consul's repository: NO_PUBKEY FC9CA96ACA026560"
    monkeypatch.setattr(Scripts, "key_state_sh", lambda *_: [f"fault {fault}", "remedy the command"])
    assert f"a: warning: repository: {fault}\n  the command\n" in succeed(fleet.deploy()).text
    fleet.project.more_data["a"]["cdh_consul"] = "1.15"
    refused = fleet.deploy()
    assert refused.code != 0
    assert f"{fault}\n  | the command\n  follow the last line" in refused.text
