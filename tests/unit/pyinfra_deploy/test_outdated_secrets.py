"""A value that a serving one has replaced returns only with --allow, and undoing a mistyped one needs no flag."""

import json
from datetime import UTC, datetime
from hashlib import sha256

import pytest

from tests.support.simulation.fleet import SimulatedFleet
from tests.support.simulation.host import PAST_SECRETS, SECRETS
from tests.support.simulation.stored import deploy_with_history_only

ALLOW = ("shop:outdated-secret",)
PAST = f"{PAST_SECRETS}shop.json"


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    """Return a fleet whose shop serves on a and b with API_KEY=secret-0."""
    monkeypatch.setenv("GITHUB_ACTOR", "first")
    made = SimulatedFleet(tmp_path)
    deploy_quietly(made)
    return made


def use(fleet, value, name="API_KEY"):
    fleet.project.secrets["shop"][name] = value


def risks_of(result):
    return [each for each in result.report["plan"]["risks"] if each["code"] == "outdated-secret"]


def deploy_quietly(fleet, value=None, *, code=0, **options):
    if value:
        use(fleet, value)
    result = fleet.deploy(json=True, **options)
    assert (result.code, risks_of(result)) == (code, []), result.text
    assert "will not know" not in result.text


def refused(fleet, value=None, **options):
    """Return the one risk for which a deploy is refused."""
    if value:
        use(fleet, value)
    before = fleet.world.snapshot()
    result = fleet.deploy(json=True, **options)
    (risk,) = risks_of(result)
    assert (result.code, risk["verdict"]) == (1, "refused")
    assert {name: host.files for name, host in fleet.hosts.items()} == {name: before[name].files for name in before}
    return risk


def edit_by_hand(fleet, host, value):
    fleet.hosts[host].write(f"{SECRETS}shop.env", f"API_KEY={value}\n".encode())
    fleet.hosts[host].written_at[f"{SECRETS}shop.env"] = int(fleet.world.now)
    fleet.hosts[host].apply()


def test_an_old_checkout_is_told_the_variable_who_has_replaced_it_and_when(fleet, monkeypatch):
    monkeypatch.setenv("GITHUB_ACTOR", "second")
    fleet.world.now += 3600
    time = datetime.fromtimestamp(fleet.world.now, UTC)
    deploy_quietly(fleet, "new")
    monkeypatch.setenv("GITHUB_ACTOR", "third")
    deploy_quietly(fleet, "newest")
    fleet.release()
    text = refused(fleet, "secret-0")["text"]
    assert text.startswith("API_KEY of shop would go back on a, b to a value that second@")
    assert text.endswith(f" replaced at {time:%Y-%m-%d %H:%M:%S} UTC")
    assert " third@" in refused(fleet, "new", dry=True)["text"]
    assert "run: cdh deploy --inventory fleet.py --allow shop:outdated-secret\n" in fleet.deploy().text


def test_without_protection_it_is_a_warning(fleet):
    fleet.project.more_data = {name: {"cdh_protect": False} for name in fleet.hosts}
    deploy_quietly(fleet, "new")
    use(fleet, "secret-0")
    result = fleet.deploy()
    assert result.code == 0
    assert "warning: API_KEY of shop would go back on a, b" in result.text


def test_an_allowed_value_is_current_also_for_hosts_that_have_missed_that(fleet):
    deploy_quietly(fleet, "new")
    use(fleet, "secret-0")
    assert fleet.deploy(allow=ALLOW, limit="a").code == 0
    fleet.add_host("c")
    deploy_quietly(fleet)
    refused(fleet, "new")


def test_a_host_that_has_missed_the_change_raises_no_alarm_and_hides_none(fleet):
    deploy_quietly(fleet, "new", limit="a")
    assert refused(fleet, "secret-0")["hosts"] == ["a"]
    deploy_quietly(fleet, "new")
    assert refused(fleet, "secret-0", limit="b")["hosts"] == ["b"]


def test_an_application_does_not_start_with_the_value_that_it_has_left_on_a_host(fleet):
    fleet.move_application("shop", "a")
    deploy_quietly(fleet, "new", allow=("shop:last-instance",))
    fleet.move_application("shop", "b")
    assert refused(fleet, "secret-0")["hosts"] == ["b"]
    assert fleet.deploy(allow=ALLOW).code == 0
    fleet.add_host("c")
    deploy_quietly(fleet)


def test_a_new_host_learns_from_the_others_and_outlasts_them(fleet):
    deploy_quietly(fleet, "new")
    fleet.add_host("c")
    assert refused(fleet, "secret-0", limit="c")["hosts"] == ["c"]
    deploy_quietly(fleet, "new")
    fleet.delete_host("a")
    fleet.delete_host("b")
    assert refused(fleet, "secret-0")["hosts"] == ["c"]


@pytest.mark.parametrize("interrupt", [0, "a private-write.sh", "a apply.sh", "a healthy.py"])
def test_undoing_a_mistyped_value_needs_no_flag(fleet, interrupt):
    deploy_quietly(fleet, "new")
    deploy_quietly(fleet, "mistyped", code=130 if interrupt else 1, interrupt=interrupt)
    deploy_quietly(fleet, "new")
    refused(fleet, "secret-0")


def test_undoing_a_shared_password_needs_no_flag_although_the_database_has_served_with_it(fleet):
    for password, key, code in (("old", "good", 0), ("new", "mistyped", 1), ("old", "good", 0)):
        fleet.project.secrets = {"shop": {"API_KEY": key, "PASSWORD": password}, "db": {"PASSWORD": password}}
        deploy_quietly(fleet, code=code)


