"""Run other programs with a list of arguments and a time limit; no other module starts programs."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple

from host_program.system.output import say

# The exit codes of shells and of coreutils' timeout: https://tldp.org/LDP/abs/html/exitcodes.html
NOT_FOUND = 127
TIMED_OUT = 124
# A factor for the time limits of programs and answers, for a machine that is very slow, such as an emulated one.
PATIENCE = "CONSUL_DOCKER_HOST_PATIENCE"
# An agent of Consul takes about four seconds to leave its cluster.
STOP_SECONDS = 15
# The programs that have timed out, for `check`.
timed_out: set[str] = set()


class Done(NamedTuple):
    """The result of a program: its exit code, standard output and standard error."""

    code: int
    out: str
    err: str

    @property
    def is_ok(self) -> bool:
        """Whether it exited with 0."""
        return self.code == 0


def run(*argv: str, seconds: float = 5.0, text: str = "", has_terminal: bool = True, directory: str = "") -> Done:
    """Run a program with ``text`` on its standard input and return its result; never raise.

    A program that is missing exits with 127, one that takes longer than ``seconds`` is killed and exits with 124.
    One that runs as another user may not have this program's terminal: what it writes there is typed for root
    (TIOCSTI, CVE-2016-2779).
    """
    seconds *= timeout_factor()
    # Rendering before a start of Consul rarely runs another program, and this import takes a third of its time.
    import subprocess  # noqa: PLC0415

    try:
        completed = subprocess.run(
            argv,
            input=text,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=seconds,
            check=False,
            cwd=directory or None,
            start_new_session=not has_terminal,
            # The output of programs is parsed, so it must not be translated.
            env={**os.environ, "LC_ALL": "C"},
        )
    except subprocess.TimeoutExpired:
        timed_out.add(argv[0])
        return Done(TIMED_OUT, "", f"{argv[0]} timed out after {seconds:g} s")
    except OSError as error:
        return Done(NOT_FOUND, "", f"{argv[0]}: {error.strerror}")
    return Done(completed.returncode, completed.stdout, completed.stderr)


def wait_until(is_done: Callable[[], object], seconds: float, pause: float = 0.2) -> bool:
    """Call a function until it returns a true value, and return whether it did so in time."""
    end = time.monotonic() + seconds * timeout_factor()
    while not is_done():
        if time.monotonic() >= end:
            return False
        time.sleep(pause)
    return True


def timeout_factor() -> float:
    """Return by what the time limits of programs are longer than usual: 1 to 100."""
    try:
        return min(max(float(os.environ.get(PATIENCE, "1")), 1.0), 100.0)
    except ValueError:
        return 1.0


def pass_through(*argv: str, environment: Mapping[str, str]) -> int:
    """Run a program with this one's input, output and terminal, and return its exit code."""
    import subprocess  # noqa: PLC0415 - few commands need it

    try:
        return subprocess.run(argv, env=dict(environment), check=False).returncode
    except OSError as error:
        raise OSError(error.errno, error.strerror, argv[0]) from None


def pass_cleaned(*argv: str, environment: Mapping[str, str]) -> int:
    """Do the same, but let no control character of the program's output reach a terminal."""
    import subprocess  # noqa: PLC0415

    if not sys.stdout.isatty():
        return pass_through(*argv, environment=environment)
    with subprocess.Popen(argv, env=dict(environment), stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout or ():
            say(line.removesuffix("\n"))
    return process.returncode


@contextmanager
def background(*argv: str, log: str, environment: Mapping[str, str]) -> Iterator[Any]:
    """Run a program beside this one, with its output in a file, until the block ends; yield its process.

    It receives SIGTERM at the end, and also if this program is killed; Ctrl-C does not reach it.
    """
    import ctypes  # noqa: PLC0415
    import signal  # noqa: PLC0415
    import subprocess  # noqa: PLC0415

    library = ctypes.CDLL(None)

    def end_with_parent() -> None:
        # PR_SET_PDEATHSIG: https://man7.org/linux/man-pages/man2/PR_SET_PDEATHSIG.2const.html
        library.prctl(1, signal.SIGTERM)

    with open(log, "wb") as file:
        process = subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
            env=dict(environment),
            start_new_session=True,
            preexec_fn=end_with_parent,  # noqa: PLW1509 - this program has no other thread
        )
    try:
        yield process
    finally:
        process.terminate()
        try:
            process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def have(program: str) -> bool:
    """Return whether the program is on PATH."""
    return bool(path_of(program))


def path_of(program: str) -> str:
    """Return the path of a program on PATH; empty if there is none. To import shutil for it takes longer."""
    folders = os.environ.get("PATH", os.defpath).split(os.pathsep)
    paths = (os.path.join(folder, program) for folder in folders if folder)
    return next((path for path in paths if os.access(path, os.X_OK)), "")


def widen_path() -> None:
    """Add the directories of root's programs to the PATH, and those of a Consul or Docker from outside a package."""
    folders = os.environ.get("PATH", os.defpath).split(os.pathsep)
    wanted = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/sbin", "/snap/bin")
    missing = [folder for folder in wanted if folder not in folders]
    os.environ["PATH"] = os.pathsep.join(folders + missing)
