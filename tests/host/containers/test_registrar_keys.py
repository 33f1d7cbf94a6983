"""Each key, option and template of Registrator has the same effect here, or a reason; secrets stay in the container."""

import base64
import time
from pathlib import Path
from typing import Any

import pytest

from host_program.containers.registrar import options
from host_program.containers.registrar.contract import Published, Publisher, describe
from host_program.settings import Host, load_host
from tests.install.native import ADDRESS
from tests.install.registrator_kinds import FURTHER, HOSTNAME, PUBLISHED, TWO, container, summary

PLAIN = Publisher(HOSTNAME, ADDRESS)
HIDDEN = "made-up-value"


@pytest.fixture(scope="module")
def loaded(rendered: Path) -> Host:
    return load_host(str(rendered))


def with_options(host: Host, line: str) -> Host:
    return host._replace(values={**host.values, "HOST_IP": ADDRESS, "REGISTRATOR_OPTIONS": line})


def meta(published: Published) -> dict[str, str]:
    (service,) = summary(each.definition for each in published.services)
    return dict(service.get("Meta", {}))


@pytest.mark.parametrize("kind", FURTHER)
def test_a_container_becomes_what_registrator_makes_of_it(loaded: Host, kind: str) -> None:
    line, one, expected = FURTHER[kind]
    host = with_options(loaded, f"-env-meta all {line}")
    services = describe(one, options.read_options(host)).services
    assert summary(service.definition for service in services) == summary(expected)
    assert options.faults(host) == ()


@pytest.mark.parametrize("kind", FURTHER)
def test_by_default_only_the_metadata_differs_from_registrator_s(loaded: Host, kind: str) -> None:
    line, one, expected = FURTHER[kind]
    services = describe(one, options.read_options(with_options(loaded, line))).services
    assert summary(each.definition | {"Meta": {}} for each in services) == summary(
        each | {"Meta": {}} for each in expected
    )


@pytest.mark.parametrize("name", ["HMAC", "DATABASE", "REGION", "80_ZONE", "PASSWORD_DB", "Password"])
def test_an_unknown_variable_is_named_and_not_published(name: str) -> None:
    variable = f"SERVICE_{name}=shop:{HIDDEN}@tcp(db)/shop"
    published = describe(container("SERVICE_NAME=site", variable, labels={"SERVICE_TIER": "front"}), PLAIN)
    assert meta(published) == {"tier": "front"}
    cause = "a variable is not metadata; to publish it, use a label or SERVICE_META_*"
    assert published.reasons == (f"left out SERVICE_{name.upper()}: {cause}",)
    assert HIDDEN not in repr(published)


def test_a_known_variable_has_its_effect_and_is_no_metadata() -> None:
    variables = (f"SERVICE_80_CHECK_HTTP=/{HIDDEN}", "SERVICE_ENABLE_TAG_OVERRIDE=true", "SERVICE_TAGS=a")
    published = describe(container(*variables, labels={"SERVICE_CHECK_HTTP": "/other"}), PLAIN)
    (service,) = published.services
    assert (meta(published), published.reasons) == ({}, ())
    assert service.checks[0]["HTTP"].endswith(f"/{HIDDEN}")
    assert (service.definition["EnableTagOverride"], service.tags) == (True, ("a",))


def test_a_port_s_variable_does_not_override_a_label_in_the_metadata() -> None:
    assert meta(describe(container(f"SERVICE_80_ZONE={HIDDEN}", labels={"SERVICE_ZONE": "a"}), PLAIN)) == {"zone": "a"}


# Each is put together here, so that no scanner takes this file for a leak.
CREDENTIALS = [
    *(
        f"{prefix}{'a1' * 12}"
        for prefix in ("sk_live_", "whsec_", "sk-", "ghp_", "github_pat_", "glpat-", "xoxb-", "hvs.")
    ),
    *(f"{prefix}{'A1' * 8}" for prefix in ("AKIA", "ASIA", "Bearer ", "https://api.example/v1?token=", "AccountKey=")),
    f"AIza{'a1' * 18}",
    f"https://{'a1' * 16}@errors.example/7",
    f"https://hooks.slack.com/services/T0/B0/{'a1' * 12}",
    f"$2y$10${'a1' * 12}",
    f"Basic {base64.b64encode(b'me:pw').decode()}",
    f"bearer {'a1' * 8}",
    f"Authorization: Token {'ab' * 8}",
    f"X-Api-Key: {'a1' * 8}",
    f"token={'a1' * 8}",
    f'"password": "{HIDDEN}"',
    f"curl -f -u me:{HIDDEN}",
    f"eyJhbGciOiJub25lIn0.{HIDDEN}.",
    f"$argon2id$v=19${'a1' * 8}",
]
ORDINARY = [
    *("Our Basic subscriptions", "uses Bearer authentication", "Authorization: Bearer <token>", "costs $6$ each"),
    *("Authorization: Basic authentication", "token: required", '{"max_token": 10000000}', "keyJournal.v2.log"),
    *("runs OAuth2AuthorizationServerApplication", f"https://docs.example/d/{'aB3' * 11}/edit?id={'aB3' * 11}"),
    *(f"ssh-ed25519 AAAA{'aB3' * 11}", f"commit {'a1' * 20}", "secret=/run/secrets/db1", "secret: shop-tls-2027"),
]


