"""Operations that pyinfra 3.10 lacks: exact versions through apt-get, dnf and zypper, secrets, health.

Each operation compares first and yields commands only if something differs, so that a second run reports no change.
"""

import difflib
import hashlib
import json
import shlex
from collections.abc import Generator, Iterable, Mapping
from pathlib import Path
from typing import Any
from weakref import WeakSet

from pyinfra.api.command import FileUploadCommand, StringCommand
from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from consul_docker_host.core.versions import is_within, newest_within
from pyinfra_deploy.facts import (
    APPLIED,
    SETTINGS_FILE,
    Check,
    ConsulPin,
    Content,
    HostSettings,
    Installed,
    InstalledPackage,
    IsApplied,
    MissingPackages,
    OfferedConsul,
    OutdatedAgent,
    PackagedFiles,
    PlacedFiles,
)
from pyinfra_deploy.inventory.additions import SUBJECTS, Kind
from pyinfra_deploy.inventory.content import content_digest
from pyinfra_deploy.inventory.data import (
    CONSUL_LATER,
    SECRETS,
    SECRETS_FOLDER,
    SETTINGS,
    in_order,
    key_of,
    secret_target,
    secret_text,
)
from pyinfra_deploy.inventory.index import file_pattern, local_packages
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.remote import check_report, script
from pyinfra_deploy.remote.check_report import FINE, lines_of
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.remote.repository import KEY_FILES, NAME, source_files
lazy from host_program.consul.config import redact
lazy from host_program.health import codes

CACHE = f"/var/cache/{NAME}"
SPARE_KIB = 64
OWN_KEYS = frozenset((*SETTINGS.values(), *SECRETS.values()))
BEGIN, END = "# BEGIN deploy: set from the inventory, changed at the next deploy", "# END deploy"
INSTALL_SECONDS = 900
# A server waits for its turn before it restarts.
APPLY_SECONDS = 900
# So long may a host pull images, create containers, and wait for jobs and dependencies, in addition to cdh_patience.
PULL_SECONDS = 900
# Every file that a deploy may write, so that one question about all of them is enough.
WRITTEN = (*map(secret_target, SECRETS), *source_files(), *KEY_FILES.values())
# What differs on a host, by its subject; kept with the host, because an operation is evaluated several times.
SHOWN_DIGITS = 12
DIFFERENCES = "consul_docker_host_differences"
LAST_CHECK = "consul_docker_host_check"
_health_checks: WeakSet[OperationMeta] = WeakSet()
Commands = Generator[StringCommand | FileUploadCommand]


class NoAnswerError(DeployError):
    """The host runs commands, but gives no answer about its packages, so nothing may be changed there."""

    def __init__(self, *_: object) -> None:
        super().__init__("no answer about the installed packages; find out what dpkg or rpm waits for on that host")


class NotOfferedError(DeployError):
    """No repository of the host has the wanted Consul."""

    def __init__(self, wanted: str) -> None:
        super().__init__(
            f"no repository of this host has Consul {wanted}: add HashiCorp's, or set cdh_consul to a package "
            f'({command()} consul makes one), or to "{CONSUL_LATER}" if Consul comes later; '
            "with cdh_install_missing = True, the deploy adds HashiCorp's on a host without Consul"
        )


class MissingPackageError(DeployError, FileNotFoundError):
    """The directory of packages has none for the host."""


def is_fine(check: Mapping[str, Any] | None, may_break: Iterable[str], must_be_ok: Iterable[str]) -> bool:
    """Return whether a host is healthy: only items in ``may_break`` are broken, and those in ``must_be_ok`` are ok.

    An item that is starting or stopping is not healthy yet.
    """
    if not check:
        return False
    # An item may have several lines, such as one for each application.
    spared = set(may_break)
    lines = (item for item in check["links"] if f"{item.get('code')}:{item.get('application')}" not in spared)
    bad = {item["name"] for item in lines if item["state"] not in FINE} - spared
    states = {item["name"]: item["state"] for item in check["links"]}
    # While an agent leaves its cluster, the check lacks the item "joined".
    return bool(states) and not bad and all(states.get(name) == "ok" for name in must_be_ok)


def application_states(check: Mapping[str, Any] | None) -> dict[str, str]:
    """Return the state of each application that a host runs, by its check; its last line has that state."""
    return {line["application"]: line["state"] for line in lines_of(check, "application") if line["application"]}


def outdated_applications(check: Mapping[str, Any] | None) -> list[str]:
    """Return the applications that run with former files or secrets."""
    # Other warnings, such as that of a kept file, outlast `apply`, and would make every deploy change the host.
    lines = lines_of(check, "application")
    return [line["application"] for line in lines if line["code"] == codes.APPLICATION_OUTDATED]


