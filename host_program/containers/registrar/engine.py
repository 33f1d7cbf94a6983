"""Ask the container engine about its containers, by the API of Docker, which Podman has as well."""

from __future__ import annotations

import codecs
import json
import os
import re
import signal
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from datetime import datetime
from itertools import chain
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote

from host_program.containers.registrar import UnansweredError
from host_program.settings import Host
from host_program.system.docker import PODMAN_SOCKET, SOCKET, may_ask, request
from host_program.system.http import NOT_FOUND, OK, UnreadableError, opened
from host_program.system.output import shorten
from host_program.system.process import have
from host_program.system.threads import for_each

SECONDS = 5.0
ANSWER_LIMIT = 16 * 1024 * 1024
AT_ONCE = 8
BURST_SECONDS = 60.0
T = TypeVar("T")
# A health check causes events of its own each time it runs, which are left out.
# Podman compares the filter with a name of its own for the end of a container, which it then calls "die" as well.
ACTIONS = ("start", "die", "died", "kill", "pause", "unpause", "rename", "destroy", "health_status")
# Docker may bind a container's ports anew when it joins or leaves a network. NETWORK is the action of both events.
NETWORK = "network"
FILTERS = {"type": ["container", NETWORK], "event": [*ACTIONS, "connect", "disconnect"]}
EVENTS = f"/events?filters={quote(json.dumps(FILTERS))}"
# The end of a container in the engine's list, and the beginning of the next one.
NEXT = '},{"Id":"'
SEPARATOR = re.compile(r"[\[, \n]*")
MOMENT = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)", re.ASCII)
# What may change of a container that runs.
SHOWN = ("Names", "State", "NetworkSettings")


class Event(NamedTuple):
    """Something that has happened to a container: its ID, what, the signal that it was sent, if it was, and when (ns).

    The first event of a stream has no ID: from then on none is missed.
    """

    ident: str = ""
    action: str = ""
    signal: str = ""
    time: int = 0

    @property
    def is_kill(self) -> bool:
        """Whether the signal is the one that no container survives."""
        return _number(self.signal) == signal.SIGKILL


class Listed(NamedTuple):
    """A container in the engine's list: its name, a line that changes with all that matters here, and its pause."""

    name: str
    line: str
    is_paused: bool = False


def find_socket(host: Host) -> str:
    """Return the engine's socket: Docker's, unless only Podman is installed.

    Docker's socket is missing while Docker restarts, and Podman then knows none of its containers.
    """
    docker, podman = host.path(SOCKET), host.path(PODMAN_SOCKET)
    return podman if os.path.exists(podman) and not os.path.exists(docker) and not have("docker") else docker


def is_stopped(host: Host) -> bool:
    """Return whether Docker is stopped: a question would start it against its administrator's will."""
    return not host.root and have("docker") and not may_ask()


def lacks_socket(host: Host) -> bool:
    """Return whether only Podman is installed and does not serve its API, which Fedora leaves to the administrator."""
    return have("podman") and not have("docker") and not os.path.exists(host.path(PODMAN_SOCKET))


def running(host: Host) -> dict[str, Listed]:
    """Return the running containers, by their IDs."""
    listed = _get(host, "/containers/json", lambda parts: {str(each["Id"]): _listed(each) for each in read_list(parts)})
    if listed is None:
        raise UnansweredError("the container engine lists no containers")
    return listed


def _listed(each: dict[str, Any]) -> Listed:
    # The order of the ports is another one each time.
    shown = [*(each.get(key) for key in SHOWN), sorted(map(str, each.get("Ports") or ())), _health(each)]
    return Listed(str((each.get("Names") or [""])[0]).lstrip("/"), json.dumps(shown), each.get("State") == "paused")


def read_list(parts: Iterable[bytes]) -> Iterator[dict[str, Any]]:
    """Yield the objects of a JSON list that arrives in parts; raise ValueError if it ends too early.

    The engine lists the labels of each container as well, which may be megabytes, so only one of them is kept, and one
    that is too long is left out.
    """
    decode, take = codecs.getincrementaldecoder("utf-8")("replace").decode, json.JSONDecoder().raw_decode
    text, awaited, is_skipped = "", 0, False
    for part in chain(parts, (b"",)):
        text += decode(part)
        # What is incomplete is parsed again when twice as much of it is there.
        if part and len(text) < awaited:
            continue
        position = 0
        if is_skipped:
            # A string in JSON has no quote without a backslash, so no label can imitate the next container.
            position = text.find(NEXT) + 1
            is_skipped = not position
            position = position or max(len(text) - len(NEXT), 0)
        while not is_skipped:
            separator = SEPARATOR.match(text, position)
            position = separator.end() if separator else position
            try:
                value, position = take(text, position)
            except ValueError:
                break
            if isinstance(value, dict):
                yield value
        text = text[position:]
        is_skipped = is_skipped or len(text) > ANSWER_LIMIT
        awaited = 0 if is_skipped else 2 * len(text)
    if not (text.rstrip().endswith("}]") if is_skipped else text.strip() == "]"):
        raise ValueError("is incomplete")


