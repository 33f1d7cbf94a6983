"""Ordinary ways to write a value are accepted for every key, and give the value that the artefacts need."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.load import load_settings
from consul_docker_host.settings.sources import Given, parse_toml, read_toml
from tests.unit.kit import DEFAULTS, RICH

# A key, its value as a user writes it, and the value that the build gets. Each service has a name and a TCP check.
ORDINARY = [
    ("consul.log_level", '"info"', "INFO"),
    ("consul.log_level", '"Warning"', "WARN"),
    ("consul.log_level", '"ERR"', "ERROR"),
    ("consul.bootstrap_expect", '"0"', 0),
    ("consul.bootstrap_expect", "false", 0),
    ("consul.datacenter", '"EU-West_1"', "eu-west_1"),
    ("consul.datacenter", "1", "1"),
    ("consul.domain", '"Consul."', "consul"),
    ("consul.alt_domain", '".Corp.Example"', "corp.example"),
    ("consul.ports.http", '"18500"', 18500),
    ("consul.retry_join", '"provider=aws tag_key=a tag_value=b"', ("provider=aws tag_key=a tag_value=b",)),
    ("consul.retry_join", '""', ()),
    ("consul.extra.limits", "{ rate = 1.50 }", {"rate": 1.5}),
    ("link.address", '"169.254.1.2/32"', "169.254.1.2"),
    ("package.depends", '"jq"', ("jq",)),
    ("package.revision", "2", "2"),
    ("package.revision", "1.10", "1.10"),
    ("package.revision", '"1acme.el9"', "1acme.el9"),
    ("package.version", "1.10", "1.10"),
    ("package.version", '"v1.2.0-rc1"', "1.2.0~rc1"),
    ("package.maintainer", '"Acme, Inc.<o@a.example> "', "Acme, Inc. <o@a.example>"),
    ("package.homepage", '"HTTPS://a.example/a%2Fb?x=1#readme"', "https://a.example/a%2Fb?x=1#readme"),
    ("repository.url", '"https://a.example/a%20b#top"', "https://a.example/a%20b"),
    ("guard.enabled", '"No"', False),
    ("guard.enabled", "0", False),
    ("registrator.internal", '"yes"', True),
    ("registrator.tags", '["a", 2]', ("a", "2")),
    ("dns.listen", '"ALL"', ("all",)),
    ("dns.upstreams", '["192.0.2.1:5353", "[2001:db8::1]:54"]', ("192.0.2.1#5353", "2001:db8::1#54")),
    ("services.name", '"node_exporter"', "node_exporter"),
    ("services.port", '"9100"', 9100),
    ("services.address", '"db.example"', "db.example"),
    ("services.address", '"2001:db8::1"', "2001:db8::1"),
    ("services.address", '"127.0.0.1"', "127.0.0.1"),
    ("services.tags", '"primary"', ("primary",)),
    ("services.meta", "{ shard = 2, version = 1.10 }", {"shard": "2", "version": "1.10"}),
    ("services.checks.tcp", '"[::1]:80"', "[::1]:80"),
    ("services.checks.interval", '"1m30s"', "1m30s"),
]


def file_with(key, value):
    if not key.startswith("services."):
        return f"{key} = {value}\n"
    keys = {"services.name": '"a"', "services.checks.tcp": '"a:1"', key: value}
    text = ""
    for table in ("services", "services.checks"):
        own = [name for name in keys if name.rpartition(".")[0] == table]
        text += f"[[{table}]]\n" + "".join(f"{name.rpartition('.')[2]} = {keys[name]}\n" for name in own)
    return text


def loaded(key, value):
    text = ('consul.open_gossip = "yes"\n' if key == "consul.retry_join" else "") + file_with(key, value)
    found = load_settings(DEFAULTS, parse_toml("my.toml", text.encode())).model_dump()
    for part in key.split("."):
        found = (found[0] if isinstance(found, tuple) else found)[part]
    return found


@pytest.mark.parametrize(("key", "written", "value"), ORDINARY, ids=str)
def test_an_ordinary_value_is_accepted(key, written, value):
    assert loaded(key, written) == value


def test_every_choice_number_and_switch_may_be_a_string_in_another_letter_case():
    choices = {"run", "role", "log_level", "access", "acl", "engine", "deregister", "channel", "dns"}

    def respelt(tables):
        for key, value in tables.items():
            if isinstance(value, dict) and key not in {"extra", "overlay"}:
                respelt(value)
            elif isinstance(value, int) or key in choices:
                tables[key] = str(value).swapcase()

    source = read_toml(RICH)
    respelt(source.tables)
    assert source.tables["guard"]["enabled"] == "fALSE"
    assert load_settings(DEFAULTS, source) == load_settings(DEFAULTS, RICH)


def test_single_keys_have_the_same_spellings():
    given = Given(pairs=("guard.enabled=no", "consul.log_level=debug"), version="v1.2.0-beta.1")
    settings = load_settings(DEFAULTS, *given.sources)
    assert (settings.guard.enabled, settings.consul.log_level) == (False, "DEBUG")
    assert settings.package.version == "1.2.0~beta.1"


@pytest.mark.parametrize(
    ("key", "written", "reason"),
    [
        ("services.tags", '"a, b"', 'write a list, with each entry in quotes: ["a", "b"]'),
        ("services.checks.args", '"/bin/check -q"', 'with each entry in quotes: ["/bin/check", "-q"]'),
        ("services.checks.interval", "10", "'10' is not a duration such as 10s"),
        ("services.name", '"web.api"', "contains a dot, so DNS would read it as TAG.NAME"),
        ("services.name", '"a/b"', "is not a service name"),
        ("services.address", '"db.example:5432"', "a host name without a port"),
        ("services.address", '"0.0.0.0"', "is not an address that a client can connect to"),
        ("consul.gossip_key_file", '"/etc/my key"', "contains ' '; use a path of letters"),
        ("consul.datacenter", "true", "must be a string in quotes, not true"),
        ("guard.enabled", "2", "2 is not true or false"),
        ("package.maintainer", '"A $USER <a@b>"', "contains $, which packaging tools would interpret"),
    ],
)
def test_a_value_without_one_meaning_is_refused_with_its_cause(key, written, reason):
    with pytest.raises(BuildError, match=r"^my\.toml:\d+: ") as caught:
        loaded(key, written)
    assert reason in caught.value.message
