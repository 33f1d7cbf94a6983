"""Validate the tree with the real parsers: systemd, dnsmasq, consul, nft. Each runs if it is installed.

A fault of the build machine (no default route, no right to a namespace) never refuses a package: the parser then gives
no verdict. An accepted content is remembered, and not parsed again.
"""

import base64
import contextlib
import json
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import find_validator
from consul_docker_host.core.run import Result, find_program, run
from consul_docker_host.core.workspace import cache_folder, cache_path, content_key
from consul_docker_host.package.plan import Entry, Plan
from consul_docker_host.verify.rules import UNIT_FOLDERS, Finding, is_own_unit
lazy from host_program.consul import releases

SYSTEM_UNITS = "usr/lib/systemd/system/"
CONSUL_FOLDER = "etc/consul.d/"
SHIPPED_BELOW = "usr/lib/consul-docker-host/templates/consul.d"
RENDERED_BELOW, RENDERED_ABOVE = "run/consul-docker-host/base.d", "run/consul-docker-host/consul.d"
DNSMASQ_FOLDER = "etc/dnsmasq.d/"
OWN = ("/usr/lib/consul-docker-host/", "/usr/bin/consul-docker-host")
PROGRAM = re.compile(r"^(?P<key>Exec\w+=[-@:+!|]*)(?P<path>/\S+)", re.MULTILINE)
UNIT_NAME = re.compile(r"\w\.(service|target|path|timer|socket|mount|slice|scope|device)\b")
# systemd-analyze also gives advice, and misses the programs, accounts and units that only a host has.
BROKEN = re.compile(
    r"Unknown (key|section|lvalue)|Failed to parse|Invalid |Refusing|Unbalanced|(Not|not) an absolute path"
)
# These options of dnsmasq read further files, which only a host has.
INCLUDES = re.compile(rb"^[ \t]*conf-(file|dir|script)[ \t]*=.*", re.MULTILINE)
PARSER_TIMEOUT = 60.0
# What a host's program accepts as the content of a file, by the kind of its key; nothing of it is a secret.
SAMPLES = {
    "gossip-key-file": base64.b64encode(bytes(32)).decode(),
    "certificate-file": "-----BEGIN CERTIFICATE-----\n",
    "private-key-file": "-----BEGIN PRIVATE KEY-----\n",
    "token-file": "sample",
}
# Units of other packages that ours refer to; the parser needs them to validate our units and drop-ins.
NEIGHBOURS = {
    "cloud-final.service": "[Service]\nType=oneshot\nExecStart=/bin/true\n",
    "consul.service": "[Service]\nType=notify\nExecStart=/bin/true\n",
    "dnsmasq.service": "[Service]\nExecStart=/bin/true\n",
    "docker.service": "[Service]\nExecStart=/bin/true\n",
}


class Verdict(StrEnum):
    """The result of one parser."""

    accepted = "accepted"
    remembered = "accepted before"
    refused = "refused"
    missing = "not installed"
    unable = "cannot run on this machine"

    @property
    def is_accepted(self) -> bool:
        """Whether the parser accepted this content, now or before."""
        return self in {Verdict.accepted, Verdict.remembered}


