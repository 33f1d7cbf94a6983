"""Labels become tags with which Traefik on another host routes as a local one would; names follow Compose."""

import pytest

from host_program.containers.registrar.contract import Publisher, describe
from host_program.containers.registrar.labels import IGNORED
from tests.install.native import ADDRESS
from tests.install.registrator_kinds import HOSTNAME, PUBLISHED, TWO, UDP, container

PLAIN = Publisher(HOSTNAME, ADDRESS)
PASSING = PLAIN._replace(tag_labels=("traefik.", "urlprefix-"))
RULE = "Host(`a.example`,`b.example`) && PathPrefix(`/{{x}}`)"
ROUTER = {"traefik.enable": "true", "traefik.http.routers.a.rule": RULE}
PORT = "traefik.http.services.{}.loadbalancer.server.port"
OFF = {"traefik.Enable": "false"}
HIDDEN = "made-up-value"


def published(labels, *environment, ports=PUBLISHED, publisher=PASSING):
    """Return the tags by service, each as the labels that Traefik makes of them, and the reasons."""
    found = describe(container(*environment, labels=labels, ports=ports), publisher)
    return by_name(found), found.reasons


def by_name(found):
    return {each.name: dict(tag.partition("=")[::2] for tag in each.tags) for each in found.services}


def test_the_port_label_selects_a_port_and_gets_that_of_the_host():
    tags, reasons = published({**ROUTER, PORT.format("a"): "443", "other": "1"}, ports=TWO)
    assert (tags, reasons) == ({"nginx-80": OFF, "nginx-443": {**ROUTER, PORT.format("a"): "32769"}}, ())


def test_several_services_stay_together_at_the_lowest_port():
    routers = {"traefik.http.routers.a.service": "a", "traefik.http.routers.b.service": "b@docker"}
    other = "traefik.http.services.b.loadBalancer.Server.Port"
    tags, _ = published({**ROUTER, **routers, PORT.format("a"): "443", other: "80"}, ports=TWO)
    translated = {PORT.format("a"): "32769", other: "32768", "traefik.http.routers.b.service": "b@consulcatalog"}
    assert tags == {"nginx-80": {**ROUTER, **routers, **translated}, "nginx-443": OFF}


def test_a_router_without_a_service_does_not_share_that_of_the_image():
    tags, _ = published(ROUTER, "SERVICE_80_ALSO=second", ports=TWO)
    assert tags == {"nginx-80": {**ROUTER, PORT.format("a-containers"): "32768"}, "second": OFF, "nginx-443": OFF}


def test_a_service_of_udp_gets_the_port_of_udp():
    labels = {"traefik.enable": "true", "traefik.udp.services.dns.loadbalancer.server.port": "53"}
    tags, _ = published(labels, ports={"53/tcp": [{"HostPort": "40000"}], **UDP})
    assert tags["nginx-53"]["traefik.udp.services.dns.loadbalancer.server.port"] == "32770"


@pytest.mark.parametrize(
    ("labels", "ports", "fix"),
    [
        ({PORT.format("a"): "8080"}, {}, 'add ports: ["8080"]'),
        ({PORT.format("a"): "8080"}, PUBLISHED, 'add ports: ["8080"]'),
        ({PORT.format("a"): "80"}, {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "80"}]}, 'add ports: ["80"]'),
        ({PORT.format("a"): "8080", PORT.format("b"): "80"}, PUBLISHED, 'add ports: ["8080"]'),
        ({}, {}, 'add ports: ["PORT"]'),
    ],
)
def test_no_route_leads_to_a_port_that_is_not_published(labels, ports, fix):
    tags, reasons = published({**ROUTER, **labels}, ports=ports)
    assert [each for each in tags.values() if each != OFF] == []
    assert [each for each in reasons if fix in each]


def test_a_named_service_without_its_port_leaves_the_others():
    labels = {**ROUTER, "traefik.http.routers.a.service": "a", PORT.format("a"): "80"}
    tags, _ = published({**labels, PORT.format("b"): "9001"})
    assert tags == {"nginx": {**labels, PORT.format("a"): "32768"}}


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("basicauth.users", f"a:{HIDDEN}"),
        ("digestAuth.users[0]", f"a:realm:{HIDDEN}"),
        ("forwardauth.tls.key", HIDDEN),
        ("forwardauth.address", f"https://a:{HIDDEN}@auth.example"),
        ("headers.customrequestheaders.Authorization", f"Bearer {HIDDEN}"),
        ("headers.customrequestheaders.X-Api-Key", HIDDEN),
        ("plugin.bouncer.crowdsecLapiKey", HIDDEN),
        ("plugin.oidc.provider.clientSecret", HIDDEN),
        ("plugin.gate.list", f"a:$2y$05${HIDDEN}"),
    ],
)
def test_a_middleware_with_a_secret_is_withheld_whole(option, value):
    kept = {**ROUTER, "traefik.http.routers.a.middlewares": "gate", PORT.format("a"): "80"}
    gate = {f"traefik.http.middlewares.gate.{option}": value, "traefik.http.middlewares.gate.basicauth.realm": "r"}
    tags, (reason,) = published({**kept, **gate})
    assert tags == {"nginx": {**kept, PORT.format("a"): "32768"}}
    assert "the middleware gate is withheld" in reason
    assert "gate@file" in reason
    assert HIDDEN not in reason