def tags_from_variable(value: str) -> tuple[str, ...]:
    """Return the tags of a container whose template prints the length of a variable with this value."""
    one = container(f"NOTE={value}", labels={"SERVICE_TAGS": "{{index .Config.Env 0 | len}}"})
    return describe(one, PLAIN).services[0].tags


@pytest.mark.parametrize("around", ['{"X": ["%s"]}', "first %s last", "a=b,c=%s"])
@pytest.mark.parametrize("value", CREDENTIALS)
def test_a_template_reads_no_variable_with_a_credential_anywhere_in_it(value, around):
    assert tags_from_variable(around % value) == ()


def test_a_credential_at_the_end_of_a_long_value_becomes_no_tag():
    one = container(f"A={'a ' * 1100}{CREDENTIALS[0]}", labels={"SERVICE_TAGS": "{{index .Config.Env 0}}"})
    assert describe(one, PLAIN).services[0].tags == ()


@pytest.mark.parametrize("value", ORDINARY)
def test_a_text_that_resembles_a_credential_is_read_by_a_template(value):
    assert tags_from_variable(value) == (str(len(f"NOTE={value}")),)


@pytest.mark.parametrize("has_all_variables", [False, True])
@pytest.mark.parametrize("key", ["80_CHECK_HEADER", "CHECK_BODY", "CHECKS_0", "HEALTHCHECK_LOGIN", "WEB_CHECK_HEADER"])
def test_an_unknown_key_of_a_check_is_named_and_never_published(key, has_all_variables):
    name = f"SERVICE_{key}"
    for one in (container("SERVICE_NAME=site", f"{name}={HIDDEN}"), container(labels={name: HIDDEN})):
        published = describe(one, PLAIN._replace(has_all_variables=has_all_variables))
        (reason,) = published.reasons
        assert reason.startswith(f"{name} is not a known key, and adds no check and no metadata")
        assert HIDDEN not in repr(published)


@pytest.mark.parametrize("key", ["CHECKOUT", "CHECKER_URL", "SPELL_CHECK", "PAYCHECK", "META_CHECK_HEADER"])
def test_another_key_with_the_word_check_is_published(key):
    assert meta(describe(container(labels={f"SERVICE_{key}": "a"}), PLAIN)) == {key.lower(): "a"}


def test_a_check_with_a_credential_runs_and_is_no_metadata():
    labels = {"SERVICE_CHECK_HTTP": f"/?token={HIDDEN}", "SERVICE_CHECK_SCRIPT": f"curl -u me:{HIDDEN} localhost"}
    one = container(labels=labels)
    (service,) = describe(one, PLAIN).services
    assert service.checks[0]["HTTP"].endswith(HIDDEN)
    assert HIDDEN not in repr(service.meta)


@pytest.mark.parametrize("key", ["CHECK_HTPP", "80_CHECK_PATH", "HEALTHCHECK", "HTTP_CHECK"])
def test_an_unknown_key_of_a_check_is_reported(key):
    (reason,) = describe(container(labels={f"SERVICE_{key}": "/health"}), PLAIN).reasons
    assert reason.startswith(f"SERVICE_{key} is not a known key, and adds no check")


@pytest.mark.parametrize("key", ["CHECK_HTTP", "80_CHECK_HTTP", "META_CHECK", "CHECKOUT_PATH"])
def test_no_other_key_with_that_word_is_reported(key):
    assert describe(container(labels={f"SERVICE_{key}": "/health"}), PLAIN).reasons == ()


def test_labels_and_explicit_variables_are_always_metadata() -> None:
    one = container("SERVICE_META_TOKEN=a", "SERVICE_80_META_KEY=b", "SERVICE_KEY=no", labels={"SERVICE_KEY": "c"})
    published = describe(one, PLAIN)
    assert (meta(published), published.reasons) == ({"meta_token": "a", "meta_key": "b", "key": "c"}, ())