class CannotValidate(Exception):  # noqa: N818 - not an error: the machine does not let the parser work
    """Signals that a parser reached no verdict; the text is the parser's own reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """The answer of one parser; ``findings`` is empty unless it refused, ``reason`` unless it gave no verdict."""

    parser: str
    program: str
    verdict: Verdict
    findings: tuple[Finding, ...] = ()
    reason: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Parser:
    """One program that can validate a part of the tree.

    ``prefixes`` are the paths of its files; ``ask`` runs it in a scratch directory and yields its findings. ``try_out``
    lets it validate something that it must accept: a program that refuses that as well has no verdict.
    """

    name: str
    program: str
    prefixes: tuple[str, ...]
    ask: Callable[[Plan, Path, Path], Iterator[Finding]]
    try_out: Callable[[Path, Path], Result]

    def validate(self, plan: Plan) -> Answer:
        """Run the program on the tree, unless it accepted the same content before."""
        program = find_validator(self.program)
        if not program:
            return self._answer(Verdict.missing)
        key = self._key(plan, program)
        if was_accepted(key):
            return self._answer(Verdict.remembered)
        try:
            findings = self._findings(plan, program)
        except CannotValidate as error:
            return self._answer(Verdict.unable, reason=str(error))
        if findings:
            return self._answer(Verdict.refused, findings=findings)
        remember([key])
        return self._answer(Verdict.accepted)

    def _findings(self, plan: Plan, program: Path) -> tuple[Finding, ...]:
        """Return the program's findings; raise CannotValidate if it refuses everything on this machine."""
        try:
            with tempfile.TemporaryDirectory(prefix="verify-") as folder:
                findings = tuple(self.ask(plan, program, Path(folder)))
        except BuildError:
            if reason := self._fault(program):
                raise CannotValidate(reason) from None
            raise
        if findings and (reason := self._fault(program)):
            raise CannotValidate(reason)
        return findings

    def _fault(self, program: Path) -> str:
        """Return why the program cannot validate anything on this machine; empty if it can."""
        with tempfile.TemporaryDirectory(prefix="verify-") as folder:
            try:
                result = self.try_out(program, Path(folder))
            except BuildError as error:
                return error.message
        return f"{program}: {_last_line(result)}" if result.returncode else ""

    def _answer(self, verdict: Verdict, *, findings: tuple[Finding, ...] = (), reason: str = "") -> Answer:
        return Answer(parser=self.name, program=self.program, verdict=verdict, findings=findings, reason=reason)

    def _key(self, plan: Plan, program: Path) -> str:
        status = program.stat()
        content = (f"{e.path} {e.mode} {e.sha256}" for e in plan.entries if e.path.startswith(self.prefixes))
        return content_key([self.name, str(program), str(status.st_size), str(status.st_mtime_ns), *content])


def ask_systemd(plan: Plan, program: Path, scratch: Path) -> Iterator[Finding]:
    """Yield systemd-analyze's findings in our units and drop-ins, with the units of other packages beside them."""
    ours = [entry for entry in plan.entries if entry.path.startswith(SYSTEM_UNITS) and not entry.origin]
    for line in _verify_units(plan, ours, program, scratch / "units"):
        yield Finding(path=SYSTEM_UNITS.rstrip("/"), line=0, reason=line)
    # The overlay's files in /etc come last, because they override those in /usr.
    own = sorted(filter(is_own_unit, plan.entries), key=lambda entry: entry.path, reverse=True)
    lines = _verify_units(plan, [*ours, *own], program, scratch / "own") if own else []
    for line in filter(BROKEN.search, lines):
        for entry in own:
            if line.startswith(f"{_unit_name(entry)}:"):
                yield Finding(path=entry.path, line=0, reason=line)


def _unit_name(entry: Entry) -> str:
    return entry.path.partition("/systemd/system/")[2]