def test_a_secret_in_a_rule_withholds_all_because_traefik_would_use_its_default_rule():
    tags, (reason,) = published({**ROUTER, "traefik.http.routers.a.rule": f"Header(`X-Token`, `{HIDDEN}`)"})
    assert (tags, HIDDEN in reason, "traefik.http.routers.a.rule" in reason) == ({"nginx": OFF}, False, True)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("routers.auth.rule", "Host(`keys.example`)"),
        ("routers.a.tls.certresolver", "acme"),
        ("services.a.loadbalancer.passhostheader", "true"),
        ("services.a.loadbalancer.sticky.cookie", "true"),
        ("services.a.loadbalancer.sticky.cookie.name", "id"),
        ("middlewares.password.basicauth.usersfile", "/etc/users"),
        ("middlewares.sso.forwardauth.address", "http://sso.service.consul:9091/api/verify?rd=https://sso.example"),
        ("middlewares.sso.forwardauth.authResponseHeaders", "Remote-User,Remote-Groups"),
        ("middlewares.cors.headers.accessControlAllowCredentials", "true"),
    ],
)
def test_a_harmless_label_is_passed(name, value):
    tags, reasons = published({**ROUTER, f"traefik.http.{name}": value})
    assert (tags["nginx"][f"traefik.http.{name}"], reasons) == (value, ())


def test_labels_of_other_prefixes_are_tags_of_every_port():
    labels = {"urlprefix-/shop": "", "urlprefix-token": HIDDEN}
    found = describe(container("SERVICE_TAGS=own", labels=labels, ports=TWO), PASSING)
    assert [each.tags for each in found.services] == [("own", "urlprefix-/shop")] * 2
    assert found.reasons == (
        "the label urlprefix-token is not a tag: it may hold a password or a key, and the whole cluster reads tags",
    )


def test_unused_labels_are_named_with_the_command():
    tags, (reason,) = published(ROUTER, publisher=PLAIN)
    assert tags == {"nginx": {}}
    assert "traefik.enable, traefik.http.routers.a.rule" in reason
    assert reason.endswith("consul-docker-host set TAG_LABELS=traefik.")


@pytest.mark.parametrize("value", ["false", "False", "FALSE", "f", "F", "0"])
def test_every_service_of_a_disabled_container_is_disabled(value):
    labels = {**ROUTER, "traefik.enable": value}
    assert published(labels, ports=TWO) == ({"nginx-80": OFF, "nginx-443": OFF}, ())
    assert published(labels, publisher=PLAIN) == ({"nginx": {}}, ())


@pytest.mark.parametrize("label", ["traefik.enable", "traefik.ENABLE"])
@pytest.mark.parametrize("value", ["True", "TRUE", "t", "T", "1"])
def test_an_enabled_container_has_the_tag_that_traefik_asks_for(label, value):
    tags, reasons = published({label: value, "traefik.http.routers.a.rule": RULE})
    assert (tags, reasons) == ({"nginx": {**ROUTER, PORT.format("a-containers"): "32768"}}, ())


@pytest.mark.parametrize(
    "label", [*({"traefik.enable": each} for each in ("yes", "tRue", " true", "")), {"Traefik.http.routers.a.tls": "1"}]
)
def test_a_container_that_the_docker_provider_skips_is_disabled(label):
    tags, (reason,) = published({**ROUTER, **label})
    assert (tags, reason.startswith("Traefik refuses")) == ({"nginx": OFF}, True)


def test_an_ignored_container_has_no_tags_and_says_so_if_labels_are_passed():
    labels = {**ROUTER, "SERVICE_IGNORE": "1"}
    assert (published(labels), published(labels, publisher=PLAIN)) == (({}, (IGNORED,)), ({}, ()))


def test_a_container_is_not_enabled_in_its_place():
    tags, (reason,) = published({"traefik.http.routers.a.rule": RULE})
    assert ("traefik.enable" in tags["nginx"], "add the label traefik.enable=true" in reason) == (False, True)


@pytest.mark.parametrize(
    ("source", "name"), [("image", "nginx"), ("service", "db-v2"), ("project-service", "shop-db-v2")]
)
def test_a_name_comes_from_compose_unless_the_container_has_one(source, name):
    labels = {"com.docker.compose.project": "shop", "com.docker.compose.service": "db.v2"}
    publisher = PLAIN._replace(name_from=source)
    assert list(published(labels, publisher=publisher)[0]) == [name]
    assert list(published(labels, "SERVICE_NAME=own", publisher=publisher)[0]) == ["own"]
    assert list(published({}, publisher=publisher)[0]) == ["nginx"]


@pytest.mark.parametrize(
    ("status", "value", "health", "reason"),
    [
        ("starting", "critical", "critical", ""),
        ("healthy", "critical", "passing", ""),
        ("starting", "true", "warning", "SERVICE_CHECK_STARTING must be passing, warning or critical"),
        ("", "critical", "", "SERVICE_CHECK_STARTING has no effect without a HEALTHCHECK that counts; add one"),
    ],
)
def test_a_label_keeps_a_container_out_until_it_is_healthy(status, value, health, reason):
    one = container(labels={"SERVICE_CHECK_STARTING": value})
    one["State"]["Health"] = {"Status": status}
    found = describe(one, PLAIN)
    assert (found.services[0].health, "".join(found.reasons)) == (health, reason)
