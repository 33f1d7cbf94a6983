"""Write the reference of the commands: those of a host from its own program, the tasks from their options."""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from host_program.cli.commands import Command
from tools.docs.markdown import block, code, help_text, page, plain, table

INTRODUCTION = (
    "Each command exits with 0 on success, 1 on failure, and 3 for an unknown command or option, or if python3 is"
    " missing. `check` has exit codes of its own, and `status` exits with 0 whatever it finds. On a very slow machine,"
    " `CONSUL_DOCKER_HOST_PATIENCE=5` multiplies the timeouts by five; it takes 1 to 100."
)
# These commands have no schema.
OTHER_JSON = """\
- `services --all` prints `version` and `instances`, each with `service`, `host`, `address`, `port`, `health`, `id` and
  `failing_checks`.
- `undrain` prints `version`, `host` (whether the host itself was drained), `services` and `maintenance`. The last
  lists all that is in maintenance here, each with `service` (empty for the host), `reason` and `is_drain`.
- `drain` also prints `last_instances`, `waited_seconds` and `server`, which is null or has `is_leader` and
  `quorum_survives_reboot`."""
CHECK_INTRODUCTION = (
    "`consul-docker-host check` prints those of these items that apply to the host, in this order, each with the reason"
    " and the fix for a fault. An item is `ok`, `warn` (it has a fault, or could not be checked), `starting`,"
    " `stopping` or `broken`. The worst one determines the [exit code](commands.md#check). Some items need root."
)
CHECK_NOTES = """\
- A request that times out is repeated once. Restart a program only if timeouts last on an idle host.
- `settings` warns if a setting of Consul, dnsmasq or the registrar has changed since the last `apply` and since that
  program's start.
- `consul` warns if the agent describes itself, or stores its data, in a form that the package does not know. Other
  items may then miss a fault, and the host takes the safe course, such as holding DNS queries back after a restart.
- After an edit and a reload, `check` as root still reports the settings with which Consul runs until its restart.
- `backup` warns after 26 hours, but not in the first hour after `init` or a boot.
- `certificates` reports a certificate of your own Consul files that is issued for at most 30 days only once it has
  expired, because a program such as Vault renews it. Of several CAs in one file, the last to expire counts.
- `container` tests from one container of each bridge network, for at most five networks. It also warns if one of the
  100 oldest containers cannot resolve Consul's names with the name servers that Docker gave it. A container with its
  own `--dns` gets no warning.
- `services` follows connections from other hosts through the kernel's settings and the rules of iptables and nftables.
  See [hardened hosts](../install/existing-hosts.md#hardened-hosts) for its limits.
- If a line has only a symptom, such as a timeout, `check` adds the program's last error of the past 30 seconds."""
TASKS_INTRODUCTION = (
    "`cdh --list` prints these tasks, and `cdh --help TASK` the options of one. In a clone, `./inv` has them too,"
    " except `init`, `schema` and `settings`; it reads no `cdh.toml`, and `cdh test` is `./inv test.own` there."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskHelp:
    """A task as its help shows it; ``options`` are pairs of an option and its text."""

    name: str
    text: str
    options: Sequence[tuple[str, str]]


def host_commands_page(commands: Mapping[str, Command], schemas: Sequence[Path]) -> str:
    """Return the page of the commands on a host, with what they print as JSON."""
    parts = [INTRODUCTION]
    for name, command in commands.items():
        usage = f"consul-docker-host {name} {command.synopsis}".strip()
        parts += [f"## {name}", f"{help_text(command.summary)}.", block(usage)]
        if command.words:
            parts.append(_options((f"{word.name} {word.value}".strip(), word.meaning) for word in command.words))
        if command.details:
            parts.append(block(command.details.strip("\n")))
    stable = "Keys, items and states may be added; existing ones keep their meaning as long as `version` is the same."
    parts += ["## JSON", stable, OTHER_JSON]
    for path in schemas:
        schema = json.loads(path.read_text())
        rows = list(schema_rows(schema, schema.get("$defs", {})))
        parts += [f"### {path.name.removesuffix('.schema.json')} --json", table(["key", "type", "meaning"], rows)]
    return page("Commands on a host", "the host's program and tests/host/*.schema.json", *parts)


def _options(options: Iterable[tuple[str, str]]) -> str:
    return "\n".join(f"- {code(option)}: {help_text(text)}" for option, text in options)


def check_page(docstrings: Mapping[str, str]) -> str:
    """Return the page of the items of `check`; each one's docstring says after a colon what it checks."""
    rows = [[code(name), plain(text.splitlines()[0].partition(": ")[2])] for name, text in docstrings.items()]
    items = table(["item", "checks"], rows)
    return page("Items of check", "the host's program", CHECK_INTRODUCTION, items, CHECK_NOTES)


def schema_rows(schema: Mapping[str, Any], shared: Mapping[str, Any], home: str = "") -> Iterator[list[str]]:
    """Yield a row for each key of a JSON schema, those of inner objects after it; [] stands for an item of a list."""
    for name, given in schema.get("properties", {}).items():
        reference = str(given.get("$ref", "")).rpartition("/")[2]
        value = {**shared.get(reference, {}), **given}
        yield [code(f"{home}{name}"), _type_of(value), help_text(str(value.get("description", "")))]
        yield from schema_rows(value, shared, f"{home}{name}.")
        others = value.get("additionalProperties")
        if isinstance(others, Mapping):
            yield from schema_rows(others, shared, f"{home}{name}.KEY.")
        if "items" in value:
            yield from schema_rows(value["items"], shared, f"{home}{name}[].")


def _type_of(value: Mapping[str, Any]) -> str:
    if "const" in value:
        return code(json.dumps(value["const"]))
    if "enum" in value:
        return ", ".join(code(json.dumps(each)) for each in value["enum"])
    types = value.get("type", "any value")
    if types == "array":
        return f"list of {value.get('items', {}).get('type', 'value')}s"
    return " or ".join(types) if isinstance(types, list) else str(types)


def tasks_page(tasks: Sequence[TaskHelp]) -> str:
    """Return the page of the tasks of cdh; an option that several of them share is explained once."""
    uses = Counter(option for task in tasks for option in task.options)
    shared = sorted(option for option, count in uses.items() if count > 1)
    parts = [TASKS_INTRODUCTION, "## Shared options", _options(shared)]
    for task in tasks:
        parts += [f"## {task.name}", help_text(task.text)]
        if own := [option for option in task.options if option not in shared]:
            parts.append(_options(own))
        if names := [flags.split()[-1].partition("=")[0] for flags, text in task.options if (flags, text) in shared]:
            parts.append(f"Shared options: {', '.join(map(code, names))}.")
    return page("Tasks of cdh", "the tasks themselves", *parts)