def _health(listed: dict[str, Any]) -> str:
    """Return the health from a status such as "Up 3 minutes (healthy)"."""
    return str(listed.get("Status") or "").partition("(")[2]


def inspect(host: Host, idents: Collection[str]) -> dict[str, dict[str, Any] | None]:
    """Return the engine's description of each container; None for one that does not exist any more.

    A container that it does not describe is left out; raise UnansweredError if it describes none.
    """
    described: dict[str, dict[str, Any] | None] = {}
    faults: list[UnansweredError] = []

    def ask(ident: str) -> None:
        try:
            described[ident] = _get(host, f"/containers/{ident}/json", read_object)
        except UnansweredError as error:
            faults.append(error)

    for_each(ask, idents, at_once=AT_ONCE, seconds=BURST_SECONDS)
    if faults and not described:
        raise faults[0]
    # A late answer may still come.
    return dict(described)


def look_up(host: Host, path: str) -> dict[str, Any] | None:
    """Return the description of an object, such as /volumes/NAME; None if it does not exist."""
    return _get(host, path, read_object)


def read_object(parts: Iterable[bytes]) -> dict[str, Any]:
    """Return the JSON object that arrives in parts; raise ValueError if it is not one, or too long."""
    text = bytearray()
    for part in parts:
        text += part
        if len(text) > ANSWER_LIMIT:
            raise ValueError("is too long")
    value = json.loads(text)
    if not isinstance(value, dict):
        raise ValueError("is not an object")
    return value


def is_stop(container: dict[str, Any], event: Event) -> bool:
    """Return whether the engine has sent a signal that stops the container, to the run that is described."""
    number = _number(event.signal)
    own = _number(str((container.get("Config") or {}).get("StopSignal") or "SIGTERM"))
    if not number or number not in {own, signal.SIGKILL}:
        return False
    # The description may be younger than the event, and of a container that has started again since.
    return event.time >= nanoseconds(str((container.get("State") or {}).get("StartedAt") or ""))


def nanoseconds(moment: str) -> int:
    """Return a moment such as 2026-01-31T12:00:00.123456789Z in the unit of events; 0 if it is not one."""
    match = MOMENT.fullmatch(moment)
    if not match:
        return 0
    begin = datetime.fromisoformat(match[1] + match[3].replace("Z", "+00:00"))
    return int(begin.timestamp()) * 10**9 + int((match[2] or "").ljust(9, "0"))


def _number(name: str) -> int:
    """Return the number of a signal such as 15, TERM or SIGRTMIN+3; 0 if there is none."""
    if name.isascii() and name.isdigit():
        return int(name)
    base, _, offset = name.upper().removeprefix("SIG").partition("+")
    number = getattr(signal, f"SIG{base}", None)
    is_number = offset.isascii() and offset.isdigit()
    return int(number) + int(offset if is_number else 0) if isinstance(number, signal.Signals) else 0


def events(host: Host) -> Iterator[Event]:
    """Yield the events of containers until the engine ends the connection; raise OSError if there is none."""
    with opened(find_socket(host), request(EVENTS), BURST_SECONDS, pause=None) as (_, parts):
        yield Event()
        rest = b""
        for part in parts:
            *lines, rest = (rest + part).split(b"\n")
            yield from filter(None, map(_parse, lines))


def _parse(line: bytes) -> Event | None:
    """Return the event of a line; None if it has none."""
    try:
        event = json.loads(line)
        actor = event.get("Actor") or {"ID": event["id"]}
        if event.get("Type") == NETWORK:
            return Event(str(actor["Attributes"].get("container") or actor["ID"]), NETWORK)
        sent = str((actor.get("Attributes") or {}).get("signal") or "")
        action = str(event.get("Action") or event.get("status") or "")
        return Event(str(actor["ID"]), action, sent, int(event.get("timeNano") or 0))
    except (ValueError, KeyError, TypeError, AttributeError):
        return None


def _get(host: Host, path: str, read: Callable[[Iterable[bytes]], T]) -> T | None:
    """Ask the engine and return what is read of its answer; None if it says that there is no such container.

    Raise UnansweredError if it answers anything else, or nothing in time.
    """
    begin = time.monotonic()
    try:
        with opened(find_socket(host), request(path), SECONDS) as (status, parts):
            if status in {OK, NOT_FOUND}:
                return read(parts) if status == OK else None
            reason = f"answers with HTTP {status}{_message(parts)}"
    except UnreadableError as error:
        reason = f"cannot be asked: {error}"
    except (OSError, ValueError, IndexError, KeyError, RecursionError):
        reason = "does not answer" if time.monotonic() - begin >= SECONDS else "cannot be asked"
    raise UnansweredError(f"the container engine {reason}")


def _message(parts: Iterable[bytes]) -> str:
    """Return the message in the body of the engine's error, after a colon; empty if it has none."""
    try:
        return f": {shorten(json.loads(b''.join(parts))['message'])}"
    except (OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return ""
