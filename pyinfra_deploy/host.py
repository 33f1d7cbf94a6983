"""The deploy of a Consul Docker host, for import: ``from pyinfra_deploy.host import consul_docker_host``."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pyinfra.api.deploy import deploy
from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from consul_docker_host.core.errors import BuildError
from pyinfra_deploy import operations
from pyinfra_deploy.facts import (
    SETTINGS_FILE,
    Check,
    ConsulPin,
    ConsulProgram,
    Content,
    HostSettings,
    InstalledPackage,
    IsApplied,
    LacksCompose,
    ListedSources,
    PlacedFiles,
    RunsServer,
)
from pyinfra_deploy.inventory import secret_data
from pyinfra_deploy.inventory.additions import COMPOSE, CONSUL
from pyinfra_deploy.inventory.content import package_files
from pyinfra_deploy.inventory.data import (
    CONSUL_LATER,
    DEFAULTS,
    OPEN_GOSSIP,
    SECRETS,
    SECRETS_FOLDER,
    SECURE,
    SETTINGS,
    applications_of,
    kept_secrets,
    mistakes,
    must_be_ok,
    name_mistakes,
    package_name,
    secret_target,
    settings_lines,
    with_defaults,
)
from pyinfra_deploy.inventory.index import package_version
from pyinfra_deploy.inventory.instructions import Instructions, instructions_in, with_instructions
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.remote.comparison import Question, ask_at_once, known
from pyinfra_deploy.remote.repository import (
    CHANNELS,
    KEY_FILES,
    channels,
    find_other_channels,
    source_file,
    source_files,
    source_text,
)
from pyinfra_deploy.steps import application_secrets, applications, cluster, consul, consul_key, programs
from pyinfra_deploy.steps.names import APPLY, INSTALL, SET, WAIT
from pyinfra_deploy.steps.old_package import HasOldPackage, refuse_old_package
from pyinfra_deploy.steps.program_facts import FoundPrograms, installs_missing, needs_of, spares_compose


class InvalidDataError(DeployError):
    """A host's data, the keyword arguments or cdh.toml have mistakes; the text has one line for each."""


class MissingRoleError(DeployError):
    """The host runs a Consul server, and a deploy that takes it for a client may cost its cluster the quorum."""

    def __init__(self, *_: object) -> None:
        super().__init__('runs a Consul server, but has no cdh_role: set it to "server" in the inventory')


class MissingConsulError(DeployError):
    """The host has no Consul, and cannot install it."""

    def __init__(self, *_: object) -> None:
        super().__init__(
            "Consul is not installed, and no repository of this host has it: set cdh_consul to a package or a version, "
            'or to "none" if it comes later or runs in a container; to install it from the repository of HashiCorp, '
            "set consul.version in cdh.toml and cdh_install_missing = True in the inventory"
        )


def given_data(arguments: Mapping[str, object]) -> dict[str, Any]:
    """Return the host's data, overridden by the arguments; package and Consul are the project's by default."""
    given: dict[str, Any] = {**host.data.dict(), **arguments}
    told = instructions_in(given)
    if given.get("cdh_package_name") and told.consul_version is not None:
        return given
    try:
        project = read_project(Path.cwd())
    except BuildError as error:
        raise InvalidDataError(str(error)) from None
    given["cdh_package_name"] = given.get("cdh_package_name") or project.package_name
    version = project.consul_version if told.consul_version is None else told.consul_version
    return with_instructions(given, Instructions(project=told.project or project, consul_version=version))


def host_data(**arguments: object) -> dict[str, Any]:
    """Return the host's data, with our defaults for missing keys."""
    given = given_data(arguments)
    data = with_defaults({key: value for key, value in given.items() if key in DEFAULTS})
    told = instructions_in(given)
    # Callers may print the result, so it gets no join token.
    own = Instructions(
        project=told.project, consul_version=told.consul_version, only_applications=told.only_applications
    )
    return with_instructions(data, own)


@deploy("Consul Docker host", data_defaults=DEFAULTS)
def consul_docker_host(**arguments: object) -> None:
    """Install the package, write secrets and settings, apply them, and wait until the host is healthy.

    The arguments are keys of an inventory, such as ``cdh_role="server"``, and override the host's data. An unknown key
    or a wrong value raises InvalidDataError while pyinfra prepares its operations, before any host is changed.
    """
    given = given_data(arguments)
    faults = mistakes(host.name, given, arguments=arguments, check_modes=False)
    if faults := faults + secret_data.mistakes(host.name, given, check_modes=False):
        raise InvalidDataError("\n".join(faults))
    data = host_data(**arguments)
    placed = {secret_target(name): str(data[name]) for name in SECRETS if data[name]}
    applied = applied_paths(data)
    ask_at_once(tuple(questions(data, applied)))
    refuse_old_package(data)
    applications.note_states()
    if not data["cdh_role"] and known(RunsServer):
        raise MissingRoleError
    if lacks_consul(data):
        raise MissingConsulError
    if data[SECURE]:
        cluster.require_fit(data)
    application_secrets.require_fit(data)
    family = operations.installed(data["cdh_manager"], package_name(data)).family
    needs = needs_of(data, family)
    consul_key.renew(data)
    done = programs.install(data, family, needs)
    if CONSUL not in needs.programs:
        done += consul.install_and_pin(data)
    done += applications.choose(data)
    # The installation starts or updates the applications, so it replaces their containers once, with the new secrets.
    done += application_secrets.write(data, family)
    if not instructions_in(host.data.dict()).without_package:
        done.append(install(data))
    if COMPOSE not in needs.programs:
        applications.add_compose(data, family)
    for target, source in placed.items():
        done.append(operations.secret_file(path=target, source=source, name=f"Write {Path(target).name}"))
    kept = kept_secrets(data)
    lines, keys = settings_lines(data), tuple(SECRETS[name] for name in kept)
    # Without a key, a host that loses this line would lose its cluster as well.
    keys += (SETTINGS[OPEN_GOSSIP],) if kept else ()
    done.append(operations.settings_block(lines=lines, kept=keys, name=SET))
    removed = tuple(secret_target(name) for name in SECRETS if not data[name] and name not in kept)
    done.append(operations.absent(paths=removed, name="Remove secrets that are no longer named"))
    if data[SECURE]:
        done.append(cluster.enter(data))
    operations.apply(paths=applied, after=tuple(done), name=APPLY)
    programs.finish_docker(data, needs)
    wait_until_healthy(data)


