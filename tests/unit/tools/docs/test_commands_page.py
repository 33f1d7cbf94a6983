"""The reference of commands: what a program's help and a JSON schema say, as tables."""

import json
from pathlib import Path

from host_program.cli.commands import COMMANDS
from tools.docs.commands_page import TaskHelp, check_page, host_commands_page, schema_rows, tasks_page

SCHEMA = {
    "properties": {
        "state": {"$ref": "#/$defs/state", "description": "The worst."},
        "links": {"type": "array", "items": {"type": "object", "properties": {"name": {"type": ["string", "null"]}}}},
        "values": {"type": "object", "additionalProperties": {"properties": {"source": {"const": 1}}}},
    },
}


def test_a_schema_becomes_a_row_for_each_key() -> None:
    assert list(schema_rows(SCHEMA, {"state": {"enum": ["ok", "warn"]}})) == [
        ["`state`", '`"ok"`, `"warn"`', "The worst."],
        ["`links`", "list of objects", ""],
        ["`links[].name`", "string or null", ""],
        ["`values`", "object", ""],
        ["`values.KEY.source`", "`1`", ""],
    ]


def test_every_command_of_a_host_is_there(tmp_path: Path) -> None:
    schema = tmp_path / "plan.schema.json"
    schema.write_text(json.dumps(SCHEMA | {"$defs": {"state": {}}}))
    text = host_commands_page(COMMANDS, [schema])
    assert all(f"## {name}\n" in text for name in COMMANDS)
    assert "### plan --json" in text


def test_each_command_of_a_host_has_a_usage_line() -> None:
    lines = host_commands_page(COMMANDS, []).splitlines()
    usages = [line for line in lines if line.startswith("consul-docker-host ")]
    assert [usage.split()[1] for usage in usages] == list(COMMANDS)
    assert {"consul-docker-host init", "consul-docker-host restore FILE [--yes]"} <= set(usages)


def test_an_option_of_several_tasks_is_explained_once() -> None:
    shared = ("-s, --settings", "a file")
    text = tasks_page(
        [
            TaskHelp(name="build", text="Build.", options=[shared, ("--version=STRING", "of the package")]),
            TaskHelp(name="consul", text="Package Consul.", options=[shared, ("--version=STRING", "of Consul")]),
        ]
    )
    assert text.count("a file") == 1
    assert "## build\n\nBuild.\n\n- `--version=STRING`: of the package\n\nShared options: `--settings`.\n" in text


def test_an_item_of_the_check_says_what_it_checks() -> None:
    assert "| `link` | the interface. |" in check_page({"link": 'Check the item "link": the interface.\n\nMore.'})