def is_consul_current(check: Mapping[str, Any] | None) -> bool:
    """Return whether the check has no line about Consul that may call for a restart."""
    return all(line["code"] == codes.CONSUL_CURRENT for line in lines_of(check, "consul"))


def note_difference(subject: str, *lines: str) -> None:
    """Record for the report how a host differs from the inventory; no line may contain a secret."""
    host.connector_data.setdefault(DIFFERENCES, {})[subject] = lines


def placed() -> dict[str, str]:
    """Return the state of every file that a deploy may write."""
    files: dict[str, str] = known(PlacedFiles, paths=WRITTEN)
    return files


def installed(manager: str, package: str = NAME) -> Installed:
    """Return the state of a package on the host."""
    answer: Installed | None = known(InstalledPackage, manager=manager, package=package)
    if answer is None:
        raise NoAnswerError
    return answer


def digest_of(text: str) -> str:
    """Return the SHA-256 of a text."""
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()


def run_script(name: str, *arguments: str, **options: Any) -> StringCommand:
    """Return the command that runs one of our scripts with these arguments."""
    return StringCommand(script.command(name, *arguments), **options)


def _scope() -> list[str]:
    return ["--only-applications"] if instructions_in(host.data.dict()).only_applications else []


def installing(family: str, *arguments: str) -> StringCommand:
    """Return the command that installs packages, unless that removes the container engine or Consul without --allow."""
    allowed = instructions_in(host.data.dict()).may_remove
    option = [f"--may-remove={','.join(allowed)}"] if allowed else []
    return run_script("install.sh", family, *option, *_scope(), *arguments, _timeout=INSTALL_SECONDS)


def local_package(folder: str, family: str, package_name: str = NAME) -> Path:
    """Return the package of the family with the highest version in ``folder``."""
    packages = local_packages(folder, family, package_name)
    if not packages:
        pattern = file_pattern(family, package_name)
        raise MissingPackageError(f"{folder} contains no {pattern}; {command()} build makes one")
    return packages[-1]


@operation()
def install_local(
    package: str,
    version: str,
    extra: tuple[str, ...] = (),
    manager: str = "",
    package_name: str = NAME,
    options: tuple[str, ...] = (),
) -> Commands:
    """Install exactly this package file, with its dependencies."""
    have = installed(manager, package_name)
    if have.version == version:
        yield from installing_missing(have.family, extra)
        if _has_lost_files(have) or has_other_content(have, content_digest(Path(package), have.family), package_name):
            yield from installing_file(package, have.family, options=("--reinstall",))
        return
    note_new_version(have, version, package_name)
    _note_missing(have.family, extra)
    yield from installing_file(package, have.family, extra, options)


def note_new_version(have: Installed, version: str, package_name: str) -> None:
    """Report the change of version, with both names if the package replaces another one."""
    if have.other:
        note_difference("package", f"{have.other} {have.other_version} -> {package_name} {version}")
    elif have.partial:
        note_difference("package", f"{have.partial} (partly installed) -> {version}")
    else:
        note_difference("package", f"{have.version or 'not installed'} -> {version}")


def has_other_content(have: Installed, digest: str, package_name: str = NAME) -> bool:
    """Return whether the installed package differs from the wanted one of the same version, and report it."""
    if known(Content, package=package_name).get(have.family) == digest:
        host.noop(f"{package_name} {have.version} is installed")
        return False
    note_difference("package", f"{have.version} -> {have.version} with other content")
    return True


def _has_lost_files(have: Installed) -> bool:
    """Return whether the check before the steps has missed files of the installed package, and report it."""
    has_lost = check_report.has_lost_files(host.connector_data.get(LAST_CHECK))
    if has_lost:
        note_difference("package", f"{have.version} -> {have.version} to restore its deleted files")
    return has_lost


def _note_missing(family: str, extra: tuple[str, ...]) -> list[str]:
    """Return the extra packages that the host lacks, and report them."""
    answer = known(MissingPackages, family=family, packages=extra) if extra else []
    if missing := [package for package in extra if package in answer]:
        note_difference(SUBJECTS[Kind.EXTRA], *missing)
    return missing


def installing_missing(family: str, extra: tuple[str, ...]) -> Commands:
    """Yield the command that installs the extra packages that the host lacks."""
    if missing := _note_missing(family, extra):
        yield installing(family, *missing)


