"""Run subprocesses; no other module imports subprocess."""

import contextlib
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple
lazy from concurrent.futures import Future, wait

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError

# A process that `follow` starts has no standard input, so this variable names the terminal at which a person answers.
TERMINAL = "CONSUL_DOCKER_HOST_TERMINAL"
TAIL_LINES = 20
DEFAULT_TIMEOUT = 600.0
# Debian keeps dnsmasq, nft and dockerd in sbin, which is not on an ordinary user's PATH.
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# HOME and XDG_CACHE_HOME locate caches, TMPDIR has room, and SUDO_UID lets git read the checkout under sudo.
PASSED = ("HOME", "XDG_CACHE_HOME", "TMPDIR", "SUDO_UID")
# Only programs that fetch something get the variables for proxies and certificates.
NETWORK = (
    "http_proxy",
    "https_proxy",
    "ftp_proxy",
    "all_proxy",
    "no_proxy",
    "ssl_cert_file",
    "ssl_cert_dir",
    "requests_ca_bundle",
)
# How long a program may take to exit after a signal.
END_SECONDS = 10.0
# How long a program on our terminal may clean up after an interruption: a deploy returns its lock, and a
# benchmark removes a hundred containers.
CLEANUP_SECONDS = 90.0
# The processes that `run` is waiting for, in any thread.
_running: set[subprocess.Popen[bytes]] = set()


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The result of a finished program: its argv, exit code and decoded output."""

    argv: tuple[str, ...]
    returncode: int
    stdout: str
    stderr: str

    @property
    def output(self) -> str:
        """Both streams, standard output first."""
        return self.stdout + self.stderr


def program_path() -> str:
    """Return the search path for programs: the caller's PATH, then the system's own directories."""
    return os.pathsep.join(part for part in (os.environ.get("PATH", ""), SYSTEM_PATH) if part)


def find_program(name: str, *, first: Iterable[Path] = ()) -> Path | None:
    """Return the program's path, searching the directories ``first`` and then the PATH; None if it is missing."""
    # A PATH cannot contain a directory with a colon in its name, but the checkout may be in one.
    for folder in first:
        if os.access(folder / name, os.X_OK) and (folder / name).is_file():
            return folder / name
    program = shutil.which(name, path=program_path())
    return Path(program) if program else None


