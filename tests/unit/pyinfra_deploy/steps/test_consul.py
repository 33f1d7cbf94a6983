"""Which Consul the deploy plans for a host, against pyinfra's fake hosts."""

import pytest

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy.inventory.data import mistakes
from pyinfra_deploy.inventory.instructions import KEY, Instructions
from pyinfra_deploy.inventory.project import read_project
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake, plan


def planned(tmp_path, setting, *, have="", pin="", program="", family="deb", **data):
    answers = {
        "read_installed '' consul-docker-host": ["deb", "0.1.0"],
        "read_installed '' consul": [family, *filter(None, [have])],
        "read_pin": [pin] if pin else [],
        "offered.sh deb": ["1.22.7-1", "2.0.3-1"],
        "consul.sh": ["asked", *filter(None, [program])],
    }
    others = {name: answer for name, answer in as_it_should_be().items() if name != "installed.sh"}
    return plan({"@fake/a": fake(tmp_path, answers | others, **{KEY: Instructions(consul_version=setting)}, **data)})[
        "@fake/a"
    ]


@pytest.mark.parametrize(
    ("setting", "host", "differences"),
    [
        ("2.0", {}, ["consul: not installed -> 2.0", "consul's pin: none -> 2.0"]),
        ("2.0", {"have": "2.0.1-1"}, ["consul's pin: none -> 2.0"]),
        ("2.0", {"have": "2.0.1-1", "pin": "2.0"}, []),
        ("2.0", {"have": "1.22.7-1", "pin": "1.22"}, ["consul: 1.22.7-1 -> 2.0", "consul's pin: 1.22 -> 2.0"]),
        ("2.0", {"have": "1.21.5-1", "pin": "1.21"}, ["consul: 1.21.5-1 -> 2.0", "consul's pin: 1.21 -> 2.0"]),
        ("", {"have": "1.16.4-1", "cdh_consul": "2.0.3"}, ["consul: 1.16.4-1 -> 2.0.3", "consul's pin: none -> 2.0.3"]),
        ("2.0", {"have": "2.0.1-1", "family": "rpm zypper"}, []),
        ("2.0", {"program": "2.0.1+ent"}, []),
        ("2.0", {"have": "1.22.7-1", "cdh_consul": "none"}, []),
        ("2.0", {"cdh_extra_packages": ["consul"]}, ["consul's pin: none -> 2.0"]),
        ("2.0", {"cdh_extra_packages": ["consul=1.22.7-1"]}, ["consul's pin: none -> 1.22.7"]),
        ("", {"cdh_extra_packages": ["consul"]}, ["consul's pin: none -> 2.1"]),
        ("", {"program": "1.22.7", "cdh_extra_packages": ["consul"]}, []),
        (
            "",
            {"program": "1.22.7", "have": "1.22.7-1", "cdh_extra_packages": ["consul"]},
            ["consul's pin: none -> 1.22"],
        ),
        ("", {"have": "1.22.7-1", "cdh_consul": "1.22.7"}, ["consul's pin: none -> 1.22.7"]),
        ("2.0", {"have": "1.22.7-1", "cdh_consul": "1.22"}, ["consul's pin: none -> 1.22"]),
        ("", {"have": "1.22.7-1", "pin": "1.21"}, []),
        (
            "",
            {"have": "2.0.3-1", "cdh_consul": "1.22.7"},
            ["consul: 2.0.3-1 -> 1.22.7", "consul's pin: none -> 1.22.7"],
        ),
        ("", {"have": "1.22.7-1", "cdh_consul": "2.0"}, ["consul: 1.22.7-1 -> 2.0", "consul's pin: none -> 2.0"]),
    ],
)
def test_the_plan(tmp_path, setting, host, differences):
    outcome = planned(tmp_path, setting, **host)
    assert (outcome.reason, list(outcome.differences)) == ("", differences)


@pytest.mark.parametrize(
    ("setting", "host", "remedy"),
    [
        (
            "2.0",
            {"have": "1.18.2-1"},
            'to keep it, set consul.version = "1.18"; to upgrade it, set cdh_consul = "1.20"',
        ),
        ("2.0", {"have": "1.21.5-1"}, 'to keep it, set consul.version = "1.21"; to upgrade it, set cdh_consul = "2.0"'),
        ("2.0", {"have": "1.16.4-1", "pin": "1.16"}, 'two series at a time, so first deploy consul.version = "1.18"'),
        ("2.1.0", {"have": "1.21.5-1", "pin": "1.21"}, 'first deploy consul.version = "2.0"'),
        ("", {"have": "1.20.6-1", "cdh_consul": "2.0"}, 'first deploy cdh_consul = "1.22"'),
        ("2.0.3", {"have": "2.0.10-1", "pin": "2.0"}, "only a file or a release in cdh_consul downgrades Consul"),
        ("", {"have": "2.0.3-1", "cdh_consul": "1.22"}, 'to keep it, set cdh_consul = "2.0"'),
        ("2.0", {"program": "1.22.7"}, "it is not from the package consul"),
        ("2.1", {"have": "2.0.3-1", "pin": "2.0"}, "no repository of this host has Consul 2.1"),
    ],
)
def test_a_change_that_may_be_an_accident_is_refused(tmp_path, setting, host, remedy):
    outcome = planned(tmp_path, setting, **host)
    assert (outcome.is_good, outcome.changed) == (False, ())
    assert remedy in outcome.reason


@pytest.mark.parametrize(
    ("lines", "version"),
    [("", ""), ('version = "v2.0.x"', "2.0"), ("version = 1.20", "1.20"), ('version = "2.0"\nrun = "container"', "")],
)
def test_the_project_s_version_is_read_as_the_build_reads_it(tmp_path, lines, version):
    (tmp_path / "cdh.toml").write_text(f"[consul]\n{lines}\n")
    assert read_project(tmp_path).consul_version == version


def test_what_is_no_version_is_refused(tmp_path):
    (tmp_path / "cdh.toml").write_text('[consul]\nversion = "latest"\n')
    with pytest.raises(BuildError, match=r"consul\.version: 'latest' is neither a series"):
        read_project(tmp_path)
    assert mistakes("a", {"cdh_consul": 1.20}) == [
        "a: cdh_consul: 1.2 is a number, which drops the 0 of 1.20; write it in quotes"
    ]
