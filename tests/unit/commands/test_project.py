"""The tasks that explain the settings."""

import json
import tomllib

from consul_docker_host.commands.project import print_schema, print_settings


def test_the_printed_settings_and_the_schema_have_the_same_tables(capsys):
    print_settings()
    tables = tomllib.loads(capsys.readouterr().out)
    print_schema()
    assert set(json.loads(capsys.readouterr().out)["properties"]) == {*tables, "services", "applications"}