def _verify_units(plan: Plan, entries: list[Entry], program: Path, units: Path) -> list[str]:
    """Return systemd-analyze's lines about these files, which are copied into the new directory ``units``."""
    units.mkdir()
    for name, text in NEIGHBOURS.items():
        (units / name).write_text(text)
    for entry in entries:
        (units / _unit_name(entry)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(plan.tree / entry.path, units / _unit_name(entry))
    for path in units.rglob("*"):
        if path.is_file():
            text = path.read_text(errors="replace")
            path.write_text(PROGRAM.sub(partial(stand_in, plan.tree), text))
    names = sorted(path.name for path in units.iterdir() if path.is_file())
    argv = [str(program), "verify", "--man=no", "--recursive-errors=no", *(str(units / name) for name in names)]
    result = run(argv, env={"SYSTEMD_UNIT_PATH": f"{units}:"}, timeout=PARSER_TIMEOUT, check=False)
    # Findings in this machine's own units do not concern the package.
    ours = [line for line in result.output.splitlines() if str(units) in line or any(name in line for name in names)]
    if result.returncode and not UNIT_NAME.search(result.output):
        raise CannotValidate(_last_line(result))
    return [line.replace(f"{units}/", "") for line in ours]


def stand_in(tree: Path, command: re.Match[str]) -> str:
    """Return the beginning of a command with /bin/true as its program, unless that is ours and missing in the tree.

    The programs of the units are not installed here, and systemd refuses the tree's path if it has special characters.
    """
    path = command["path"]
    is_missing = path.startswith(OWN) and not os.access(tree / path.lstrip("/"), os.X_OK)
    return command[0] if is_missing else f"{command['key']}/bin/true"


def ask_dnsmasq(plan: Plan, program: Path, scratch: Path) -> Iterator[Finding]:
    """Yield the findings of ``dnsmasq --test``."""
    for entry in plan.entries:
        name = entry.path.removeprefix(DNSMASQ_FOLDER)
        # dnsmasq reads neither subdirectories nor hidden files.
        if entry.path.startswith(DNSMASQ_FOLDER) and "/" not in name and not name.startswith("."):
            file = plan.tree / entry.path
            if entry.origin and INCLUDES.search(file.read_bytes()):
                (scratch / name).write_bytes(INCLUDES.sub(b"", file.read_bytes()))
                file = scratch / name
            argv = [str(program), "--test", f"--conf-file={file}"]
            yield from _refusal(entry.path, run(argv, timeout=PARSER_TIMEOUT, check=False))


def ask_consul(plan: Plan, program: Path, scratch: Path) -> Iterator[Finding]:
    """Yield the findings of ``consul validate`` in the package's files and in those that a host renders."""
    yield from _refusal(CONSUL_FOLDER.rstrip("/"), validate_consul(plan, program, scratch))


def validate_consul(plan: Plan, program: Path, scratch: Path, *, host_keys: str = "") -> Result:
    """Return what ``consul validate`` prints; it accepts a key that is deprecated, and prints a line for it.

    Parts that only a host has are replaced or left out: the default route that bind_addr's template needs, and the
    files of secrets and certificates. Without these the rendering would be incomplete. ``host_keys`` is the text of the
    host's settings file.
    """
    root = scratch / "root"
    shutil.copytree(plan.tree, root)
    place_samples(root)
    if host_keys:
        (root / "etc/default").mkdir(parents=True, exist_ok=True)
        (root / "etc/default/consul-docker-host").write_text(host_keys)
    below, theirs, above = (root / path for path in (RENDERED_BELOW, CONSUL_FOLDER, RENDERED_ABOVE))
    if find_program("python3"):
        script = ["sh", str(root / "usr/lib/consul-docker-host/render"), "consul", "--render"]
        run(script, env={"CONSUL_DOCKER_HOST_ROOT": str(root)}, timeout=PARSER_TIMEOUT, check=False)
    for folder in (below, theirs, above):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "tls.json").unlink(missing_ok=True)
    _drop_unknown_tokens(program, [*below.glob("token-*.json"), *above.glob("token-*.json")])
    (above / "validated.json").write_text(json.dumps({"data_dir": str(scratch / "data"), "bind_addr": "192.0.2.1"}))
    argv = [str(program), "validate", *map(str, (root / SHIPPED_BELOW, below, theirs, above))]
    return run(argv, timeout=PARSER_TIMEOUT, check=False)


def _drop_unknown_tokens(program: Path, files: list[Path]) -> None:
    """Remove the rendered tokens for which the validator has no key: the hosts may have a newer Consul."""
    version = run([str(program), "version"], timeout=PARSER_TIMEOUT, check=False).stdout if files else ""
    for file in files:
        if not releases.has(version, f"acl.tokens.{file.stem.removeprefix('token-')}"):
            file.unlink()


