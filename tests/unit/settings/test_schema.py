"""The JSON Schema accepts what the builder accepts, and finds misspelt keys and wrong types."""

import json
import tomllib

import pytest
from jsonschema import Draft7Validator

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.schema import json_schema
from tests.unit.kit import DEFAULTS, RICH, model_keys
from tests.unit.settings.test_spelling import ORDINARY, file_with

SCHEMA = json.loads(json.dumps(json_schema(DEFAULTS)))


def errors(text):
    return [error.json_path for error in Draft7Validator(SCHEMA).iter_errors(tomllib.loads(text))]


def described(dotted):
    schema = SCHEMA
    for part in dotted.split("."):
        schema = schema.get("items", schema)["properties"][part]
    return schema


def test_it_is_a_schema_of_its_draft():
    Draft7Validator.check_schema(SCHEMA)
    assert SCHEMA["$schema"] == Draft7Validator.META_SCHEMA["$schema"]


def test_files_that_build_are_valid():
    texts = ["", DEFAULTS.read_text(), RICH.read_text(), *(file_with(key, value) for key, value, _ in ORDINARY)]
    assert {text: errors(text) for text in texts if errors(text)} == {}


def test_released_settings_are_valid():
    found = {path: errors(path.read_text()) for path in ROOT.glob("tests/released/samples/*/*.toml")}
    assert len(found) > 10
    assert {path: each for path, each in found.items() if each} == {}


@pytest.mark.parametrize(
    ("text", "where"),
    [
        ('consul.datacentre = "a"', "$.consul"),
        ("dsn.ttl = 1", "$"),
        ('services = [{ name = "a", checks = [{ tpc = "a:1" }] }]', "$.services[0].checks[0]"),
        ("services = [{ port = 1 }]", "$.services[0]"),
        ('services = { name = "a" }', "$.services"),
        ('consul.role = "boss"', "$.consul.role"),
        ("consul.datacenter = true", "$.consul.datacenter"),
        ('consul.ports.http = "many"', "$.consul.ports.http"),
        ("dns.ttl = 3", "$.dns.ttl"),
        ("dns.upstreams = 1", "$.dns.upstreams"),
        ('guard.enabled = "maybe"', "$.guard.enabled"),
    ],
)
def test_a_mistake_is_found(text, where):
    assert errors(text) == [where]


def test_every_key_has_its_description_and_default():
    assert [key for key in model_keys(Settings) if not {"description", "default"} <= set(described(key))] == []
    assert described("consul.ports.http")["default"] == 8500
    assert described("consul.ports.http")["description"] == "HTTP API"
    assert described("consul.role")["anyOf"][0] == {"enum": ["client", "server"]}
    assert described("services.checks.interval")["default"] == "10s"
    assert described("services.address")["description"].endswith("empty: the agent's address")
    assert described("consul.write_access")["deprecated"] is True
