"""Find the security updates that an image lacks, and the day up to which it has all of them.

This machine's apt compares a cached base with its archive. A directory beside the base has that day, and apt's package
lists, so that a check downloads only what has changed. The lists may be ahead of the base, but the day never is.
Callers hold the lock of the base. An existing image installs and counts its updates with its own apt.
"""

import re
import shlex
import shutil
from dataclasses import dataclass
from datetime import UTC
from email.utils import parsedate_to_datetime
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.report import say, stage, warn_fitted
from consul_docker_host.core.run import TAIL_LINES, Result, network_environment, run
from consul_docker_host.core.workspace import write_text
from consul_docker_host.image.bake import SCRIPT_SECONDS, timeout_factor
from consul_docker_host.image.request import Request
from consul_docker_host.image.root import SCRIPTS, WITH_US, Root

LISTS = "var/lib/apt/lists"
DATE = re.compile(r"^Date: *(.+)$", re.MULTILINE)
NAMED = 5
# After a point release apt downloads about 10 MB.
CHECK_SECONDS = 120.0
# A package that is not installed yet has no version in brackets.
UPGRADED = re.compile(r"^Inst (\S+) \[", re.MULTILINE)
KEPT_BACK = re.compile(r"^The following packages have been kept back:\n((?: .*\n)+)", re.MULTILINE)
SCRIPT = SCRIPTS.parent / "updates.sh"
# The script's exit code if it cannot read the archive, in which case it has changed no package.
NO_ARCHIVE = 75


def security_releases(lists: Path) -> list[Path]:
    """Return the Release files of the security archives; apt names each file by its URL, which ends with the suite."""
    return [*lists.glob("*-security_InRelease"), *lists.glob("*-security_Release")]


def date_of(lists: Path) -> str:
    """Return the day of the security archive, or else that of the newest archive; empty if none has a date."""
    if security := security_releases(lists):
        return min(map(day_of, security))
    return max(map(day_of, lists.glob("*Release")), default="")


def day_of(release: Path) -> str:
    """Return the day on which an archive wrote a Release file, such as 2027-01-02; empty if the file does not say."""
    field = DATE.search(release.read_text(errors="replace"))
    try:
        return parsedate_to_datetime(field[1] if field else "").astimezone(UTC).date().isoformat()
    except ValueError:
        return ""


def reason_of(failed: Result) -> str:
    """Return apt's first error."""
    lines = failed.stderr.splitlines()
    errors = [line.removeprefix("E: ") for line in lines if line.startswith("E: ")]
    return " ".join(next(iter(errors or lines), f"apt exited with {failed.returncode}").split())


def counted(names: list[str], noun: str) -> str:
    """Return the number of packages with the first names, such as "2 updates (bash, tar)"."""
    shown = ", ".join(names[:NAMED]) + (", ..." if len(names) > NAMED else "")
    return f"{len(names)} {noun}{'' if len(names) == 1 else 's'} ({shown})"


def state_of(base: Path) -> Path:
    """Return the directory with the lists and the day of a base."""
    return base.with_name(f"{base.name}.apt")


def recorded_date(base: Path) -> str:
    """Return the day up to which a base has the archive's updates; empty if it is unknown."""
    record = state_of(base) / "date"
    return record.read_text(encoding="ascii") if record.exists() else ""


def record_date(base: Path) -> None:
    """Record that a base has all updates of its lists."""
    write_text(state_of(base) / "date", date_of(state_of(base) / LISTS))


def forget_date(base: Path) -> None:
    """Forget the day of a base that is about to be replaced."""
    (state_of(base) / "date").unlink(missing_ok=True)


def keep_lists(made: Path, base: Path) -> None:
    """Move the lists from which mmdebstrap has ``made`` a system to their place beside the base."""
    lists = state_of(base) / LISTS
    shutil.rmtree(lists, ignore_errors=True)
    lists.mkdir(parents=True)
    for path in (made / LISTS).glob("*_*"):
        path.rename(lists / path.name)


def find_updates(request: Request, base: Path) -> list[str]:
    """Return the packages of a base that have an update. If the archive cannot tell, warn and return none."""
    state = state_of(base)
    for folder in (f"{LISTS}/partial", "var/cache/apt/archives/partial"):
        (state / folder).mkdir(parents=True, exist_ok=True)
    with Lock(state), stage("asking the archive for updates"):
        try:
            updates = ask_archive(request, base)
        except BuildError as error:
            date = recorded_date(base) or "an unknown date"
            warn_fitted(f"the image gets the cached packages of {date}, and may lack security fixes: {error.message}")
            return []
        if not updates:
            record_date(base)
        return updates