def test_each_variable_that_is_left_out_is_named() -> None:
    names = [f"SERVICE_PASSWORD_{number:02}" for number in range(30)]
    reasons = " ".join(describe(container(*(f"{name}=x" for name in names)), PLAIN).reasons)
    assert [name for name in names if name not in reasons] == []


def test_an_option_publishes_every_variable(loaded: Host) -> None:
    publisher = options.read_options(with_options(loaded, "-env-meta all -tags {{sIndex 0 .Config.Env}}"))
    published = describe(container("SERVICE_KEY=k", "SERVICE_REGION=eu"), publisher)
    assert (meta(published), published.reasons) == ({"key": "k", "region": "eu"}, ())
    assert published.services[0].tags == ("SERVICE_KEY=k",)


@pytest.mark.parametrize(
    ("template", "reason"),
    [
        ("{{.Config.Env}}", "may be a secret"),
        ('{{join "," .Config.Env}}', "may be a secret"),
        ("{{index .Config.Env 0 | toUpper}}", "may be a secret"),
        ('{{matchFirstElement "^DB_" .Config.Env | splitIndex 1 "="}}', "may be a secret"),
        ("{{.}}", "a whole map or structure"),
        ("{{.Config}}", "a whole map or structure"),
        ("{{.HostConfig.LogConfig.Config}}", "the field .HostConfig.LogConfig.Config is not supported"),
        ("{{.Config.Labels.missing}}", "has no such value"),
        ("{{.Config.hostname}}", "the field .Config.hostname is not supported"),
        ('{{httpGet "http://192.0.2.1/" | jsonParse "a"}}', "httpGet is not supported"),
        ("{{if .Name}}yes,no{{end}}", "if is not supported"),
        ("{{range .Config.Env}}{{.}},{{end}}", "range is not supported"),
        ("{{$x := 1}}", "$x is not supported"),
        ("{{toUpper 1}}", "toUpper has wrong arguments"),
        ("{{toUpper}}", "toUpper has wrong arguments"),
        ("{{index .Config.Env 9}}", "index has wrong arguments"),
        ('{{printf "%05d" 1}}', "printf supports only"),
        ("{{}}", "a command must be one value"),
        ("{{(.Name}}", ") is missing"),
        ("{{.Name)}}", "( is missing"),
        ('{{"a}}', "a quotation mark is missing"),
        ('{{matchFirstElement "(" .Config.Env}}', "is not valid"),
        ('{{matchFirstElement "(a*)*b" .Config.Env}}', "a repeated group"),
        ('{{matchFirstElement "a*a*a*a*a*a*b" (split "," "' + "a" * 200 + '")}}', "would take too long"),
        ('{{"aaaaaaaa"' + ' | replace -1 "a" "aaaaaaaa"' * 20 + "}}", "its result is too long"),
        ("{{" + "(" * 2000 + "}}", "too many parentheses"),
    ],
    ids=lambda text: text[:40],
)
def test_a_template_that_cannot_be_filled_costs_its_tag_alone(template: str, reason: str) -> None:
    published = describe(container(f"DB_PASSWORD={HIDDEN}", labels={"SERVICE_TAGS": f"a,b-{template},c"}), PLAIN)
    assert published.services[0].tags == ("a", "c")
    (line,) = published.reasons
    assert line.startswith("a tag of SERVICE_TAGS is left out, because of its template: ")
    assert reason in line
    assert HIDDEN not in repr(published).lower()


def test_a_template_reads_a_harmless_variable_beside_a_secret() -> None:
    tags = '{{matchFirstElement "^ZONE=" .Config.Env}},{{index .Config.Env 1}}'
    published = describe(container("TOKEN=t", "ZONE=eu", labels={"SERVICE_TAGS": tags}), PLAIN)
    assert (published.services[0].tags, published.reasons) == (("ZONE=eu", "ZONE=eu"), ())


@pytest.mark.parametrize("tags", ["a,b{{.Name", "a,b{{.Name}},c{{.Name"])
def test_an_open_template_is_no_tag(tags: str) -> None:
    published = describe(container(labels={"SERVICE_TAGS": tags}), PLAIN)
    assert (published.services[0].tags, len(published.reasons)) == (("a",), 1)


@pytest.mark.parametrize("action", ["{{.Name}}", '{{matchFirstElement "a*a*b" .Config.Env}}', "{{len .Config.Env}}"])
def test_the_templates_of_one_image_do_not_hold_up_other_containers(action: str) -> None:
    ports = {f"{port}/tcp": PUBLISHED["80/tcp"] for port in range(1, 500)}
    labels = {f"SERVICE_{port}_TAGS": f"{port}{action * (4000 // len(action))}" for port in range(1, 500)}
    begin = time.process_time()
    published = describe(container(*["A=" + "a" * 200] * 3, ports=ports, labels=labels), PLAIN)
    assert time.process_time() - begin < 5
    assert "would take too long" in " ".join(published.reasons)


