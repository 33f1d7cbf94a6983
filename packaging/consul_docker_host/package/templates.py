"""The Jinja2 environment of the payload's templates: strict, with filters that quote values for the target file."""

import contextlib
import difflib
import json
import os
import posixpath
import shlex
import traceback
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

import jinja2
from jinja2.utils import missing
from pydantic import BaseModel

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import cache_folder
from consul_docker_host.settings.host_keys import read_host_keys, read_kinds
from consul_docker_host.settings.model import Settings
lazy from host_program.cli import commands
lazy from host_program.health import items

USE_KEYS = "templates may use the keys of the settings, such as {{ consul.datacenter }}"


def as_json(value: object) -> str:
    """Return a value as JSON text; a filter of the templates."""
    return json.dumps(value, ensure_ascii=False, default=dict)


def as_roff(value: object) -> str:
    """Return a text as one line of a manual page, in which none of its characters is markup (groff_char(7))."""
    text = " ".join(str(value).split()).replace("\\", "\\e").replace("-", "\\-")
    return f"\\&{text}" if text.startswith((".", "'")) else text


class CompiledTemplates(jinja2.FileSystemBytecodeCache):
    """Templates as code in the user's cache; Jinja2 compares the digest of a template's text before it uses one."""

    def get_cache_key(self, name: str, filename: str | None = None) -> str:
        """Return a key that is the same in every checkout, so that the cache does not grow with their number."""
        del filename
        return super().get_cache_key(name)


def compiled_templates() -> CompiledTemplates | None:
    """Return the cache of compiled templates; None if the user's cache cannot be written."""
    with contextlib.suppress(OSError):
        folder = cache_folder("templates")
        if os.access(folder, os.W_OK):
            return CompiledTemplates(str(folder))
    return None


def template_environment(files: Path) -> jinja2.Environment:
    """Return the environment in which the files below ``files`` are rendered."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(files),
        bytecode_cache=compiled_templates(),
        undefined=jinja2.StrictUndefined,
        keep_trailing_newline=True,
        trim_blocks=True,
        lstrip_blocks=True,
        autoescape=False,  # noqa: S701 - no HTML here; each template quotes for the file it makes
    )
    environment.filters |= {"json": as_json, "roff": as_roff, "sh": lambda value: shlex.quote(str(value))}
    return environment


def template_variables(settings: Settings) -> dict[str, Any]:
    """Return the names that templates may use: the settings' tables, and values that are derived from them."""
    tables = {name: getattr(settings, name) for name in type(settings).model_fields}
    host = {"commands": commands.COMMANDS, "options": commands.OPTIONS, "checks": items.NAMES}
    derived = {"reverse_domains": settings.dns.reverse_domains, "settings": settings}
    return tables | derived | {"host_keys": read_host_keys(), "kinds": read_kinds(), "host": host}


def render_template(environment: jinja2.Environment, name: str, variables: Mapping[str, Any]) -> str:
    """Render one template; a mistake in it raises BuildError with the template's name and line."""
    try:
        return environment.get_template(name).render(variables)
    except jinja2.TemplateSyntaxError as error:
        raise BuildError(f"files/{error.name or name}:{error.lineno}: {error.message}") from error
    except (jinja2.TemplateError, TypeError, ValueError, ArithmeticError, LookupError) as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename.endswith(name)]
        hint = "settings.toml lists the names that templates may use"
        raise BuildError(f"files/{name}:{lines[-1] if lines else '?'}: {error}", hint=hint) from error


def _explaining(variables: Mapping[str, Any]) -> type[jinja2.Undefined]:
    """Return the value of an unknown name, whose error has the key as in the settings, and the nearest one."""

    class Unknown(jinja2.StrictUndefined):
        __slots__ = ()

        @property
        def _undefined_message(self) -> str:
            name, owner = str(self._undefined_name), self._undefined_obj
            if isinstance(owner, BaseModel):
                table = next((f"{key}." for key, value in variables.items() if value is owner), "")
                message, known = f"{table}{name} is not a key", [table + key for key in type(owner).model_fields]
                name = table + name
            else:
                message, known = super()._undefined_message, list(variables) if owner is missing else []
            near = difflib.get_close_matches(name, known, n=1)
            return f"{message}; did you mean {near[0]}?" if near else message

    return Unknown


def render_own_template(
    directory: Path, name: str, variables: Mapping[str, Any], *, shown: str, readable: Collection[str]
) -> str:
    """Render a template of the user's directory, which messages call ``shown``; it may include the ``readable`` files.

    A mistake raises BuildError with the file and the line that have it, which may be those of an included template.
    """

    def source(wanted: str) -> tuple[str, str, None]:
        plain = posixpath.normpath(wanted).lstrip("/")
        if plain not in readable:
            raise jinja2.TemplateNotFound(wanted, f"{wanted} is not a file in {shown}; give its path from there")
        try:
            return (directory / plain).read_text(encoding="utf-8-sig"), f"{shown}/{plain}", None
        except UnicodeDecodeError:
            raise BuildError(f"{shown}/{plain}: is not UTF-8 text", hint="save the template as UTF-8") from None

    environment = template_environment(directory).overlay(
        loader=jinja2.FunctionLoader(source), bytecode_cache=None, undefined=_explaining(variables)
    )
    try:
        return environment.get_template(name).render(variables)
    except BuildError:
        raise
    except jinja2.TemplateSyntaxError as error:
        hint = "text between {% raw %} and {% endraw %} is copied unchanged, as is a file without .j2"
        raise BuildError(f"{error.filename}:{error.lineno}: {error.message}", hint=hint) from error
    except Exception as error:  # a template can call any method of a value
        names = {f"{shown}/{each}" for each in readable}
        frames = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename in names]
        position = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else f"{shown}/{name}"
        raise BuildError(
            f"{position}: {error}", hint=USE_KEYS if isinstance(error, jinja2.UndefinedError) else ""
        ) from error
