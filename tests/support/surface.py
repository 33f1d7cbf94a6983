"""List the public surface of the checkout on Python's path: the names that users' files and programs rely on.

To record a release, run this in the root of its source, and replace the record in tests/released/:

    PYTHONPATH=.:packaging:files/usr/lib/consul-docker-host python -m tests.support.surface >surface-VERSION.toml
"""

import ast
import importlib
import inspect
import json
import tomllib
from collections.abc import Iterator
from typing import Any

import tasks
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.model import Settings
from host_program.cli import commands
from host_program.containers.registrar import metrics
from host_program.health.metrics import MEANINGS as GAUGES
from pyinfra_deploy import outcome
from pyinfra_deploy.inventory.data import DEFAULTS

Section = dict[str, list[str]]
# These reports have no schema, and running them takes a build or a host: their fields are read from the functions
# that write them.
REPORTS = {
    "services": ("host_program.containers.registrar.services", "main"),
    "inv build": ("consul_docker_host.build.artefacts", "as_report"),
    "inv deploy.status": ("pyinfra_deploy.reports.status", "report_status", "described"),
    "inv image": ("consul_docker_host.commands.image", "make_image"),
    "inv repo": ("consul_docker_host.repository.publish", "publish_dist"),
    "manifest of an image": ("consul_docker_host.image.manifest", "Manifest"),
}
# Keyword arguments in those functions.
NOT_FIELDS = {"has_boot_test", "is_emulated"}


def task_flags() -> Section:
    """Return each name of each task, with the flags that Invoke accepts for it."""
    return {
        name: [*task.flags, *task.flags.aliases, *task.inverse_flags]
        for task in tasks.ns.to_contexts()
        for name in (task.name, *task.aliases)
    }


def schema_fields(node: dict[str, Any], schema: dict[str, Any], path: str = "") -> Iterator[str]:
    """Yield the dotted path of each field of a JSON schema, and PATH=VALUE for each value that it enumerates."""
    if "$ref" in node:
        node = schema["$defs"][node["$ref"].rpartition("/")[2]]
    yield from (f"{path}={value}" for value in ([node["const"]] if "const" in node else node.get("enum", ())))
    for part in [node["items"]] if "items" in node else node.get("anyOf", ()):
        yield from schema_fields(part, schema, path)
    for name, field in node.get("properties", {}).items():
        inner = f"{path}.{name}" if path else name
        yield inner
        yield from schema_fields(field, schema, inner)


def literal_keys(module: str, *names: str) -> Iterator[str]:
    """Yield the keys of the dictionaries that are written out in some functions or classes of a module."""
    for name in names:
        for node in ast.walk(ast.parse(inspect.getsource(getattr(importlib.import_module(module), name)))):
            if isinstance(node, ast.Dict):
                yield from (key.value for key in node.keys if isinstance(key, ast.Constant))


def json_fields() -> Section:
    """Return the fields of each JSON report; tests/host validates the real output against the schemas."""
    fields = {report: list(set(literal_keys(*writers)) - NOT_FIELDS) for report, writers in REPORTS.items()}
    for path in ROOT.glob("docs/schemas/*.schema.json"):
        schema = json.loads(path.read_bytes())
        fields[path.name.removesuffix(".schema.json")] = list(schema_fields(schema, schema))
    hosts = [outcome.Outcome(host="a", state=state) for state in outcome.State]
    deploy = json.loads(outcome.as_json(hosts, "", mistakes=["a"]))
    states = [f"hosts.state={host['state']}" for host in deploy["hosts"]]
    return fields | {"inv deploy": [*deploy, *(f"hosts.{key}" for key in deploy["hosts"][0]), *states]}


def surface() -> dict[str, Section]:
    """Return all names by kind, each with its members."""
    settings = Settings.model_json_schema()
    keys = tomllib.loads((ROOT / "packaging/host-keys.toml").read_text())["keys"]
    units = [path for path in ROOT.glob("files/usr/lib/systemd/system/[!_]*") if path.is_file()]
    words = {name: command.words for name, command in commands.COMMANDS.items()}
    words["consul-docker-host"] = commands.OPTIONS
    return {
        "tasks": task_flags(),
        "settings": {table: list(schema_fields(node, settings)) for table, node in settings["properties"].items()},
        "host-keys": {key["name"]: key.get("choices", []) for key in keys},
        "inventory": {"keys": list(DEFAULTS)},
        "host-commands": {name: [word.name for word in each] for name, each in words.items()},
        "json": json_fields(),
        "metrics": {
            "check": [f"consul_docker_host_{name}" for name in GAUGES],
            "registrar": [name for name, *_ in metrics.MEANINGS],
        },
        "systemd": {"units": [path.name.removesuffix(".j2") for path in units]},
    }


def toml_lines(sections: dict[str, Section]) -> Iterator[str]:
    """Yield a surface as sorted TOML."""
    yield "# The public surface of a release; tests/support/surface.py printed it."
    for kind, section in sections.items():
        yield f"\n[{kind}]"
        for name, members in sorted(section.items()):
            values = [json.dumps(member) for member in sorted(set(members))]
            line = f'"{name}" = [{", ".join(values)}]'
            rows = "".join(f"    {value},\n" for value in values)
            yield line if len(line) <= 120 else f'"{name}" = [\n{rows}]'


if __name__ == "__main__":
    print("\n".join(toml_lines(surface())))