def wait_until_healthy(data: dict[str, Any]) -> None:
    """Add the last step of a deploy."""
    health = operations.healthy(
        patience=data["cdh_patience"],
        may_break=(*data["cdh_may_break"], *applications.spared_lines()),
        must_be_ok=must_be_ok(data),
        name=WAIT,
    )
    operations.mark_as_health_check(health)


def applied_paths(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the files after whose change the host has to apply its settings."""
    placed = (secret_target(name) for name in SECRETS if data[name])
    return SETTINGS_FILE, *placed, *application_secrets.files_of(data), *([cluster.RECORD] if data[SECURE] else [])


def questions(data: dict[str, Any], applied: tuple[str, ...]) -> Iterator[Question]:
    """Yield what the steps ask of every host; ``applied`` are the files after whose change the host has to apply."""
    yield HasOldPackage, {}
    if data[SECURE]:
        yield cluster.HostMember, {}
    if not data["cdh_role"]:
        yield RunsServer, {}
    has_version = data["cdh_consul"] not in ("", CONSUL_LATER) or consul.setting_of(data)
    packages = (package_name(data), "consul") if data["cdh_consul"] or has_version else (package_name(data),)
    if has_version:
        yield from ((ConsulPin, {"family": family}) for family in ("deb", "rpm"))
    yield from ((InstalledPackage, {"manager": data["cdh_manager"], "package": package}) for package in packages)
    yield Content, {"package": package_name(data)}
    if applications_of(data) != () and not instructions_in(data).only_applications:
        yield LacksCompose, {}
    if installs_missing(data):
        yield FoundPrograms, {}
    yield consul_key.question(data)
    yield PlacedFiles, {"paths": operations.WRITTEN}
    yield HostSettings, {}
    yield IsApplied, {"paths": applied}
    yield Check, {}


def lacks_consul(data: dict[str, Any]) -> bool:
    """Return whether a host that is to run Consul would be left without it; asked before anything is changed."""
    if data["cdh_consul"] or consul.setting_of(data) or "consul" in data["cdh_may_break"] or host.state.is_executing:
        return False
    if any(str(package).partition("=")[0] == "consul" for package in data["cdh_extra_packages"]):
        return False
    have = operations.installed(data["cdh_manager"], package_name(data))
    if have.version or have.other:
        return False
    return not known(ConsulProgram)


def _require_readable(package: Path, family: str) -> None:
    """Refuse a package whose applications, risks and owners of secrets would stay unknown."""
    try:
        package_files(package, family)
    except ValueError as error:
        raise DeployError(str(error)) from None


def install(data: dict[str, Any]) -> OperationMeta:
    """Install the version from the repository, or the local package if the data name no repository."""
    manager, extra, name = data["cdh_manager"], tuple(data["cdh_extra_packages"]), package_name(data)
    # Steps may branch on this fact, because a host's package manager never changes.
    have = operations.installed(manager, name)
    family = have.family
    options = ("--without-compose",) if spares_compose(data) else ()
    if not data["cdh_repository_url"]:
        package = operations.local_package(data["cdh_packages"], family, name)
        _require_readable(package, family)
        version = package_version(package, family, name)
        return operations.install_local(
            package=str(package),
            version=version,
            extra=extra,
            manager=manager,
            package_name=name,
            options=options,
            name=INSTALL,
        )
    key = Path(data["cdh_repository_key"]).read_text()
    operations.text_file(path=KEY_FILES[family], text=key, name="Trust the archive's key")
    listed = find_other_channels(known(ListedSources), data["cdh_repository_url"]) if family == "deb" else ()
    wanted = [channel for channel in channels(data["cdh_channel"]) if channel not in listed]
    paths = {channel: source_file(family, channel, is_zypper=have.is_zypper) for channel in CHANNELS}
    for channel in wanted:
        text = source_text(family, data["cdh_repository_url"], channel, name)
        operations.text_file(path=paths[channel], text=text, name=f"Add the channel {channel}")
    left = tuple(path for channel, path in paths.items() if channel not in wanted)
    operations.absent(paths=left, name="Remove channels that are no longer named")
    return operations.install_version(
        version=data["cdh_version"], extra=extra, manager=manager, package_name=name, options=options, name=INSTALL
    )


@deploy("Consul Docker host, removed", data_defaults=DEFAULTS)
def consul_docker_host_removed(**arguments: object) -> None:
    """Remove the package and the files that a deploy has written; the arguments are those of consul_docker_host."""
    if faults := name_mistakes(host.name, given_data(arguments), arguments=arguments):
        raise InvalidDataError("\n".join(faults))
    data = host_data(**arguments)
    operations.settings_block(lines=(), name="Remove the settings")
    operations.remove(
        purge=data["cdh_purge"] is True,
        manager=data["cdh_manager"],
        package_name=package_name(data),
        name="Remove the package",
    )
    operations.absent(paths=tuple(map(secret_target, SECRETS)), name=f"Remove the secrets in {SECRETS_FOLDER}")
    operations.absent(paths=(*source_files(), *KEY_FILES.values()), name="Remove the repository")