def place_samples(root: Path) -> None:
    """Write a sample of its kind for each file of the host that the built-in settings name."""
    built_in = json.loads((root / "usr/lib/consul-docker-host/defaults.json").read_text())
    for key in built_in["keys"].values():
        if key["value"] and key["kind"] in SAMPLES:
            path = root / key["value"].lstrip("/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(SAMPLES[key["kind"]], encoding="ascii")


def ask_nft(plan: Plan, program: Path, scratch: Path) -> Iterator[Finding]:
    """Yield nft's findings in the guard's rules for the built-in settings, and in those for a host without Python."""
    library = plan.tree / "usr/lib/consul-docker-host"
    # A build that has dropped its privileges may be unable to start its own interpreter again.
    python = sys.executable if os.access(sys.executable, os.X_OK) else "python3"
    argv = [python, "-ISB", str(library), "guard", "rules"]
    rules = run(argv, env={"CONSUL_DOCKER_HOST_ROOT": str(plan.tree)}, timeout=PARSER_TIMEOUT)
    text = scratch / "guard.nft"
    text.write_text(rules.stdout + (library / "templates/guard.nft").read_text())
    result = check_rules(program, text)
    if result.returncode and _not_permitted(result):
        raise CannotValidate(_last_line(result))
    yield from _refusal("usr/lib/consul-docker-host/guard", result)


def check_rules(program: Path, file: Path) -> Result:
    """Return nft's verdict on a file; it asks the kernel, which answers only root, of the machine or of a namespace."""
    check = [str(program), "--check", "--file", str(file)]
    result = run(check, timeout=PARSER_TIMEOUT, check=False)
    if result.returncode and _not_permitted(result):
        result = run(["unshare", "--map-root-user", "--net", *check], timeout=PARSER_TIMEOUT, check=False)
    return result


def try_systemd(program: Path, scratch: Path) -> Result:
    """Let systemd-analyze validate a unit that does nothing."""
    unit = scratch / "sample.service"
    unit.write_text("[Service]\nExecStart=/bin/true\n")
    argv = [str(program), "verify", "--man=no", str(unit)]
    return run(argv, env={"SYSTEMD_UNIT_PATH": f"{scratch}:"}, timeout=PARSER_TIMEOUT, check=False)


def try_dnsmasq(program: Path, scratch: Path) -> Result:
    """Let dnsmasq validate an empty file."""
    (scratch / "sample.conf").touch()
    return run([str(program), "--test", f"--conf-file={scratch / 'sample.conf'}"], timeout=PARSER_TIMEOUT, check=False)


def try_consul(program: Path, scratch: Path) -> Result:
    """Let Consul validate the least that an agent needs."""
    least = {"data_dir": str(scratch / "data"), "bind_addr": "192.0.2.1"}
    (scratch / "sample.json").write_text(json.dumps(least))
    return run([str(program), "validate", str(scratch / "sample.json")], timeout=PARSER_TIMEOUT, check=False)


def try_nft(program: Path, scratch: Path) -> Result:
    """Let nft validate an empty table."""
    (scratch / "sample.nft").write_text("table ip consul_docker_host_sample {}\n")
    return check_rules(program, scratch / "sample.nft")


def _last_line(result: Result) -> str:
    lines = [line for line in result.output.splitlines() if line.strip()]
    return lines[-1].strip() if lines else f"exit code {result.returncode}"


def _not_permitted(result: Result) -> bool:
    return "not permitted" in result.output or "unshare" in result.output.partition(":")[0]


def _refusal(path: str, result: Result) -> Iterator[Finding]:
    if result.returncode:
        lines = [line for line in result.output.splitlines() if line.strip()]
        yield Finding(path=path, line=0, reason=" / ".join(lines[-4:]) or f"exit code {result.returncode}")


PARSERS = (
    Parser(
        name="units",
        program="systemd-analyze",
        prefixes=(*UNIT_FOLDERS, "usr/lib/consul-docker-host/", "usr/bin/"),
        ask=ask_systemd,
        try_out=try_systemd,
    ),
    Parser(
        name="dnsmasq configuration",
        program="dnsmasq",
        prefixes=(DNSMASQ_FOLDER,),
        ask=ask_dnsmasq,
        try_out=try_dnsmasq,
    ),
    Parser(
        name="consul configuration",
        program="consul",
        prefixes=(CONSUL_FOLDER, "etc/default/", "usr/lib/consul-docker-host/"),
        ask=ask_consul,
        try_out=try_consul,
    ),
    Parser(name="guard rules", program="nft", prefixes=("usr/lib/consul-docker-host/",), ask=ask_nft, try_out=try_nft),
)


def was_accepted(key: str) -> bool:
    """Return whether a validator has accepted the content before."""
    return cache_path("verified", key).exists()


def remember(keys: Iterable[str]) -> None:
    """Record what a validator has accepted; without a writable cache it is validated again the next time."""
    with contextlib.suppress(OSError):
        for key in keys:
            (cache_folder("verified") / key).touch()
