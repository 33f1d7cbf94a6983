"""Let Consul validate the files with which it would start."""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterable, Sequence

from host_program import state
from host_program.consul import account
from host_program.consul.account import Account
from host_program.consul.config.agent_config import put
from host_program.consul.config.flags import DEVELOPMENT, Flag, is_development
from host_program.settings import Host
from host_program.system.files import read_text, write_private
from host_program.system.process import Done, run


def validate(
    host: Host, program: str, paths: Iterable[str], *, flags: Sequence[Flag] = (), seconds: float = 5.0
) -> Done:
    """Run `consul validate` on files and directories in their order, and on what the agent's flags set; never raise.

    It runs as the user that Consul runs as, if there is one, because that user may be unable to read files that root
    can read. The sandbox of a unit may not allow that; there it stays the unit's user.
    """
    reader = account.of_consul(host) if not host.root and _may_change_user() else None
    formats = [f"-config-format={flag.value}" for flag in flags if flag.name == "config-format"]
    with contextlib.ExitStack() as stack:
        files = _write(host, stack, contents, reader) if (contents := _contents(flags)) else []
        argv = [program, "validate", *formats, *paths, *files]
        if reader:
            argv = ["setpriv", f"--reuid={reader.user}", f"--regid={reader.group}", "--init-groups", *argv]
        return run(*argv, seconds=seconds, has_terminal=False)


def _may_change_user() -> bool:
    """Return whether this process has the capability SETUID."""
    # Its number is 7: https://man7.org/linux/man-pages/man7/capabilities.7.html
    effective = re.search(r"^CapEff:\s*([0-9a-f]+)", read_text("/proc/self/status"), re.MULTILINE)
    return effective is None or bool(int(effective[1], 16) >> 7 & 1)


def _write(host: Host, stack: contextlib.ExitStack, contents: dict[str, str], reader: Account | None) -> list[str]:
    """Write files that last as long as the stack, and return their paths; they may contain secrets."""
    import shutil  # noqa: PLC0415 - few agents have flags, and each check would pay for these
    import tempfile  # noqa: PLC0415

    try:
        os.makedirs(host.path(state.RUN), exist_ok=True)
        folder = tempfile.mkdtemp(prefix="flags-", dir=host.path(state.RUN))
    except OSError:
        return []
    stack.callback(shutil.rmtree, folder, ignore_errors=True)
    owner = reader if reader and os.geteuid() == 0 else (-1, -1)
    for name, text in contents.items():
        write_private(f"{folder}/{name}", text.encode(), group=-1, mode=0o600)
        os.chown(f"{folder}/{name}", *owner)
    os.chown(folder, *owner)
    return [f"{folder}/{name}" for name in contents]


def _contents(flags: Sequence[Flag]) -> dict[str, str]:
    """Return files with what the flags set, by name and in Consul's order: fragments of HCL override the other flags.

    `consul validate` takes no flags of `consul agent`, and refuses files that need them, for example because the host
    has several private addresses: https://developer.hashicorp.com/consul/commands/validate
    """
    document: dict[str, object] = {}
    if is_development(flags):
        # Such an agent needs no data, but the validation does not know that it is one.
        put(document, "data_dir", "/")
        for key, value in DEVELOPMENT.items():
            put(document, key, value)
    for flag in flags:
        if flag.setting:
            put(document, *flag.setting)
    fragments = [flag.value for flag in flags if flag.name == "hcl"]
    contents = {"flags.json": json.dumps(document)} if document else {}
    return {**contents, **{f"fragment-{number}.hcl": text for number, text in enumerate(fragments)}}
