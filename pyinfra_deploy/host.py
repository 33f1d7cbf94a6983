"""The deploy of a Consul Docker host, for import: ``from pyinfra_deploy.host import consul_docker_host``."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pyinfra.api.deploy import deploy
from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from pyinfra_deploy.facts import Extra, applied_paths, observe
from pyinfra_deploy.inventory import secret_data
from pyinfra_deploy.inventory.additions import COMPOSE, CONSUL
from pyinfra_deploy.inventory.content import package_files
from pyinfra_deploy.inventory.current import InvalidDataError, given_data, use_data
from pyinfra_deploy.inventory.data import (
    APPLICATIONS,
    DEFAULTS,
    NOT_SET,
    OPEN_GOSSIP,
    SECRETS,
    SECRETS_FOLDER,
    SECURE,
    SETTINGS,
    kept_secrets,
    mistakes,
    name_mistakes,
    package_name,
    secret_target,
    settings_lines,
)
from pyinfra_deploy.inventory.instructions import KEY, instructions_in
from pyinfra_deploy.operations import add_step
from pyinfra_deploy.remote import repository
from pyinfra_deploy.remote.questions import ask_once
from pyinfra_deploy.steps import application_secrets, applications, cluster, consul, consul_key, names, programs
from pyinfra_deploy.steps.cluster_kind import is_secure_by_host
from pyinfra_deploy.steps.files import plan_absence, plan_secret_file, plan_settings, plan_text_file
from pyinfra_deploy.steps.health import plan_apply, wait_until_healthy
from pyinfra_deploy.steps.old_package import refuse_old_package
from pyinfra_deploy.steps.package import local_package, plan_package, plan_removal


class MissingRoleError(DeployError):
    """The host runs a Consul server, and a deploy that takes it for a client may cost its cluster the quorum."""

    def __init__(self, *_: object) -> None:
        super().__init__('runs a Consul server, but has no cdh_role: set it to "server" in the inventory')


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
    data = use_data(given)
    observe(*extras_of(data))
    # `cdh deploy` has decided this for the whole cluster.
    if KEY not in host.data.dict() and is_secure_by_host(data):
        data = use_data(given | {SECURE: True})
    _refuse_unfit_host(data)
    needs = programs.needs_of(data)
    consul_key.renew(data)
    done = programs.install(data, needs)
    if CONSUL not in needs.programs:
        done += consul.install_and_pin(data)
    if data[APPLICATIONS] not in NOT_SET:
        done.append(applications.write_choice(data))
    # The installation starts or updates the applications, so it replaces their containers once, with the new secrets.
    done += application_secrets.write(data)
    if not instructions_in(given).without_package:
        done.append(_install_package(data))
    if COMPOSE not in needs.programs and applications.may_need_compose(data):
        add_step(names.COMPOSE, applications.plan_compose, data)
    done += _write_settings(data)
    if data[SECURE]:
        done.append(cluster.enter(data))
    add_step(names.APPLY, plan_apply, applied_paths(data), done)
    programs.finish_docker(data, needs)
    wait_until_healthy(data)


def extras_of(data: Mapping[str, Any]) -> Iterator[Extra]:
    """Yield the further members of a host's state that the steps need."""
    yield from ("content", "key", "unapplied", "check")
    if not data["cdh_role"]:
        yield "runs_server"
    if data["cdh_consul"] or consul.setting_of(data):
        yield "consul"
    if applications.may_need_compose(data):
        yield "lacks_compose"


def _refuse_unfit_host(data: dict[str, Any]) -> None:
    """Raise a DeployError before the first step, if the host cannot become what its data describe."""
    refuse_old_package(data)
    applications.note_states()
    if not data["cdh_role"] and observe("runs_server").runs_server:
        raise MissingRoleError
    if data[SECURE]:
        cluster.require_fit(data)
    application_secrets.require_fit(data)


def _install_package(data: Mapping[str, Any]) -> OperationMeta:
    """Install the version from the repository, or the local package if the data name no repository."""
    options = ("--without-compose",) if programs.spares_compose(data) else ()
    if data["cdh_repository_url"]:
        _add_repository(data)
        return add_step(names.INSTALL, plan_package, data, options, None)
    # Steps may branch on the family, because a host's package manager never changes.
    family = observe().package.family
    package = local_package(data["cdh_packages"], family, package_name(data))
    try:
        # Otherwise its applications, risks and owners of secrets would stay unknown.
        package_files(package, family)
    except ValueError as error:
        raise DeployError(str(error)) from None
    return add_step(names.INSTALL, plan_package, data, options, package)


def _add_repository(data: Mapping[str, Any]) -> None:
    have, url = observe().package, data["cdh_repository_url"]
    key = Path(data["cdh_repository_key"]).read_text()
    add_step("Trust the archive's key", plan_text_file, repository.KEY_FILES[have.family], key)
    listed = repository.find_other_channels(ask_once("listed.sh"), url) if have.family == "deb" else ()
    wanted = [channel for channel in repository.channels(data["cdh_channel"]) if channel not in listed]
    paths = {each: repository.source_file(have.family, each, is_zypper=have.is_zypper) for each in repository.CHANNELS}
    for channel in wanted:
        text = repository.source_text(have.family, url, channel, package_name(data))
        add_step(f"Add the channel {channel}", plan_text_file, paths[channel], text)
    left = [path for channel, path in paths.items() if channel not in wanted]
    add_step("Remove channels that are no longer named", plan_absence, left)


def _write_settings(data: Mapping[str, Any]) -> Iterator[OperationMeta]:
    """Add the steps for the host's settings, and for the secrets of Consul that they name."""
    for name in filter(data.get, SECRETS):
        target = secret_target(name)
        yield add_step(f"Write {Path(target).name}", plan_secret_file, target, str(data[name]))
    kept = kept_secrets(data)
    keys = tuple(SECRETS[name] for name in kept)
    # Without a key, a host that loses this line would lose its cluster as well.
    keys += (SETTINGS[OPEN_GOSSIP],) if kept else ()
    yield add_step(names.SET, plan_settings, settings_lines(data), keys)
    removed = [secret_target(name) for name in SECRETS if not data[name] and name not in kept]
    yield add_step("Remove secrets that are no longer named", plan_absence, removed)


@deploy("Consul Docker host, removed", data_defaults=DEFAULTS)
def consul_docker_host_removed(**arguments: object) -> None:
    """Remove the package and the files that a deploy has written; the arguments are those of consul_docker_host."""
    given = given_data(arguments)
    if faults := name_mistakes(host.name, given, arguments=arguments):
        raise InvalidDataError("\n".join(faults))
    data = use_data(given)
    add_step("Remove the settings", plan_settings, ())
    add_step("Remove the package", plan_removal, data)
    add_step(f"Remove the secrets in {SECRETS_FOLDER}", plan_absence, list(map(secret_target, SECRETS)))
    add_step("Remove the repository", plan_absence, [*repository.source_files(), *repository.KEY_FILES.values()])
