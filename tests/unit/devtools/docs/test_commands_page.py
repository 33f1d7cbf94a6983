"""The reference of commands: what a program's help and a JSON schema say, as tables."""

from __future__ import annotations

import json
from pathlib import Path

from devtools.docs.commands_page import TaskHelp, host_commands_page, schema_rows, tasks_page
from host_program.cli.commands import COMMANDS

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
    assert all(f"`consul-docker-host {name}" in text for name in COMMANDS)
    assert "### plan --json" in text


def test_a_task_has_its_options_and_a_link_to_them() -> None:
    task = TaskHelp(name="deploy.status", text="Show each host.\n\nMore.", options=[("--json", "as JSON")])
    text = tasks_page([task])
    assert "| [deploy.status](#deploystatus) | Show each host. |" in text
    assert "## deploy.status\n\nShow each host.\n\nMore.\n\n| option" in text
    assert "| `--json` | as JSON |" in text
