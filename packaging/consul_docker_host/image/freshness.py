"""Compare a cached base with its archive, and remember the day up to which it has all updates.

A directory beside the base has that day, and apt's package lists, so that a check downloads only what has changed.
The lists may be ahead of the base, but the day never is. Callers hold the lock of the base.
"""

import re
import shlex
import shutil
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.locks import Lock
from consul_docker_host.core.report import stage, warn_fitted
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import write_text
from consul_docker_host.image.apt import LISTS, date_of, reason_of, security_releases
from consul_docker_host.image.bake import SCRIPTS, WITH_US
from consul_docker_host.image.request import Request

# After a point release apt downloads about 10 MB.
CHECK_SECONDS = 120.0
# A package that is not installed yet has no version in brackets.
UPGRADED = re.compile(r"^Inst (\S+) \[", re.MULTILINE)
KEPT_BACK = re.compile(r"^The following packages have been kept back:\n((?: .*\n)+)", re.MULTILINE)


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