def test_a_value_that_was_undone_before_it_served_can_be_tried_again(fleet):
    deploy_quietly(fleet, "new", code=130, interrupt="a apply.sh")
    deploy_quietly(fleet, "secret-0")
    deploy_quietly(fleet, "new")


def test_a_replacement_counts_if_it_serves_after_its_deploy_has_ended(fleet):
    deploy_quietly(fleet, "new", code=130, interrupt="a healthy.py")
    assert " first@" in refused(fleet, "secret-0")["text"]


def test_a_replacement_that_has_served_counts_while_the_application_is_broken(fleet):
    deploy_quietly(fleet, "new", limit="a")
    fleet.hosts["a"].errors["shop"] = "no space left on device"
    refused(fleet, "secret-0")


def test_a_replacement_counts_once_a_rollback_lets_it_serve(fleet):
    fleet.release(fails_on="*")
    deploy_quietly(fleet, "new", code=1)
    assert fleet.rollback().code == 0
    fleet.hosts["a"].errors["shop"] = "no space left on device"
    refused(fleet, "secret-0")


def test_a_value_has_not_served_if_the_application_may_break(fleet):
    fleet.project.more_data = {name: {"cdh_may_break": ["application"]} for name in fleet.hosts}
    deploy_quietly(fleet, "mistyped")
    deploy_quietly(fleet, "secret-0")


@pytest.mark.parametrize("steps", ["rename, replace", "replace, rename", "both"])
def test_a_replaced_value_is_known_under_the_former_name_of_its_variable(fleet, steps):
    for step in steps.split(", "):
        if step != "replace":
            fleet.rename_variable()
        if step != "rename":
            fleet.change_secret()
        deploy_quietly(fleet)
    fleet.rename_variable(new="API_KEY")
    assert refused(fleet, "secret-0")["text"].startswith("API_KEY of shop")


def test_a_variable_that_was_only_renamed_or_removed_may_return(fleet):
    use(fleet, "other", "EXTRA")
    deploy_quietly(fleet)
    del fleet.project.secrets["shop"]["EXTRA"]
    fleet.rename_variable()
    deploy_quietly(fleet)
    use(fleet, "other", "EXTRA")
    deploy_quietly(fleet, "secret-0")


def test_a_former_value_may_stay_under_another_name(fleet):
    deploy_quietly(fleet, "new")
    use(fleet, "secret-0", "FORMER_KEY")
    deploy_quietly(fleet)


def test_each_application_and_variable_is_a_risk_of_its_own(fleet):
    for value in ("old", "new", "old"):
        fleet.project.secrets = {"shop": {"API_KEY": value, "SAME": "1", "TOKEN": value}, "db": {"TOKEN": value}}
        result = fleet.deploy(json=True, allow=("db",))
    found = [(each["text"].split()[0], each["allow"], each["verdict"]) for each in risks_of(result)]
    shop = [(name, "shop:outdated-secret", "refused") for name in ("API_KEY", "TOKEN")]
    assert found == [("TOKEN", "db:outdated-secret", "allowed"), *shop]


def test_hosts_with_another_local_file_have_their_own_secrets(fleet):
    own = fleet.directory / "own.env"
    own.write_text("API_KEY=own\n")
    own.chmod(0o600)
    fleet.project.more_data["b"] = {"cdh_application_secrets": {"shop": "own.env"}}
    deploy_quietly(fleet)
    fleet.add_host("c")
    deploy_quietly(fleet)


def test_a_replacement_by_hand_counts_once_it_serves(fleet):
    edit_by_hand(fleet, "b", "mistyped")
    deploy_quietly(fleet)
    edit_by_hand(fleet, "b", "new")
    assert "that an earlier cdh or an edit on b replaced at" in refused(fleet)["text"]
    deploy_quietly(fleet, "new")


def test_a_replacement_that_no_deploy_has_recorded_counts(fleet):
    use(fleet, "new")
    assert deploy_with_history_only(fleet).code == 0
    refused(fleet, "secret-0")
    deploy_quietly(fleet, "new")


@pytest.mark.parametrize("text", ["", "{", "[]", '{"salt":"%s","values":[{"name":1}]}' % ("0" * 32)])
def test_a_damaged_file_is_like_a_missing_one_and_an_unchanged_deploy_writes_none(fleet, text):
    for host in "ab":
        fleet.hosts[host].files[PAST] = text.encode()
    deploy_quietly(fleet)
    assert fleet.hosts["a"].read(PAST) == text
    deploy_quietly(fleet, "new")
    refused(fleet, "secret-0")


def test_the_file_outlasts_a_removal_as_the_secrets_do(fleet):
    deploy_quietly(fleet, "new")
    assert fleet.remove(limit="a,b", allow=("shop",)).code == 0
    refused(fleet, "secret-0")


def test_only_the_hosts_of_an_application_have_digests_and_these_are_salted(fleet):
    use(fleet, "new")
    report = fleet.deploy(json=True).text
    assert fleet.hosts["s1"].files_in(PAST_SECRETS) == {}
    digests = [each["digest"] for each in json.loads(fleet.hosts["a"].read(PAST))["values"]]
    plain = ["secret-0", sha256(b"secret-0").hexdigest()]
    assert len(digests) == 2
    assert [each for each in plain if each in fleet.hosts["a"].read(PAST)] == []
    others = [str(content) for path, content in fleet.hosts["a"].files.items() if path != PAST]
    assert [each for each in (*digests, *plain) if each in str([report, *others])] == []