def base_environment(extra: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return an environment built from nothing: PATH, a fixed locale, HOME, and what the caller names."""
    environment = {"PATH": program_path(), "LANG": "C.UTF-8", "LC_ALL": "C.UTF-8", "TZ": "UTC"}
    environment |= {name: os.environ[name] for name in PASSED if name in os.environ}
    return environment | dict(extra or {})


def network_environment() -> dict[str, str]:
    """Return the caller's variables for the network, such as https_proxy, for a program that fetches something."""
    return {name: value for name, value in os.environ.items() if name.lower() in NETWORK}


def run(
    argv: Sequence[str],
    *,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    stdin: str = "",
    timeout: float = DEFAULT_TIMEOUT,
    check: bool = True,
    hint: str = "",
) -> Result:
    """Run a program to its end and return its result.

    ``env`` is added to the base environment. With ``check`` a non-zero exit raises BuildError with the command and
    its last 20 lines; a program that is missing or runs longer than ``timeout`` seconds always does.
    """
    try:
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with _supervised(argv, cwd=cwd, env=base_environment(env), umask=0o022, **pipes) as process:
            stdout, stderr = process.communicate(stdin.encode(), timeout=timeout)
    except FileNotFoundError as error:
        raise BuildError(f"{argv[0]}: {error.strerror}", hint=hint or "install it, or put it on the PATH") from error
    except OSError as error:  # no permission, or a program of another architecture
        raise BuildError(f"{argv[0]}: {error.strerror}", hint=hint) from error
    except subprocess.TimeoutExpired as error:
        raise BuildError(f"{argv[0]}: timed out after {timeout:g} s: {shlex.join(argv)}", hint=hint) from error
    result = Result(
        argv=tuple(argv),
        returncode=process.returncode,
        stdout=stdout.decode(errors="replace"),
        stderr=proxy.masked(stderr.decode(errors="replace"), env or {}),
    )
    if check and result.returncode != 0:
        raise BuildError(proxy.masked(failure_text(result), env or {}), hint=hint)
    return result


@contextlib.contextmanager
def _supervised(argv: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """Start a program away from our terminal; an error in the block ends it, and so does `end_running`."""
    # In a process group of its own the program can be ended together with everything that it has started.
    with subprocess.Popen(list(argv), process_group=0, **options) as process:
        _running.add(process)
        try:
            yield process
        except BaseException:
            _end(process)
            raise
        finally:
            _running.discard(process)


def end_running(first: signal.Signals = signal.SIGTERM) -> None:
    """End every program that another thread waits for, with everything that it has started; ``first`` is sent first."""
    for process in tuple(_running):
        _end(process, first)


def _end(process: subprocess.Popen[bytes], first: signal.Signals = signal.SIGTERM) -> None:
    # SIGTERM comes first, because a package manager must not be killed between two steps.
    for number in (first, signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, number)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(END_SECONDS)
            break


def failure_text(result: Result) -> str:
    """Return the failed command, its exit code and its last lines."""
    tail = "\n".join("    " + line for line in result.output.splitlines()[-TAIL_LINES:])
    text = f"{result.argv[0]} exited with {result.returncode}: {shlex.join(result.argv)}"
    return f"{text}\n{tail}" if tail else text


def start(argv: Sequence[str], *, log: Path, env: Mapping[str, str] | None = None) -> subprocess.Popen[bytes]:
    """Start a program that keeps running, its output in ``log``; the caller ends it through the returned handle."""
    with log.open("ab") as output:
        return subprocess.Popen(
            list(argv),
            env=base_environment(env),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )


def follow(
    argv: Sequence[str],
    *,
    cwd: Path,
    env: Mapping[str, str] | None = None,
    timeout: float,
    log: Path | None = None,
) -> int:
    """Run a program with our own output as its output, or with ``log`` at the end of that file; return its exit code.

    Its environment is the caller's, because the command stands for one that the caller would have typed.
    """
    sys.stdout.flush()
    environment = {**os.environ, **(env or {})}
    try:
        if not log:
            return _follow_here(list(argv), cwd, environment, timeout)
        with log.open("ab") as output:
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": subprocess.STDOUT}
            with _supervised(argv, cwd=cwd, env=environment, **streams) as process:
                return process.wait(timeout)
    except FileNotFoundError as error:
        raise BuildError(f"{argv[0]}: {error.strerror}") from error
    except subprocess.TimeoutExpired as error:
        raise BuildError(f"{argv[0]}: timed out after {timeout:g} s: {shlex.join(argv)}") from error


def _follow_here(argv: list[str], cwd: Path, environment: dict[str, str], timeout: float) -> int:
    """Run a program on our terminal; an interruption reaches it, and it may clean up before it ends."""
    with subprocess.Popen(argv, cwd=cwd, env=environment, stdin=subprocess.DEVNULL) as process, _passed_on(process):
        try:
            return process.wait(timeout)
        except KeyboardInterrupt:
            # A terminal sends Ctrl-C to both; whoever has no terminal, such as a pipeline, knows only this process.
            if not has_terminal():
                process.send_signal(signal.SIGINT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(CLEANUP_SECONDS)
            raise
        finally:
            if process.poll() is None:
                process.kill()


def connect_through(command: str) -> socket.socket:
    """Run a line of shell and return the socket that is its standard input and output; it ends when that is closed."""
    own, its = socket.socketpair()
    with its:
        end = its.fileno()
        subprocess.Popen(["sh", "-c", f"exec {command}"], stdin=end, stdout=end, stderr=subprocess.DEVNULL)
    return own


class Pipes(NamedTuple):
    """Our descriptors for the standard input and the outputs of a program."""

    stdin: int
    stdout: int
    stderr: int


def start_piped(
    argv: Sequence[str], *, env: Mapping[str, str], inherited: int
) -> tuple[subprocess.Popen[bytes], Pipes]:
    """Start a program with the caller's environment, the descriptor ``inherited``, and no terminal."""
    its_input, stdin = os.pipe()
    stdout, its_output = os.pipe()
    stderr, its_errors = os.pipe()
    try:
        process = subprocess.Popen(
            list(argv),
            env={**os.environ, "PATH": program_path(), **env},
            stdin=its_input,
            stdout=its_output,
            stderr=its_errors,
            pass_fds=(inherited,),
            start_new_session=True,
        )
    finally:
        for descriptor in (its_input, its_output, its_errors):
            os.close(descriptor)
    return process, Pipes(stdin, stdout, stderr)


def has_terminal() -> bool:
    """Return whether a terminal controls this process."""
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NOCTTY))
    except OSError:
        return False
    return True


@contextlib.contextmanager
def _passed_on(process: subprocess.Popen[bytes]) -> Iterator[None]:
    """Pass SIGTERM and SIGHUP on as Ctrl-C, because whoever sends them knows only this process; then end as by one."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    numbers = (signal.SIGTERM, signal.SIGHUP)
    is_stopped = threading.Event()

    def stop(*_: object) -> None:
        is_stopped.set()
        process.send_signal(signal.SIGINT)

    former = {number: signal.signal(number, stop) for number in numbers}
    try:
        yield
    finally:
        for number, handler in former.items():
            signal.signal(number, handler)
    if is_stopped.is_set():
        raise KeyboardInterrupt


def interrupt(futures: Collection[Future[Any]], first: signal.Signals = signal.SIGINT) -> None:
    """End the programs that these threads wait for, and wait for the threads."""
    # A thread may be about to start a program: repeat until all have ended.
    while wait(futures, timeout=0.05).not_done:
        end_running(first)
