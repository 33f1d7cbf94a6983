"""A host accepts what the builder accepts, with the same result, and differs from it only on purpose."""

import ipaddress

import pytest
from hypothesis import strategies as st

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.standalone_settings import _value
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.load import load_settings
from host_program.settings.values import Key, is_ipv6, normalise
from tests.support.properties import holds
from tests.unit.kit import DEFAULTS

# For each kind: the values that both accept, that both refuse, and that only a host accepts.
SAMPLES = {
    "address": ("10.0.0.1|10.0.0.0/16|10.0.0.1/24", "10.0.0.256|a|10.0.0.0/33|0.0.0.0/0|fd00::/8", "127.0.0.1|fd00::1"),
    "join": (
        "a.example:8301|10.0.0.1|[fd00::1]:8301|fd00::1|provider=aws tag_key=a",
        'http://a|10.0.0.256|"a"|a:b|a provider=aws',
        'a_b|provider=os password=x|provider=aws tag_value="a b"',
    ),
    "datacenter": ("dc1|FRA_1", "a.b|a b", "a" * 65),
    "node-name": ("Web-1", "-a|a.b|a_b", "a-"),
    "count": ("0|3", "three|-1|100", "2|99"),
    "choice": ("", "other", ""),
    "servers": (
        "10.0.0.1|10.0.0.1#053|10.0.0.1:5353|[fd00::1]:54|fe80::1%eth0|127.0.0.1#5353",
        "a|10.0.0.1#0|10.0.0.1:65536|/a/10.0.0.1",
        "224.0.0.251",
    ),
    "listen": ("all|ALL|10.0.0.1|fd00::1", "eth0|10.0.0.1#53", ""),
    "bridges": ("br-*|lxdbr0", "*|br**|a-name-of-sixteen", "0br"),
    "prefixes": ("traefik.|urlprefix-", "traefik.*|.a", ""),
    "applications": ("shop|none|all|a_b-1", "-a|a/b|a.b", ""),
    "interface": ("tailscale0|eth0.100", "a b|wg*|a-name-of-sixteen", ""),
    "image": ("r.example:5000/a/b:1.2", "--privileged|a b", "a/B:1"),
    "text": ("-explicit", "-\x1b", "-tags a"),
    "file": ("/etc/a.pem", "a|~/a", "/etc/a b"),
    "path": ("/var/backups/consul", "a|~/a", "/etc/a b"),
}
# The builder has no narrower rule for these keys.
OWN_SAMPLES = {
    "JOIN_TOKEN_COMMAND": ("cat /run/token", "-\x1b", ""),
    "BACKUP_COMMAND": ('cp "$BACKUP_FILE" /mnt', "-\x1b", ""),
    **dict.fromkeys(("BACKUP_KEEP", "DRAIN_SECONDS"), ("0|2|99", "three|-1|100", "")),
}


def accepted(convert, text):
    try:
        return convert(text)
    except ValueError, BuildError:
        return None


@pytest.mark.parametrize("key", read_host_keys(), ids=lambda key: key.name)
def test_the_host_follows_the_builder(key):
    settings = load_settings(DEFAULTS)
    name, field = key.setting.split(".")
    table = getattr(settings, name)

    def builder(text):
        changed = table.model_validate({**dict(table), field: _value(key, text)})
        return key.built_in(settings.model_copy(update={name: changed}))

    def host(text):
        return normalise(Key(key.kind, key.required, key.choices), text)

    samples = OWN_SAMPLES.get(key.name) or SAMPLES["file" if key.kind.endswith("-file") else key.kind]
    both, neither, only_host = (list(filter(None, each.split("|"))) for each in samples)
    # The package leaves the level to the host, but a line of the settings file must name one.
    built_in = () if key.name == "CONSUL_ACCESS" else (key.built_in(settings),)
    for text in (*both, *key.choices, *map(str.upper, key.choices), *built_in):
        assert host(text) == builder(text)
    for text in neither:
        assert (accepted(host, text), accepted(builder, text)) == (None, None), text
    for text in only_host:
        assert (accepted(host, text), accepted(builder, text)) == (text, None)


def test_an_ipv6_address_is_what_python_calls_one(request):
    parts = st.sampled_from(["", "1", "a", "0", "FFFF", "12345", "g", "10.0.0.1", "1.2"])

    @holds(request, st.lists(parts, max_size=9).map(":".join))
    def _(text):
        assert is_ipv6(text) is (accepted(ipaddress.IPv6Address, text) is not None)
