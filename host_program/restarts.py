"""Know whether a service still runs with its current files: each start records a checksum of what the service reads."""

from __future__ import annotations

import binascii
import glob
from collections.abc import Callable, Iterable, Iterator
from fnmatch import fnmatchcase
from typing import NamedTuple

from host_program import state
from host_program.settings import LIBRARY, Host
from host_program.system import systemd
from host_program.system.changes import Change, execute, write
from host_program.system.files import locked, read_bytes
from host_program.system.output import Failure, say

_MIRRORED = bytes(int(f"{byte:08b}"[::-1], 2) for byte in range(256))


class Inputs(NamedTuple):
    """What a unit reads at its start: settings as ``text``, and files. ``record`` has their checksum of that time."""

    name: str
    unit: str
    record: state.StateFile
    patterns: tuple[str, ...]
    text: str = ""


def consul(host: Host) -> Inputs:
    """Return all that Consul reads at its start; the files of a pre-existing Consul are its administrator's concern."""
    ours = consul_ours(host)
    theirs = () if state.EXISTING_CONSUL.exists(host) else ("/etc/consul.d/*.json", "/etc/consul.d/*.hcl")
    return ours._replace(record=state.CONSUL_STARTED, patterns=ours.patterns + theirs)


def consul_ours(host: Host) -> Inputs:
    """Return what we render for Consul, without token-*.json, which a reload reads, and transient.json."""
    unit = host.built_in.consul_unit
    layers = (state.CONSUL_BELOW, state.CONSUL_ABOVE)
    patterns = tuple(f"{layer}/{name}" for layer in layers for name in ("[!t]*", "tls.json"))
    image = "" if unit == "consul.service" else f"{host.values['CONSUL_IMAGE']}\n{_selection(host)}"
    return Inputs("consul", unit, state.CONSUL_OURS_STARTED, patterns, image)


def _selection(host: Host) -> str:
    """Return what selects the address of an agent in a container, which no rendered file has."""
    return "" if host.fixed_address else host.values["HOST_INTERFACE"] + host.values["HOST_IP"]


def consul_reloaded(host: Host) -> Inputs:
    """Return what Consul reads again on a reload."""
    patterns = (f"{state.CONSUL_BELOW}/token-*", f"{state.CONSUL_ABOVE}/token-*", f"{state.CONSUL_TLS}/*")
    return Inputs("consul", host.built_in.consul_unit, state.CONSUL_RELOADED, patterns)


DNSMASQ = Inputs(
    "dnsmasq",
    systemd.DNSMASQ,
    state.DNSMASQ_STARTED,
    ("/etc/dnsmasq.d/*.conf", "/etc/dnsmasq.conf", state.DNSMASQ_ARGUMENTS),
)


def registrar(host: Host) -> Inputs:
    """Return what the registrar reads at its start, with its own code, so that an upgrade restarts it."""
    keys = ["REGISTRATOR_OPTIONS", "HOST_IP", "HOST_INTERFACE"]
    if host.values["REGISTRATOR_ENGINE"] == "native":
        # It reads the tokens again by itself, but not the names of their files.
        keys += ["REGISTRATOR_TOKEN_FILE", "AGENT_TOKEN_FILE", "TAG_LABELS"]
        read = f"{LIBRARY}/host_program/**/*.py"
    else:
        keys.append("REGISTRATOR_IMAGE")
        read = state.REGISTRATOR_TOKEN
    text = "\n".join((host.built_in.registrator_flags, *(host.values[key] for key in keys)))
    return Inputs("registrator", systemd.REGISTRATOR, state.REGISTRAR_STARTED, (f"{LIBRARY}/registrator", read), text)


def checksum(content: bytes) -> str:
    """Return what cksum(1) prints, which earlier releases have recorded: an upgrade alone must restart no Consul."""
    size = len(content)
    padded = content + size.to_bytes((size.bit_length() + 7) // 8, "little")
    # binascii has the same polynomial, but takes the bits of each byte in the opposite order.
    mirrored = binascii.crc32(padded.translate(_MIRRORED), 0xFFFFFFFF)
    return f"{int(f'{mirrored:032b}'[::-1], 2)} {size}\n"


def fingerprint(host: Host, inputs: Inputs) -> str:
    """Return the checksum of the inputs as they are now."""
    prefix = glob.escape(host.root)
    paths = (path for pattern in inputs.patterns for path in sorted(glob.glob(prefix + pattern, recursive=True)))
    return checksum(inputs.text.encode() + b"".join(read_bytes(path) or b"" for path in paths))


def is_stale(host: Host, inputs: Inputs, pending: Iterable[Change] = ()) -> bool:
    """Return whether the inputs have changed since the unit's start, or will by changes that are not executed yet."""
    if any(fnmatchcase(change.path, pattern) for change in pending for pattern in inputs.patterns):
        return True
    return fingerprint(host, inputs) != inputs.record.read(host)


def record(host: Host, inputs: Inputs) -> None:
    """Record that the unit starts with the inputs as they are now."""
    records = [inputs]
    if inputs.record == state.CONSUL_STARTED:
        state.CONSUL_RESTART.remove(host)
        state.CONSUL_FILES_RELOADED.remove(host)
        records += [consul_ours(host), consul_reloaded(host)]
    for each in records:
        # The time of the file is that of the start. Only root reads it, as secrets could be guessed from a checksum.
        each.record.remove(host)
        execute(write(host, each.name, each.record, fingerprint(host, each).encode(), mode=0o600))


def amend(host: Host, inputs: Inputs) -> None:
    """Record that the running unit has the inputs as they are now."""
    execute(write(host, inputs.name, inputs.record, fingerprint(host, inputs).encode(), mode=0o600))


def restart(
    host: Host, inputs: Inputs, *, check: Callable[[], object] = lambda: None, is_forced: bool = False
) -> Change:
    """Return the change that restarts a stale unit, without waiting for it; ``check`` raises if it would not start."""

    def request() -> None:
        with locked(host.path(state.RESTART_LOCK)):
            # Another process may have restarted it meanwhile.
            if not (is_forced or is_stale(host, inputs)):
                return
            check()
            # It counts as started already, because the next apply would otherwise restart it again.
            record(host, inputs)
            result = systemd.request_restart(inputs.unit)
            if not result.is_ok:
                inputs.record.remove(host)
                raise Failure(f"cannot restart {inputs.name}: {result.err.strip()}")
        say(f"{inputs.name} is being restarted")

    return Change(inputs.name, f"restart {inputs.name}", request)


def restart_if_stale(
    host: Host, inputs: Inputs, pending: Iterable[Change] = (), *, check: Callable[[], object] = lambda: None
) -> Iterator[Change]:
    """Yield the restart of a unit that runs with other inputs than it would get now."""
    if systemd.is_booted(host) and is_stale(host, inputs, pending) and systemd.is_up(inputs.unit):
        yield restart(host, inputs, check=check)
