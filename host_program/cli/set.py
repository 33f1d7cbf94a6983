"""Set and unset keys in /etc/default/consul-docker-host, then apply the file."""

from __future__ import annotations

import contextlib
import difflib
import os
import re
from collections.abc import Callable

from host_program import settings, state
from host_program.applications import project
from host_program.cli.commands import USAGE
from host_program.consul import admission, secret_files
from host_program.consul.config import agent_config
from host_program.consul.config.redact import without_secrets
from host_program.settings import FILE, LIBRARY, Host
from host_program.settings.edit import edit
from host_program.settings.membership import NO_LINE
from host_program.settings.parser import decode, format_line, parse_line, split_lines
from host_program.settings.values import shown
from host_program.system.chroot import is_chroot
from host_program.system.files import locked, read_bytes, replace_file
from host_program.system.output import PROGRAM, Failure, warn

OF_ADMISSION = ("ROLE", "RETRY_JOIN", "GOSSIP_KEY_FILE", admission.KEY)
# The new value of each key; None removes the key.
Changes = dict[str, "str | None"]


def set_keys(host: Host, *, words: list[str], no_apply: bool = False) -> int:
    """Run `set KEY=VALUE...`."""
    return _run(host, words, "set", _assignment, applies=not no_apply)


def unset_keys(host: Host, *, words: list[str], no_apply: bool = False) -> int:
    """Run `unset KEY...`."""
    return _run(host, words, "unset", _removal, applies=not no_apply)


def _run(host: Host, words: list[str], command: str, parse: Callable[[Host, str], Changes], *, applies: bool) -> int:
    changes: Changes = {}
    mistakes = []
    for word in words:
        try:
            for key, value in parse(host, word).items():
                if changes.setdefault(key, value) != value:
                    mistakes.append(f"{key} is given twice; write a list as {key}=A,B")
        except ValueError as error:  # noqa: PERF203 - all mistakes are reported
            mistakes.append(str(error))
    _refuse(mistakes)
    if not host.root and os.geteuid():
        raise Failure(f"{command} needs root")
    with contextlib.nullcontext() if is_chroot(host.root) else locked(host.path(state.SETTINGS_LOCK)):
        try:
            _write(host, changes, checks_files=applies)
        except ValueError as error:
            raise Failure(f"{FILE} {error}") from None
    if applies:
        program = host.path(f"{LIBRARY}/apply")
        os.execv(program, [program])  # noqa: S606 - our own script
    return 0


def _assignment(host: Host, word: str) -> Changes:
    name, equals, value = word.partition("=")
    if not equals:
        raise ValueError(f"{shown(word, 'an argument')} is not KEY=VALUE; put a value with spaces in quotes")
    key = _known_key(host, name)
    try:
        # Quotes that no shell has removed, as in a list of arguments in cloud-init.
        value = host.normalise(key, re.sub(r"""\A(["'])(.*)\1\Z""", r"\2", value))
    except ValueError as error:
        raise ValueError(f"{key}: {error}") from None
    if parse_line(format_line(key, value)).value != value:
        raise ValueError(f"{key}: the file cannot hold these quotes or backslashes; remove them")
    return {key: value}


def _removal(host: Host, word: str) -> Changes:
    if "=" in word:
        raise ValueError("unset takes keys without values")
    # A misspelt key in the file can be removed as well.
    is_misspelt = any(
        problem.reason.upper().startswith(f'"{word.upper()}" ') for problem in host.problems if not problem.key
    )
    return {word.upper() if is_misspelt else _known_key(host, word): None}


def _known_key(host: Host, name: str) -> str:
    key = name.strip().upper()
    if key in host.built_in.keys:
        return key
    near = difflib.get_close_matches(key.replace("-", "_"), host.built_in.keys, n=1)
    hint = f"did you mean {near[0]}?" if near else f"man 5 {PROGRAM} lists the keys"
    raise ValueError(f"{shown(name, 'the text before =')} is not a known key; {hint}")


def _write(host: Host, changes: Changes, *, checks_files: bool) -> None:
    """Write the changed file, unless it has that effect already; raise ValueError if it cannot be read."""
    path = host.path(FILE)
    if os.path.exists(path) and not os.path.isfile(path):
        raise ValueError("is not a regular file; remove it")
    before = (
        settings.read_file(host)
        if os.path.lexists(path)
        else read_bytes(host.path(f"{LIBRARY}/templates/settings")) or b""
    )
    for number, line in enumerate(split_lines(decode(before)), start=1):
        if parse_line(line).key in changes and (other := settings.embedded_key(line, host)):
            raise Failure(f"{FILE}:{number}: this line also has {other}=, which would be lost; split it first")
    content = edit(before, changes)
    changed = settings.with_settings(host, decode(content))
    if changes.keys() & OF_ADMISSION and admission.lacks_key(changed, agent_config.read(changed)):
        _refuse([f"{admission.REFUSAL}; use {PROGRAM} init or join, or also set {admission.CHOICES}"])
    if checks_files:
        _refuse(_file_mistakes(changed, changes))
    if os.path.exists(path) and _effect(changed) == _effect(settings.with_settings(host, decode(before))):
        return
    servers = changes.get("RETRY_JOIN") or ""
    has_password = without_secrets("retry_join", servers) != servers
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if replace_file(path, content, mode=0o600 if has_password else None, name=FILE) and has_password:
        warn(f"only root can read {FILE} now, because RETRY_JOIN has a password or key")


def _effect(host: Host) -> tuple[object, ...]:
    """Return what a settings file means, however it is spelt: the values, the keys that it sets, and its mistakes."""
    return host.values, {key for key, line in host.lines.items() if line != NO_LINE}, host.problems


def _file_mistakes(host: Host, changes: Changes) -> list[str]:
    """Return what is wrong with the files and applications that the changed keys name."""
    faults = {key: secret_files.file_fault(host, key) for key in changes if key in host.built_in.secrets}
    mistakes = [f"{key}: {fault}" for key, fault in faults.items() if fault]
    if any(key in changes for key in secret_files.TLS_KEYS) and (problem := secret_files.tls_problem(host)):
        mistakes.append(f"{problem.key}: {problem.reason}")
    if project.KEY in changes and (unknown := project.key_problem(host)):
        mistakes.append(f"{unknown.key}: {unknown.reason}")
    return mistakes


def _refuse(mistakes: list[str]) -> None:
    for mistake in mistakes:
        warn(mistake)
    if mistakes:
        raise Failure(f"{FILE} is unchanged", USAGE)
