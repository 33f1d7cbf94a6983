"""The state of a fleet, against pyinfra's fake hosts."""

import json
from pathlib import Path

import pytest

from pyinfra_deploy.reports.status import report_status
from tests.unit.pyinfra_deploy.ssh.test_session import KEPT, LEFT, as_it_should_be, check_of, fake

ITSELF = {
    "node": "n",
    "address": "192.0.2.1",
    "datacenter": "dc1",
    "role": "client",
    "consul": "1.22.7",
    "joined": True,
}


def test_each_host_has_its_line_and_what_differs(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    right = as_it_should_be() | {"read_agent": json.dumps([{"value": ITSELF}])}
    hosts = {"@fake/a": fake(tmp_path, right), "@fake/b": fake(tmp_path, right, cdh_datacenter="eu-1")}
    assert report_status({"@fake/a": hosts["@fake/a"]}, as_json=False) == 0
    assert capsys.readouterr().out.splitlines()[1].split() == [
        *("@fake/a", "0.1.0", "client", "dc1", "1.22.7", "yes", "ok", "-"),
    ]
    assert report_status(hosts, as_json=True) == 1
    report = json.loads(capsys.readouterr().out)
    assert [row["drift"] for row in report["hosts"]] == [[], ["Set what differs between hosts", "Apply the settings"]]
    assert '/etc/default/consul-docker-host: +DATACENTER="eu-1"' in report["hosts"][1]["differences"]


def test_a_host_that_is_not_ok_has_its_reason(tmp_path, capsys):
    items = [
        {"name": "dns", "state": "ok", "text": "answers", "remedy": ""},
        {"name": "backup", "state": "warn", "text": "is three days old", "remedy": "consul-docker-host backup"},
    ]
    answers = {
        "read_agent": json.dumps([{"value": ITSELF}]),
        "read_check": json.dumps({"state": "warn", "links": items}),
    }
    assert report_status({"@fake/a": fake(tmp_path, as_it_should_be() | answers)}, as_json=False) == 1
    reason = capsys.readouterr().out.splitlines()[-2]
    assert reason == "@fake/a: backup: is three days old -> consul-docker-host backup"


def test_each_warning_about_applications_and_data_is_shown_once(tmp_path, capsys):
    answers = {"read_agent": json.dumps([{"value": ITSELF}]), "read_check": check_of(KEPT, LEFT)}
    hosts = {"@fake/a": fake(tmp_path, as_it_should_be() | answers)}
    report_status(hosts, as_json=False)
    assert capsys.readouterr().out.splitlines()[-5:-1] == [
        "@fake/a: warning: application: shop: keeps its own a.db",
        "  rm  'a.db'",
        "@fake/a: warning: data: db has left db_data",
        f"  {LEFT['remedy']}",
    ]
    report_status(hosts, as_json=True)
    (row,) = json.loads(capsys.readouterr().out)["hosts"]
    assert [each | {"state": "warn"} for each in row["warnings"]] == [KEPT, LEFT]
    assert (row["drift"], row["reason"]) == ([], "application: shop: keeps its own a.db -> rm 'a.db'")


def test_a_host_with_the_package_whose_check_is_not_understood_is_unknown(tmp_path, capsys):
    assert report_status({"@fake/a": fake(tmp_path, as_it_should_be() | {"read_check": "Killed"})}, as_json=True) == 1
    assert json.loads(capsys.readouterr().out)["hosts"][0]["health"] == "unknown"


SHOP = {"name": "application", "state": "ok", "text": "shop: serves", "remedy": "", "application": "shop", "code": ""}


def with_shop(tmp_path, image="sha256:1", digests="", **data):
    answers = {
        "read_agent": json.dumps([{"value": ITSELF}]),
        "read_check": json.dumps({"state": "ok", "links": [SHOP]}),
    }
    answers["images.sh"] = [f"container shop shop:2 {image}", f"image {image} {digests}"]
    return fake(tmp_path, as_it_should_be() | answers, **data)


@pytest.mark.parametrize(
    ("data", "shown"),
    [
        ({"cdh_packages": "nowhere"}, "package not compared"),
        ({"cdh_application_secrets": {"shop": "nowhere"}}, "secrets not compared"),
        ({"cdh_secret_files": {"/etc/shop/key": "nowhere"}}, "secrets not compared"),
        ({"cdh_registry_logins": {"r": {"username": "u", "password_file": "nowhere"}}}, "secrets not compared"),
        ({"cdh_gossip_key": "nowhere"}, "not compared"),
    ],
)
def test_a_checkout_without_a_file_shows_the_real_health(tmp_path, capsys, data, shown):
    assert report_status({"@fake/a": with_shop(tmp_path, **data)}, as_json=False) == 0
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines[1] == f"@fake/a 0.1.0 client dc1 1.22.7 yes ok {shown}"
    assert "shop @fake/a ok shop:2" in lines
    assert lines[-1].endswith("nowhere")


def test_the_settings_are_compared_without_the_package(tmp_path, capsys):
    host = with_shop(tmp_path, cdh_packages="nowhere", cdh_datacenter="eu-1")
    assert report_status({"@fake/a": host}, as_json=True) == 1
    (row,) = json.loads(capsys.readouterr().out)["hosts"]
    assert (row["drift"][0], row["not_compared"]) == ("Set what differs between hosts", ["package"])


def test_a_mistake_in_the_inventory_fails_the_status_but_not_the_host(tmp_path, capsys):
    assert report_status({"@fake/a": with_shop(tmp_path, cdh_acl="some")}, as_json=False) == 1
    printed = capsys.readouterr().out
    assert printed.splitlines()[1].split()[-4:] == ["yes", "ok", "not", "compared"]
    assert "cdh_acl: 'some' is not valid" in printed


@pytest.mark.parametrize(("digests", "is_same"), [(("shop@d1", "shop@d2"), False), (("shop@d1", "shop@d1"), True)])
def test_one_tag_with_two_images_is_named_unless_they_have_one_digest(tmp_path, capsys, digests, is_same):
    hosts = {f"@fake/{n}": with_shop(tmp_path, f"sha256:{n}", digest) for n, digest in zip("ab", digests, strict=True)}
    report_status(hosts, as_json=False)
    warning = "warning: shop:2 is not the same image everywhere: sha256:a on @fake/a; sha256:b on @fake/b"
    assert (warning in capsys.readouterr().out) is not is_same
