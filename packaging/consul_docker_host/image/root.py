"""Mount the root of an image under construction, and run programs in it.

Nothing here changes this machine: commands run in namespaces of their own, and they end together with this process,
however it ends, and their mounts with them.
"""

import contextlib
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import Result, network_environment, run, start
from consul_docker_host.core.workspace import ROOT

STEP_SECONDS = 600.0
# The kernel kills the program when this process ends, so it never goes on writing into an abandoned directory.
WITH_US = ("setpriv", "--pdeathsig", "KILL")
# The program gets private mounts and process numbers and no network; all of it ends with this process.
ISOLATED = (
    *WITH_US,
    *("unshare", "--mount", "--pid", "--net", "--ipc", "--fork"),
    *("--kill-child=KILL", "--propagation", "private", "--"),
)
# The scripts that mount a root on this machine, and run programs in it.
SCRIPTS = ROOT / "packaging" / "images" / "namespace"
ENTER = SCRIPTS / "enter.sh"
# This one also provides devices and a name server.
ENTER_FOREIGN = SCRIPTS / "enter-foreign.sh"
HOLD = SCRIPTS / "hold.sh"
OPEN_SECONDS = 300.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Root:
    """The root of an image under construction.

    ``tree`` is its path for this process, ``inside`` its path for programs that ``isolated`` starts; ``enter`` is the
    script that prepares it for programs, and ``emulated`` are the words by which those of another architecture run.
    """

    tree: Path
    inside: Path
    isolated: tuple[str, ...] = ISOLATED
    enter: Path = ENTER
    emulated: tuple[str, ...] = ()

    def command(self, *argv: str) -> list[str]:
        """Return the command that runs a program in the root."""
        entered = ("sh", str(self.enter), str(self.inside), *self.emulated, "chroot", str(self.inside))
        return [*self.isolated, *entered, *argv]

    def step(
        self,
        script: Path,
        *arguments: str,
        epoch: int,
        is_online: bool = False,
        seconds: float = STEP_SECONDS,
        check: bool = True,
    ) -> Result:
        """Run one of our scripts in the root; with ``is_online`` it has this machine's network, to fetch packages."""
        environment = {"SOURCE_DATE_EPOCH": str(epoch)}
        argv = self.command("/bin/sh", "-c", script.read_text(), script.name, *arguments)
        if is_online:
            argv.remove("--net")
            environment |= network_environment()
        hint = f"this step may download packages {proxy.note_of(environment)}" if is_online else ""
        return run(argv, timeout=seconds, env=environment, check=check, hint=hint)


@contextlib.contextmanager
def hold_root(
    mount: Path, *arguments: str, folder: Path, refused: Callable[[str], BuildError], enter: Path = ENTER
) -> Iterator[Root]:
    """Yield the root that the script ``mount`` mounts at ``root`` in ``folder``, its working directory.

    ``refused`` turns the script's output into an error if it fails; ``enter`` is the script that enters the root.
    """
    (folder / "root").mkdir(parents=True)
    (folder / "hold").touch()
    log = folder / "log"
    argv = [*WITH_US, "unshare", "--mount", "--propagation", "private", "--", "sh", str(HOLD), str(folder)]
    holder = start([*argv, str(mount), *arguments], log=log)
    try:
        deadline = time.monotonic() + OPEN_SECONDS
        while not (folder / "ready").exists():
            if holder.poll() is not None or time.monotonic() > deadline:
                raise refused(f"cannot be opened: {log.read_text().strip()}")
            time.sleep(0.02)
        inside = (*WITH_US, "nsenter", f"--mount=/proc/{holder.pid}/ns/mnt", "--", *ISOLATED[len(WITH_US) :])
        tree = Path(f"/proc/{holder.pid}/root{folder / 'root'}")
        yield Root(tree=tree, inside=folder / "root", isolated=inside, enter=enter)
        (folder / "hold").unlink()
        if holder.wait(timeout=OPEN_SECONDS):
            raise refused(f"cannot be closed: {log.read_text().strip()}")
    finally:
        if holder.poll() is None:
            holder.kill()
        holder.wait(timeout=20)


def clamp_times(tree: Path, epoch: int) -> None:
    """Clamp mtimes to SOURCE_DATE_EPOCH, so that the image is the same whenever it is made."""
    run([*WITH_US, "sh", str(SCRIPTS / "clamp.sh"), str(epoch)], cwd=tree, timeout=STEP_SECONDS)