def ask_archive(request: Request, base: Path) -> list[str]:
    """Return the packages that apt would upgrade; raise BuildError unless its answer is complete."""
    options = apt_options(request, base)
    apt_get(*options, "--error-on=any", "update")
    plan = apt_get(*options, "--simulate", "dist-upgrade")
    if kept := KEPT_BACK.search(plan):
        raise BuildError(f"the archive lacks what the updates of {', '.join(kept[1].split())} depend on")
    return sorted(UPGRADED.findall(plan))


def apt_options(request: Request, base: Path) -> list[str]:
    """Return the options by which this machine's apt sees the base as mmdebstrap did, and writes only beside it."""
    keys = run(["apt-config", "shell", "file", "Dir::Etc::Trusted/f", "folder", "Dir::Etc::TrustedParts/d"]).stdout
    own = dict(word.split("=", 1) for word in shlex.split(keys))
    options = {
        "Dir": state_of(base),
        "Dir::Etc": base / "etc/apt",
        "Dir::State::Status": base / "var/lib/dpkg/status",
        "Dir::Etc::Trusted": own.get("file", ""),
        "Dir::Etc::TrustedParts": own.get("folder", ""),
        "APT::Architecture": request.architecture,
        "APT::Architectures": request.architecture,
    }
    return [f"--option={name}={value}" for name, value in options.items()]


def apt_get(*arguments: str) -> str:
    """Return the output of apt-get; raise BuildError with its reason if it fails or hangs."""
    environment = {**network_environment(), "APT_CONFIG": str(SCRIPTS / "apt.conf")}
    try:
        result = run([*WITH_US, "apt-get", *arguments], env=environment, timeout=CHECK_SECONDS, check=False)
    except BuildError as error:
        raise BuildError(
            f"the archive did not answer within {CHECK_SECONDS:g} s {proxy.note_of(environment)}"
        ) from error
    if result.returncode:
        raise BuildError(f"{reason_of(result)} {proxy.note_of(environment)}")
    return result.stdout


def warn_without_security(request: Request, base: Path) -> None:
    """Warn if the sources of a base are known to have no security archive."""
    lists = state_of(base) / LISTS
    if request.mirrors and recorded_date(base) and not security_releases(lists):
        warn_fitted(
            "--mirror names no security archive, so the image lacks the latest security fixes; "
            f"add the line 'deb URL {request.suite}-security main' with the URL of its mirror, after a comma"
        )


@dataclass(slots=True, kw_only=True)
class Updates:
    """The security updates of one image; ``date`` is the archive's day, as soon as none is known to be pending."""

    request: Request
    epoch: int
    is_wanted: bool
    needs_archive: bool = False
    date: str = ""

    def install(self, root: Root) -> None:
        """Install the pending updates, if they are wanted. Of an archive that does not answer, `count` warns."""
        if not self.is_wanted:
            return
        with stage("installing security updates"):
            result = self.run(root, "install")
        if result.returncode and (self.needs_archive or result.returncode != NO_ARCHIVE):
            tail = "".join(f"\n    {line}" for line in result.output.splitlines()[-TAIL_LINES:])
            option = "--cached in place of --fresh" if self.needs_archive else "--cached"
            hint = f"try again, or keep its versions with {option}"
            raise BuildError(f"--base {self.request.base}: cannot install its security updates{tail}", hint=hint)

    def count(self, root: Root) -> None:
        """Report the updates that are pending."""
        with stage("asking the archive for updates"):
            result = self.run(root, "list")
        base, pending = f"--base {self.request.base}", result.stdout.split()
        if result.returncode:
            warn_fitted(f"{base}: may lack security fixes, which cannot be counted: {reason_of(result)}")
        elif not security_releases(root.tree / LISTS):
            warn_fitted(
                f"{base}: may lack security fixes, because its apt sources have no security archive; "
                "use a base with a line such as 'deb URL SUITE-security main'"
            )
        elif pending and self.is_wanted:
            warn_fitted(
                f"{base}: still lacks the security updates of {', '.join(pending)}, which are held or pinned, belong "
                "to Docker or Consul, or need the machine's disk; use a newer base, or upgrade them on the running host"
            )
        elif pending:
            warn_fitted(f"{base}: lacks {counted(pending, 'security update')}, because of --cached")
        else:
            say("no security update is pending")
            self.date = date_of(root.tree / LISTS)

    def run(self, root: Root, action: str) -> Result:
        """Run an action of the script in the root."""
        seconds = SCRIPT_SECONDS * timeout_factor(self.request)
        return root.step(SCRIPT, action, epoch=self.epoch, is_online=True, seconds=seconds, check=False)
