"""Write the reference of the settings: texts and defaults from settings.toml, valid values from the model."""

import re
import tomllib
import typing
from collections.abc import Iterator, Mapping

from annotated_types import Ge, Le
from pydantic import BaseModel
from pydantic.fields import FieldInfo

from consul_docker_host.commands import inventory_keys
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.host_keys import HostKey, read_host_keys, read_kinds
from consul_docker_host.settings.mistakes import table_of
from consul_docker_host.settings.model import Check, Service, Settings
from consul_docker_host.settings.schema import Commented, read_comments
from pyinfra_deploy.inventory.data import DEPLOY_KEYS
from tools.docs.markdown import block, code, page, plain, table

# This table takes any key of Consul.
FURTHER = "consul.extra"
INTRODUCTION = (
    "Write the keys that differ into [your project's `cdh.toml`](../build/package.md#settings). A key with a second"
    " name in capitals is also a [host setting](host-keys.md)."
)
HOST_INTRODUCTION = (
    "`/etc/default/consul-docker-host` has the settings of one host, as `KEY=value` lines"
    " ([syntax](limits.md#the-settings-file)). They override Consul's own files, which override the package's built-in"
    " values. `consul-docker-host set KEY=VALUE` changes a setting and applies it. Upgrades never change the file."
)


def valid_values(field: FieldInfo) -> str:
    """Return which values a field takes, in the notation of TOML; empty where the text of the key says it."""
    annotation = field.annotation
    if typing.get_origin(annotation) is typing.Literal:
        return ", ".join(
            code(f'"{each}"' if isinstance(each, str) else str(each)) for each in typing.get_args(annotation)
        )
    limits = {type(each): each for each in field.metadata}
    if Ge in limits and Le in limits:
        return f"{limits[Ge].ge} to {limits[Le].le}"
    if annotation is bool:
        return "`true`, `false`"
    if typing.get_origin(annotation) is tuple:
        return "a list"
    return ""


def settings_page(work: Workspace) -> str:
    """Return the page of all settings."""
    text = (work.packaging / "settings.toml").read_text()
    comments, defaults = read_comments(text), tomllib.loads(text)
    on_host = {each.setting: each.name for each in read_host_keys()}
    parts = [INTRODUCTION]
    for home, values in _tables(defaults):
        if home not in comments.tables:  # the value of a key, such as overlay.modes
            continue
        parts.append(f"## [{home}]")
        if home == FURTHER:
            parts += _further_keys(comments.tables[home])
            continue
        rows = []
        for name, field in _model_of(home).model_fields.items():
            dotted = f"{home}.{name}"
            if dotted not in comments.keys:
                continue
            names = f"{code(name)}<br>{code(on_host[dotted])}" if dotted in on_host else code(name)
            meaning = _with_values(plain(comments.keys[dotted]), valid_values(field))
            rows.append([names, code(_toml(values[name])), meaning])
        parts += [plain(comments.tables[home])] if comments.tables[home] else []
        parts.append(table(["key", "default", "meaning"], rows))
    parts += [*_example("applications", comments.applications), *_services(comments)]
    return page("Build settings", "packaging/settings.toml and the settings' model", *parts)


def _further_keys(comment: str) -> Iterator[str]:
    """Yield the part on further keys of Consul, with the examples of settings.toml, one a line."""
    text, _, examples = comment.partition("For example:")
    yield plain(text.strip())
    yield block(f"[{FURTHER}]\n" + re.sub(r" (?=[a-z_]+ = \{ )", "\n", examples.strip()), "toml")


def _example(name: str, comment: str) -> Iterator[str]:
    """Yield the part on a list of tables, with the example of settings.toml."""
    lines = [line.removeprefix("#").removeprefix(" ") for line in comment.splitlines()]
    first = next(number for number, line in enumerate(lines) if line.startswith("[["))
    yield f"## [[{name}]]"
    yield plain(" ".join(lines[:first]).strip().rstrip(":")) + "."
    yield block("\n".join(lines[first:]), "toml")


def _services(comments: Commented) -> Iterator[str]:
    """Yield the part on the host's own services."""
    yield from _example("services", comments.services)
    for name, model in (("[[services]]", Service), ("[[services.checks]]", Check)):
        rows = [[code(key), _default(field), valid_values(field)] for key, field in model.model_fields.items()]
        yield table([f"key of {code(name)}", "default", "values"], rows)


def _with_values(meaning: str, values: str) -> str:
    """Return what a key means, with its valid values in a line of their own."""
    return "<br>".join(filter(None, [meaning, values and f"Values: {values}"]))


def _default(field: FieldInfo) -> str:
    if field.is_required():
        return "required"
    return code(_toml(field.default if not isinstance(field.default, tuple) else list(field.default)))


def host_keys_page(defaults: Settings, names: Mapping[str, str]) -> str:
    """Return the page of a host's keys and of the deploy's own; ``names`` are the host's keys in an inventory."""
    rows = []
    for key in read_host_keys():
        meaning = _with_values(plain(key.explanation), host_values(key))
        rows.append([f"{code(key.name)}<br>{code(names[key.name])}", code(key.built_in(defaults)), meaning])
    of_deploy = [
        [code(name), code(default), plain(meaning)]
        for name, default, meaning in inventory_keys.rows()
        if name in DEPLOY_KEYS
    ]
    return page(
        "Host settings and inventory keys",
        "packaging/host-keys.toml and pyinfra_deploy/inventory/data.py",
        HOST_INTRODUCTION,
        table(["key, and its name in an inventory", "built in", "meaning"], rows),
        "## Keys of the deploy",
        f"{inventory_keys.INTRODUCTION} The keys for the gossip key, certificates and ACL tokens name local files,"
        " which the deploy copies to the host. An inventory also takes these keys:",
        table(["key", "default", "meaning"], of_deploy),
    )


def host_values(key: HostKey) -> str:
    """Return which values a host accepts for a key."""
    choices = ", ".join(map(code, key.choices))
    return choices or plain(read_kinds()[key.kind])


def _tables(tables: Mapping[str, typing.Any], home: str = "") -> Iterator[tuple[str, Mapping[str, typing.Any]]]:
    for name, value in tables.items():
        if isinstance(value, Mapping):
            yield f"{home}{name}", value
            yield from _tables(value, f"{home}{name}.")


def _model_of(home: str) -> type[BaseModel]:
    model: type[BaseModel] = Settings
    for part in home.split("."):
        model = table_of(model.model_fields[part].annotation) or model
    return model


def _toml(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, str):
        return f'"{value}"'
    if isinstance(value, Mapping):
        return "{}"
    return str(value)