def installing_file(package: str, family: str, extra: tuple[str, ...] = (), options: tuple[str, ...] = ()) -> Commands:
    """Yield the commands that install a local package file, with its dependencies."""
    target = f"{CACHE}/{Path(package).name}"
    digest = hashlib.sha256(Path(package).read_bytes()).hexdigest()
    if instructions_in(host.data.dict()).uploaded != target:
        yield run_script("free-space.sh", CACHE, str(Path(package).stat().st_size // 1024 + SPARE_KIB))
        yield FileUploadCommand(package, target)
    yield run_script("received.sh", target, digest)
    yield installing(family, *options, target, *extra)
    yield StringCommand("rm", "-f", target)


@operation()
def install_consul(source: str, manager: str = "") -> Commands:
    """Install Consul from a local package file, or in this series or release from the host's own repositories."""
    have = installed(manager, "consul")
    is_file = source.endswith((".deb", ".rpm"))
    wanted = file_version(source) if is_file else source
    is_there = f"{have.version}-".startswith(f"{wanted}-") if is_file and wanted else is_within(have.version, wanted)
    if source == CONSUL_LATER or is_there:
        host.noop(f"consul {have.version} is installed")
        return
    note_difference("consul", f"{have.version or 'not installed'} -> {wanted}")
    if not is_file and host.state.is_executing:
        wanted = newest_within(known(OfferedConsul, family=have.family, lists="refreshed"), source)
        if not wanted:
            raise NotOfferedError(source)
    # apt installs an exact version despite the former pin; for dnf the pin is an exclusion.
    is_excluded = have.family == "rpm" and not have.is_zypper and known(ConsulPin, family=have.family)
    options = ("--setopt=disable_excludes=main",) if is_excluded else ()
    if have.version:
        # Consul's package restarts the agent by itself.
        yield StringCommand(script.agent_command("hand-over"))
    if is_file:
        yield from installing_file(source, have.family, options=options)
    else:
        name = exact_name(have.family, "consul", wanted)
        yield installing(have.family, *options, name)


def exact_name(family: str, package: str, version: str) -> str:
    """Return how the package manager names one version of a package."""
    return f"{package}-{version}" if family == "rpm" else f"{package}={version}"


def file_version(path: str) -> str:
    """Return the version in the file name of Consul's deb or rpm."""
    name = Path(path).name
    if name.endswith(".rpm"):
        return name.removeprefix("consul-").rsplit(".", 2)[0]
    return name.split("_")[1] if "_" in name else ""


def is_version(have: Installed, version: str) -> bool:
    """Return whether the host has the version; an rpm's revision matters only if ``version`` contains one."""
    installed = have.version
    if have.family == "rpm" and "-" not in version:
        installed = installed.partition("-")[0]
    return installed == version


@operation()
def install_version(
    version: str,
    extra: tuple[str, ...] = (),
    manager: str = "",
    package_name: str = NAME,
    options: tuple[str, ...] = (),
) -> Commands:
    """Install exactly this version from the repository."""
    have = installed(manager, package_name)
    name = exact_name(have.family, package_name, version)
    if is_version(have, version):
        yield from installing_missing(have.family, extra)
        # A published version never changes, but the host's package may have come from a file or another repository.
        refresh = ("refresh",) if host.state.is_executing and host_changed() else ()
        digest = known(Content, offered=(have.family, have.version, *refresh), package=package_name).get(have.family)
        if _has_lost_files(have):
            yield installing(have.family, "--reinstall", name)
        elif not digest:
            host.noop(f"{package_name} {version} is installed; it cannot be downloaded to compare its content")
        elif has_other_content(have, digest, package_name):
            yield installing(have.family, "--reinstall", name)
        return
    note_new_version(have, version, package_name)
    _note_missing(have.family, extra)
    yield installing(have.family, *options, name, *extra)


@operation()
def text_file(path: str, text: str) -> Commands:
    """Write a file that everybody may read (0644 root:root), atomically."""
    have = placed()
    if have.get(path) == f"644 root:root {digest_of(text)}":
        host.noop(f"{path} is up to date")
        return
    note_difference(path, "would be replaced" if path in have else "would be added")
    yield writing(path, text, mode="0644", owner="root:root")


@operation()
def secret_file(path: str, source: str) -> Commands:
    """Write a secret for Consul; it is passed on standard input, so no argument, diff or log contains it."""
    text = secret_text(Path(source))
    have = placed()
    # Before Consul is installed its group does not exist, so only root may read the file.
    owner, mode = ("root:consul", "640") if "group" in have else ("root:root", "600")
    if have.get(path) == f"{mode} {owner} {digest_of(text)}":
        host.noop(f"{path} is up to date")
        return
    former = have.get(path, "").rpartition(" ")[2]
    note_difference(path, f"SHA-256 {former[:SHOWN_DIGITS] or 'none'} -> {digest_of(text)[:SHOWN_DIGITS]}")
    group = owner.partition(":")[2]
    yield run_script("folder.sh", SECRETS_FOLDER, group)
    yield writing(path, text, mode=mode, owner=owner)


def writing(path: str, text: str, *, mode: str, owner: str) -> StringCommand:
    """Return the command that replaces the file's content."""
    return run_script("write.sh", path, mode, owner, digest_of(text), _stdin=text)


@operation()
def absent(paths: tuple[str, ...]) -> Commands:
    """Remove files of an earlier deploy that the inventory no longer names; keep files of packages."""
    have = placed() if paths else {}
    existing = tuple(path for path in paths if path in have)
    packaged = known(PackagedFiles, paths=existing) if existing else []
    ours = [path for path in existing if path not in packaged]
    if ours:
        note_difference("removed files", *ours)
        yield StringCommand("rm", "-f", shlex.join(ours))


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


@operation()
def settings_block(lines: tuple[str, ...], kept: tuple[str, ...] = ()) -> Commands:
    """Set our lines in the host's file; keep an administrator's lines, and the file's mode and owner.

    Of the former block, the lines of the keys in ``kept`` stay.
    """
    former = known(HostSettings)
    text = with_block(former, in_order((*lines, *former_lines(former, kept))))
    if text.rstrip() == former.rstrip():
        host.noop(f"{SETTINGS_FILE} is up to date")
        return
    note_difference(SETTINGS_FILE, *changed_lines(former, text))
    # The package creates the file readable for everybody.
    mode = ["0600"] if without_passwords(text) != text else []
    yield run_script("settings-write.sh", SETTINGS_FILE, digest_of(text), *mode, _stdin=text)


def restart_reasons() -> list[str]:
    """Return why the running agent needs a restart although no setting has changed."""
    # A comparison needs the check anyway.
    if not host.state.is_executing and is_consul_current(known(Check)):
        return []
    reasons: list[str] = known(OutdatedAgent)
    return reasons


def has_outdated_application() -> bool:
    """Return whether an application runs with former files or secrets, and report it."""
    names = outdated_applications(known(Check))
    if names:
        note_difference("applications with changed files or secrets", *names)
    return bool(names)


@operation()
def apply(paths: tuple[str, ...], after: tuple[OperationMeta, ...] = ()) -> Commands:
    """Apply settings and secrets; the host restarts only the programs whose settings have changed.

    This also runs after a deploy that was interrupted between writing and applying, because the host's files show it,
    for an agent that still runs a program that was replaced, and for an application whose secrets have changed.
    """
    # A start of Consul that read the former lines may touch its mark after we wrote, so our own changes count first.
    has_written = any(meta.did_change() if host.state.is_executing else meta.will_change for meta in after)
    outdated = [] if has_written and host.state.is_executing else restart_reasons()
    if outdated:
        note_difference("consul needs a restart", *outdated)
    if has_written or outdated or not known(IsApplied, paths=paths) or has_outdated_application():
        yield run_script("apply.sh", APPLIED, *_scope(), _timeout=APPLY_SECONDS)
    else:
        host.noop("the settings are applied")


@operation()
def healthy(patience: int, may_break: tuple[str, ...], must_be_ok: tuple[str, ...]) -> Commands:
    """Wait until the host's own check finds nothing broken; fail with its lines when ``patience`` is over.

    systemd's state of a unit is not enough, because a unit counts as started even if it crashes a second later.
    """
    is_restarting = host.state.is_executing and host_changed()
    if not is_restarting and is_fine(known(Check), may_break, must_be_ok):
        host.noop("the host is healthy")
        return
    may, must = json.dumps(list(may_break)), json.dumps(list(must_be_ok))
    # The script's last check may take a minute, and its lines say what is still awaited.
    yield run_script("healthy.py", str(patience), may, must, str(PULL_SECONDS), _timeout=patience + PULL_SECONDS + 120)


def mark_as_health_check(meta: OperationMeta) -> None:
    """Mark an operation as a health check: a host where it fails counts as unhealthy, not as failed."""
    _health_checks.add(meta)


def is_health_check(meta: OperationMeta) -> bool:
    """Return whether an operation is marked as a health check."""
    return meta in _health_checks


def host_changed() -> bool:
    """Return whether an earlier operation of this run has changed the host."""
    ops = host.state.ops[host].values()
    return any(op.operation_meta.is_complete() and op.operation_meta.did_change() for op in ops)


@operation()
def remove(purge: bool = False, manager: str = "", package_name: str = NAME) -> Commands:
    """Remove the package, or the one that the host has in its place; keep its dependencies, Consul and Docker."""
    have = installed(manager, package_name)
    if not (have.version or have.other or have.partial):
        host.noop(f"{package_name} is not installed")
        return
    note_difference("package", f"{have.version or have.other_version or have.partial} -> not installed")
    action = "purge" if purge else "remove"
    yield run_script("remove.sh", have.family, action, have.other or package_name, _timeout=INSTALL_SECONDS)
