"""The standalone snippets decide about every setting, and take host keys at build time."""

import re

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.standalone_settings import (
    HONOURED,
    IRRELEVANT,
    ONLY,
    host_lines,
    obstacles,
    with_host_keys,
)
from consul_docker_host.settings.model import Table


def keys_of(table, prefix=""):
    for name, value in table:
        yield from keys_of(value, f"{prefix}{name}.") if isinstance(value, Table) else [prefix + name]


def test_every_setting_is_honoured_irrelevant_or_refused(plan):
    assert sorted(keys_of(plan.settings)) == sorted([*HONOURED, *IRRELEVANT, *ONLY]), (
        "decide in package/standalone_settings.py what a standalone host does with the setting"
    )
    assert list(obstacles(plan.settings)) == []


@pytest.mark.parametrize(
    ("text", "servers"),
    [
        ("10.0.0.1 10.0.0.2,a.example", ("10.0.0.1", "10.0.0.2", "a.example")),
        ("provider=aws tag_key=a tag_value=b; 10.0.0.1", ("provider=aws tag_key=a tag_value=b", "10.0.0.1")),
        ("", ()),
    ],
)
def test_join_addresses_are_split_as_on_a_host(plan, text, servers):
    assert with_host_keys(plan.settings, {"RETRY_JOIN": text}).consul.retry_join == servers


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"RETRYJOIN": "a"}, "did you mean RETRY_JOIN?"),
        ({"ROLE": "boss"}, "ROLE=boss: "),
        ({"BOOTSTRAP_EXPECT": "three"}, "BOOTSTRAP_EXPECT=three: "),
        ({"BOOTSTRAP_EXPECT": "3"}, "add ROLE=server"),
        ({"GOSSIP_KEY_FILE": "/etc/a b"}, "GOSSIP_KEY_FILE=/etc/a b: "),
        ({"CA_FILE": "/etc/ca.pem"}, "go together"),
        ({"UPSTREAMS": "127.0.0.53"}, "is systemd-resolved"),
        ({"REGISTRATOR_ENGINE": "native"}, "needs the package"),
        ({"CONSUL_IMAGE": "consul:1"}, "needs the package"),
    ],
)
def test_a_wrong_host_key_is_an_error(plan, keys, message):
    with pytest.raises(BuildError, match=re.escape(message)):
        with_host_keys(plan.settings, keys)


@pytest.mark.parametrize(
    ("key", "value", "setting"),
    [
        ("JOIN_TOKEN_COMMAND", "fetch", "consul.join_token_command"),
        ("JOIN_TOKEN_FILE", "/etc/token", "consul.join_token_file"),
        ("BACKUP_DIR", "/srv", "backup.directory"),
        ("METRICS_FILE", "/srv/a.prom", "metrics.file"),
    ],
)
def test_what_the_package_does_by_its_units_is_an_obstacle(plan, key, value, setting):
    assert list(obstacles(with_host_keys(plan.settings, {key: value}))) == [f'{setting} = "{value}" needs the package']


def test_the_package_gets_the_given_keys_and_changed_settings_but_no_defaults(plan, shared_work):
    built = with_host_keys(plan.settings, {"RETRY_JOIN": "a.example b.example", "ACL": "deny"})
    defaults = shared_work.packaging / "settings.toml"
    assert host_lines(plan.settings, {}, defaults) == ""
    assert (
        host_lines(built, {"ROLE": "client"}, defaults) == 'RETRY_JOIN="a.example;b.example"\nROLE=client\nACL=deny\n'
    )