@pytest.mark.parametrize("text", ["one, two, three\n", "one,\ntwo,\nthree\n", "one\r\ntwo\r\nthree"])
def test_tags_are_trimmed_and_may_have_several_lines(text: str) -> None:
    published = describe(container(labels={"SERVICE_TAGS": text}), PLAIN)
    assert (published.services[0].tags, published.reasons) == (("one", "two", "three"), ())


@pytest.mark.parametrize(
    ("ports", "idents"),
    [
        (TWO, {"shop:80": 32768, "shop": 32769}),
        ({"80/tcp": TWO["80/tcp"], "80/udp": TWO["443/tcp"]}, {"shop:80": 32768, "shop": 32769}),
        (PUBLISHED, {"shop": 32768}),
    ],
)
def test_one_id_for_several_ports_loses_none(ports: dict[str, Any], idents: dict[str, int]) -> None:
    published = describe(container("SERVICE_ID=shop", ports=ports), PLAIN)
    assert {service.ident: service.port for service in published.services} == idents
    assert ("has the ID shop:80" in " ".join(published.reasons)) is (len(ports) > 1)


@pytest.mark.parametrize(
    ("one", "reason"),
    [
        (
            container(ports={}, network=f"container:{'ab' * 32}", exposed=("80/tcp",)),
            "network of container abababababab;",
        ),
        (container(ports={}, network="none", exposed=("80/tcp",)), "it has no network"),
        (container(ports={}, network="internal", exposed=("80/tcp",)), "it has no published port"),
        (container("SERVICE_NAME=a", ports={"80/tcp": None}), "it has no published port"),
        (container("SERVICE_NAME=a", ports={}, network="host"), "set SERVICE_PORTS"),
        (container("SERVICE_32768_NAME=a"), "SERVICE_32768_NAME has no effect"),
        (container("SERVICE_80_UDP_NAME=a"), "SERVICE_80_UDP_NAME has no effect"),
        (container("SERVICE_NAME=my.app"), 'DNS cannot find "my.app"'),
        (container("SERVICE_NAME=my app"), 'DNS cannot find "my app"'),
        (container(f"SERVICE_NAME={'a' * 64}"), "DNS cannot find"),
        (container("SERVICE_IGNORE=false"), "SERVICE_IGNORE=false ignores"),
        (container("SERVICE_CHECK_TCP=false"), "SERVICE_CHECK_TCP=false is off"),
        (container("SERVICE_CHECK_TCP=1", "SERVICE_CHECK_HTTP=/"), "SERVICE_CHECK_TCP is not used"),
        (container("SERVICE_CHECK_SCRIPT=true"), "SERVICE_CHECK_SCRIPT is not run"),
        (container("SERVICE_TAGS=a\x1b"), "a character that cannot be printed"),
        (container(labels={"SERVICE_NOTE": "a\nb"}), "SERVICE_NOTE is not added"),
        (container(labels={f"SERVICE_K{number:02}": "x" for number in range(61)}), "SERVICE_K60 is not added"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_nothing_is_lost_without_a_reason(one: dict[str, Any], reason: str) -> None:
    (line,) = describe(one, PLAIN).reasons
    assert reason in line


@pytest.mark.parametrize(
    "one",
    [
        container(),
        container(ports={"80/tcp": None}),
        container("SERVICE_KEY=k", ports={}),
        container("SERVICE_IGNORE=1", "SERVICE_NAME=a", ports={}, network="none", exposed=("80/tcp",)),
        container("SERVICE_443_IGNORE=1"),
    ],
)
def test_an_ordinary_container_has_no_reason(one: dict[str, Any]) -> None:
    assert describe(one, PLAIN).reasons == ()


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("-explict", "-explict is not an option"),
        ("-internal=yes", '-internal must be true or false, not "yes"'),
        ("-env-meta some", '-env-meta must be all or safe, not "some"'),
        ("-ip here", '-ip must be an IP address, not "here"'),
        ("-tags a b", "b is not an option"),
        ("-deregister on-success", "-deregister on-success has no effect"),
        ("-cleanup=0", "-cleanup=false has no effect"),
        ("-resync 5", "-resync has no effect"),
        ("-retry-attempts -1", "-retry-attempts has no effect"),
    ],
)
def test_an_option_without_its_effect_is_named(loaded: Host, line: str, text: str) -> None:
    host = with_options(loaded, line)
    (found,) = (*options.faults(host), *options.differences(host))
    assert text in found
    assert options.read_options(host)._replace(tags=()) == options.read_options(with_options(loaded, ""))
