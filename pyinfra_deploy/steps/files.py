"""The steps that write a host's settings, the secrets of Consul and the files of a repository."""

import difflib
import shlex
from collections.abc import Iterable
from pathlib import Path

from pyinfra.api.command import StringCommand

from pyinfra_deploy.facts import SETTINGS_FILE, observe
from pyinfra_deploy.inventory.data import SECRETS, SECRETS_FOLDER, SETTINGS, in_order, key_of, secret_text
from pyinfra_deploy.operations import Change, digest_of, run_script, writing
from pyinfra_deploy.remote.questions import ask_once
lazy from host_program.consul.config import redact

OWN_KEYS = frozenset((*SETTINGS.values(), *SECRETS.values()))
BEGIN, END = "# BEGIN deploy: set from the inventory, changed at the next deploy", "# END deploy"
SHOWN_DIGITS = 12


def plan_text_file(path: str, text: str) -> Change | None:
    """Write a file that everybody may read (0644 root:root), atomically."""
    have = observe().files
    if have.get(path) == f"644 root:root {digest_of(text)}":
        return None
    line = "would be replaced" if path in have else "would be added"
    return Change([writing(path, text, mode="0644", owner="root:root")], {path: [line]})


def plan_secret_file(path: str, source: str) -> Change | None:
    """Write a secret for Consul; it is passed on standard input, so no argument, diff or log contains it."""
    text, state = secret_text(Path(source)), observe()
    # Before Consul is installed its group does not exist, so only root may read the file.
    group, mode = ("consul", "640") if state.has_consul_group else ("root", "600")
    if state.files.get(path) == f"{mode} root:{group} {digest_of(text)}":
        return None
    former = state.files.get(path, "").rpartition(" ")[2]
    commands = [run_script("folder.sh", SECRETS_FOLDER, group), writing(path, text, mode=mode, owner=f"root:{group}")]
    return Change(commands, {path: [f"SHA-256 {former[:SHOWN_DIGITS] or 'none'} -> {digest_of(text)[:SHOWN_DIGITS]}"]})


def plan_absence(paths: Iterable[str]) -> Change | None:
    """Remove files of an earlier deploy that the inventory no longer names; keep files of packages."""
    have = observe().files
    existing = [path for path in paths if path in have]
    packaged = ask_once("packaged.sh", *existing) if existing else []
    ours = [path for path in existing if path not in packaged]
    return Change([StringCommand("rm", "-f", shlex.join(ours))], {"removed files": ours}) if ours else None


def plan_settings(lines: tuple[str, ...], kept: tuple[str, ...] = ()) -> Change | None:
    """Set our lines in the host's file; keep an administrator's lines, and the file's mode and owner.

    Of the former block, the lines of the keys in ``kept`` stay.
    """
    former = observe().settings
    text = with_block(former, in_order((*lines, *former_lines(former, kept))))
    if text.rstrip() == former.rstrip():
        return None
    # The package creates the file readable for everybody.
    mode = ["0600"] if without_passwords(text) != text else []
    replacing = run_script("settings-write.sh", SETTINGS_FILE, digest_of(text), *mode, _stdin=text)
    return Change([replacing], {SETTINGS_FILE: changed_lines(former, text)})


def with_block(text: str, lines: Iterable[str]) -> str:
    """Return the host's file with our lines at its end, where they win, and all other lines unchanged."""
    kept, ours = [], False
    # Somebody may have removed the last line of our block, and written lines of their own behind it.
    has_end = END in text.partition(BEGIN)[2]
    for line in text.splitlines():
        ours = ours or line == BEGIN
        if not ours or (not has_end and line != BEGIN and key_of(line) not in OWN_KEYS):
            kept.append(line)
        ours = ours and line != END
    block = [BEGIN, *lines, END] if lines else []
    return "".join(f"{line}\n" for line in [*kept, *block])


def without_passwords(text: str) -> str:
    """Return lines of the settings without the passwords and keys with which a host asks its cloud for servers."""
    return str(redact.without_secrets("retry_join", text))


def changed_lines(former: str, text: str) -> list[str]:
    """Return the lines that two texts do not share, with - or + before each, and without passwords."""
    lines = difflib.unified_diff(former.splitlines(), text.splitlines(), lineterm="", n=0)
    changed = [line for line in lines if line[0] in "+-" and not line.startswith(("+++", "---")) and line[1:2] != "#"]
    return [without_passwords(line) for line in changed]


def former_lines(text: str, keys: Iterable[str]) -> list[str]:
    """Return the lines of our block in the host's file that set one of the keys."""
    _, _, rest = text.partition(f"{BEGIN}\n")
    block = rest.partition(f"{END}\n")[0].splitlines()
    return [line for line in block if key_of(line) in tuple(keys)]
