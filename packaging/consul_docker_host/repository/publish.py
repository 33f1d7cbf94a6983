"""Serve the tasks of ``inv repo``: publish dist/, promote or withdraw a version, and create keys."""

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say, stage, table
from consul_docker_host.core.versions import version_key
from consul_docker_host.core.workspace import Workspace, fresh_folder, only_one
from consul_docker_host.package.archive_sources import CHANNELS, DEFAULT_CHANNEL, KEY_NAME, TESTING
from consul_docker_host.package.plan import RepositoryPlan
from consul_docker_host.package.plans import make_keyring_plan
from consul_docker_host.repository.archive import EXTREPO, Published, change, check_channel, publish, served_folder
from consul_docker_host.repository.intake import Pool, packages_in
from consul_docker_host.repository.signing import Key, Signer, find_secret, make_key, new_key_hint, signer
from consul_docker_host.repository.site import changing_site
from consul_docker_host.settings.model import Settings

SOON = timedelta(days=180)
WARNING = """
{folder} holds the secret key of the archive, without a passphrase. Whoever has it can install anything on every host
that trusts it. Keep the directory off machines that build and test, and out of every checkout, image and backup that
others can read. Make one copy now, offline: if the key is lost, every host has to be changed.
"""


def unsigned() -> BuildError:
    """Return the error for settings that name no key."""
    reason = "repository.key_file: is empty, but a repository must be signed"
    return BuildError(reason, hint=f"{new_key_hint()} in the settings")


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """The options that every change of the repository has."""

    key: str = ""
    passphrase_file: str = ""
    site: str = ""


def read_options(read: Callable[[], Settings], access: Access, channel: str = "") -> Settings:
    """Return the settings that ``read`` gives; one BuildError has their mistakes and those of the options."""
    mistakes = Mistakes()
    with mistakes.collected():
        settings = read()
        if not settings.repository.key_file:
            raise unsigned()
    with mistakes.collected():
        if channel:
            check_channel(channel)
    with mistakes.collected():
        if access.key:
            find_secret(access.key)
    if access.passphrase_file and not Path(access.passphrase_file).is_file():
        mistakes.add(f"--passphrase-file {access.passphrase_file}: no such file")
    mistakes.refuse()
    return settings


@contextlib.contextmanager
def _changing(work: Workspace, settings: Settings, access: Access) -> Iterator[tuple[RepositoryPlan, Signer, Path]]:
    """Give the repository, its signer, and an empty directory for the new tree."""
    with only_one(work):
        plan = make_keyring_plan(settings, work)
        if plan is None:
            raise unsigned()
        repository = plan.repository
        passphrase = str(Path(access.passphrase_file).absolute()) if access.passphrase_file else ""
        with (
            signer(repository.key, str(repository.key_file), access.key, passphrase) as signing,
            changing_site(access.site, served_folder(work)),
            fresh_folder(work) as folder,
            stage("publishing"),
        ):
            yield repository, signing, Path(folder)


def publish_dist(
    work: Workspace, settings: Settings, access: Access, *, channel: str, with_consul: bool
) -> dict[str, Any]:
    """Add the packages of dist/ to a channel of dist/repository/, print its content and return it for programs."""
    has_candidate = any("~" in path.name for path in packages_in(work.dist, with_consul=False))
    wanted = channel or (TESTING if has_candidate else settings.repository.channel)
    with _changing(work, settings, access) as (repository, signing, folder):
        published = publish(work, repository, signing, folder, channel=wanted, with_consul=with_consul)
    for line in summary(work, published, wanted):
        say(line)
    if published.is_changed:
        say(f"{work.shown(served_folder(work))}/{EXTREPO}: the entry for Debian's extrepo")
    say(f"signed by {', '.join(signing_key.fingerprint for signing_key in signing.keys)}")
    for line in warnings(signing.keys, now=time.time()):
        say(line)
    if with_consul:
        say("contains Consul: for internal use only, its licence (BUSL) forbids publishing it")
    return {
        "version": 1,
        "path": str(served_folder(work)),
        "channel": wanted,
        "changed": published.is_changed,
        "added": list(published.added),
        "packages": {place: len(items) for place, items in published.items.items()},
        "signed_by": [signing_key.fingerprint for signing_key in signing.keys],
    }


def promote_version(work: Workspace, settings: Settings, access: Access) -> None:
    """Give the settings' version of testing to the hosts of stable."""
    step = partial(Pool.promote, package=settings.package.name, version=settings.package.version)
    with _changing(work, settings, access) as opened:
        published = change(work, *opened, step)
    for line in summary(work, published, DEFAULT_CHANNEL):
        say(line)


def withdraw_version(work: Workspace, settings: Settings, access: Access) -> None:
    """Take the settings' version out of both channels."""
    package = settings.package
    with _changing(work, settings, access) as opened:
        published = change(work, *opened, partial(Pool.withdraw, package=package.name, version=package.version))
    for name in published.added:
        say(f"withdrawn: {name}")
    stable = (item.version for item in published.items[f"apt/{DEFAULT_CHANNEL}"] if item.name == package.name)
    if newest := max(stable, key=version_key, default=""):
        say(f"to go back on a host that has it: apt-get install --allow-downgrades {package.name}={newest}")


def warnings(keys: Sequence[Key], *, now: float) -> Iterator[str]:
    """Yield a line for each key that hosts will soon refuse, because a new key needs time to reach all hosts."""
    for key in keys:
        if 0 < key.expires < now + SOON.total_seconds():
            remedy = f"{command()} repo.key --add makes the next one; hosts need time to get it"
            yield f"{key.fingerprint} expires on {key.end}: {remedy}"


def summary(work: Workspace, published: Published, channel: str) -> tuple[str, ...]:
    """Return the lines that list the new packages and the channels' sizes."""
    directory = work.shown(served_folder(work))
    if not published.is_changed:
        return (f"up to date: {directory}/ has not changed",)
    counts = [
        (name, *(str(len(published.items[f"{repository_type}/{name}"])) for repository_type in ("apt", "rpm")))
        for name in CHANNELS
    ]
    new = [f"new in {channel}: {name}" for name in published.added] or [f"nothing new in {channel}; indices refreshed"]
    return (*new, *table((f"{directory}/", "debs", "rpms"), counts))


def make_archive_key(work: Workspace, *, folder: str, add: bool) -> None:
    """Create a key of the archive in a directory outside the checkout, and print how to keep it."""
    if not folder:
        raise BuildError("--folder: is missing", hint="give a directory outside the checkout for the secret key")
    keys = make_key(work, Path(folder), add=add)
    rows = [(key.fingerprint, key.strength, key.end, key.user) for key in keys]
    for line in table(("key", "type", "expires", "user"), rows):
        say(line)
    say(WARNING.format(folder=folder))
    say(f'in the settings: [repository] key_file = "{Path(folder).absolute() / KEY_NAME}" (or a copy in the checkout:')
    say(f"it is public); next: {command()} build and {command()} repo --key {folder}")
