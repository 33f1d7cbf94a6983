"""Log in to a host with the operator's own ``ssh``, so that whatever works for ``ssh HOST`` works for the deploy."""

import contextlib
import functools
import os
import random
import resource
import signal
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import gevent
from gevent.lock import BoundedSemaphore
from gevent.os import make_nonblocking, nb_read, nb_write
from pyinfra.api.exceptions import ConnectError

from consul_docker_host.core.run import start_piped
from consul_docker_host.core.workspace import ROOT
from pyinfra_deploy.ssh.prompts import Prompts
from pyinfra_deploy.ssh.shell import CHUNK, LOGIN_SECONDS, PROGRAM, ConnectionLostError, Shell
from pyinfra_deploy.ssh.ssh_config import Options, arguments_of, decision_of, is_proxied, target_of, value_of

TIED = ROOT / "packaging" / "ssh" / "tied.sh"
CONNECT_SECONDS = 10
# A proxy has to start and to log in first.
PROXY_SECONDS = 15
END_SECONDS = 2.0
# Each host takes three descriptors, and macOS allows 256 by default.
OPEN_FILES = 4096
# What a deploy needs, whatever the operator has configured for interactive logins.
FIXED = (
    "RequestTTY=no",
    "RemoteCommand=none",
    "ClearAllForwardings=yes",
    "ForwardX11=no",
    # A connection that the operator has opened is used, and none is left behind.
    "ControlMaster=no",
    "ControlPersist=no",
    "LogLevel=INFO",
    # A crashed host does not close its connection; ssh ends after 20 s without an answer.
    "ServerAliveInterval=2",
    "ServerAliveCountMax=9",
    # The class Prompts answers, and would give the same wrong password again.
    "BatchMode=no",
    "NumberOfPasswordPrompts=1",
)
# From ten unfinished logins on, sshd drops some: MaxStartups in sshd_config(5).
_proxied_logins = BoundedSemaphore(8)


class Process:
    """A running ssh, as the channel of a Shell. It has its own session, so it outlives Ctrl-C and returns the lock."""

    def __init__(self, argv: Sequence[str], variables: Mapping[str, str], directory: str) -> None:
        tied = ["sh", str(TIED), str(lifeline()), directory, *argv]
        self.process, self.descriptors = start_piped(tied, env=variables, inherited=lifeline())
        for descriptor in self.descriptors:
            make_nonblocking(descriptor)

    def send(self, data: bytes) -> None:
        """Write all of the data."""
        while data:
            data = data[nb_write(self.descriptors.stdin, data) :]

    def read_output(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard output; none at its end."""
        return bytes(nb_read(self.descriptors.stdout, size))

    def read_errors(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard error, which includes ssh's own; none at its end."""
        return bytes(nb_read(self.descriptors.stderr, size))

    def close(self) -> None:
        """End ssh and its proxy, and wait until they have closed their standard error."""
        self.signal(signal.SIGTERM)
        with gevent.Timeout(END_SECONDS, False):
            while self.read_errors(CHUNK):
                pass
        if self.process.poll() is None:
            self.signal(signal.SIGKILL)
        self.process.wait()
        for descriptor in self.descriptors:
            os.close(descriptor)

    def signal(self, number: int) -> None:
        """Send a signal to the process group, unless it has ended."""
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.process.pid, number)


@functools.cache
def lifeline() -> int:
    """Return the reading end of a pipe that stays open as long as this process lives."""
    return os.pipe()[0]


def log_in(name: str, data: Mapping[str, Any]) -> Shell:
    """Return the shell of a new connection; raise ConnectError with ssh's reason if there is none."""
    allow_open_files()
    options = decision_of(name, data)
    settings = [word for setting in settings_for(options) for word in ("-o", setting)]
    # Of two values for an option, ssh takes the first.
    argv = ["ssh", *settings, *arguments_of(data), "--", target_of(name, data), PROGRAM]
    retries = int(data.get("ssh_connect_retries") or 0)
    may_repeat = True
    while True:
        prompts = Prompts(data=data, options=options)
        try:
            with _proxied_logins if is_proxied(options) else contextlib.nullcontext():
                return attempt(argv, prompts)
        except ConnectError as error:
            if may_repeat and prompts.has_waited and "timed out" in str(error):
                # ssh's timeout has run while the operator typed the password of a jump host.
                may_repeat = False
            elif retries > 0 and "Permission denied" not in str(error):
                retries -= 1
                gevent.sleep(pause_of(data))
            else:
                raise


def attempt(argv: Sequence[str], prompts: Prompts) -> Shell:
    """Start ssh, and answer its prompts until the host's shell runs."""
    with tempfile.TemporaryDirectory(prefix="cdh-ssh-") as directory, prompts.answered(Path(directory)) as variables:
        shell = Shell(Process(argv, variables, directory))
        try:
            shell.start(LOGIN_SECONDS)
        except ConnectionLostError as error:
            reasons = [str(error) or f"the login has ended, and has not run {PROGRAM}"]
        except TimeoutError:
            reasons = [shell.last_words(), f"the login has not run {PROGRAM} within {LOGIN_SECONDS:g} s"]
        else:
            return shell
    raise ConnectError("\n".join([*reasons, *dict.fromkeys(prompts.refusals)]))


def settings_for(options: Options) -> Iterator[str]:
    """Yield the deploy's own options of ssh, for a host that has these."""
    yield from FIXED
    if not value_of(options, "connecttimeout"):
        yield f"ConnectTimeout={PROXY_SECONDS if is_proxied(options) else CONNECT_SECONDS}"
    if value_of(options, "stricthostkeychecking") in {"true", "yes"}:
        # Only the prompt has the fingerprint of an unknown key, and the answer is always "no".
        yield "StrictHostKeyChecking=ask"


def pause_of(data: Mapping[str, Any]) -> float:
    """Return the seconds before the next attempt, with pyinfra's defaults."""
    shortest = float(data.get("ssh_connect_retry_min_delay", 0.1))
    longest = float(data.get("ssh_connect_retry_max_delay", 0.5))
    return random.uniform(shortest, longest)  # noqa: S311 - not a secret


def allow_open_files() -> None:
    """Raise this process's limit of open files, as far as the system lets it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard)
    if 0 <= soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
