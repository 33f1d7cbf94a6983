"""What the test labs would use of the cache today, as JSON for `./inv cache`; with --prune, former images are removed.

`tools/runner/cache.py` starts it as a program, because the builder does not import the tests.
"""

import contextlib
import json
import re
import sys
from collections.abc import Iterator
from datetime import datetime
from typing import Any

import docker
from docker.errors import APIError

from consul_docker_host.core.architectures import ARCHITECTURES
from consul_docker_host.core.workspace import ROOT, content_key
from consul_docker_host.testbed.bases import docker_recipe
from consul_docker_host.testbed.distributions import Family, read_distributions
from consul_docker_host.testbed.engine import OwnEngine, answering, running_engine
from consul_docker_host.testbed.images import (
    KEPT,
    REPOSITORY,
    SSHD,
    Recipe,
    bare_recipe,
    last_use,
    name_of,
    system_recipe,
)
from consul_docker_host.testbed.rpm import rpm_recipe
from consul_docker_host.testbed.smoke import WITH_DOCKER
from consul_docker_host.testbed.tools import LAST_RELEASE
from tests.clients.hosts import RECIPE as WITH_CLIENTS
from tests.repository.client import client_recipe
from tests.support.containers import acme, application, database
from tests.support.containers.settled import is_committed
from tests.support.first_boot.guests import cloud_disk_name
from tests.support.machines.disk import disk_name
from tests.support.machines.musl import program_name
from tests.support.machines.snapshot import current_keys
from tests.support.pipelines.systems import SLIM
from tests.support.programs import conda, docker_release, podman_release, promtool, pythons, tailscale
from tests.support.programs.registrator import standin_name

# What scenarios have in their hosts beside the system; a recipe that is missing here is listed as unknown, and kept.
MORE: tuple[tuple[str, ...], ...] = ((), SSHD, (*SSHD, "python3"), ("cloud-init",))
KEYS_VERSION = "2"  # of tests/repository/site.py
# NAME-KEY of the base, then -NAME-KEY of each image that was made from it.
TAG = re.compile(rf"{REPOSITORY}:(?P<name>.+?)-(?P<key>[0-9a-f]{{12}})(?P<derived>-.+)?")
DAY = 86400.0


def recipes() -> Iterator[Recipe]:
    """Yield every recipe that mmdebstrap makes a base of."""
    yield WITH_DOCKER
    yield from application.RECIPES.values()
    yield acme.PARTS
    yield database.PARTS
    yield SLIM
    yield WITH_CLIENTS
    for distribution in read_distributions():
        if not distribution.suite:
            continue
        make = rpm_recipe if distribution.family is Family.RPM else system_recipe
        yield from (make(distribution, *more) for more in MORE)
        if distribution.family is Family.DEB:
            yield bare_recipe(distribution)
            yield client_recipe(distribution)
            yield docker_recipe(distribution)


def source_key(name: str) -> str:
    """Return the key of a program that tests/image builds from its pinned source."""
    folder = ROOT / "tests" / "support" / "programs" / name
    return content_key([path.read_bytes() for path in sorted(folder.iterdir())])[:12]


def sections() -> dict[str, dict[str, Any]]:
    """Return what each section of the cache would be asked for today."""
    debians = [each for each in read_distributions() if each.suite and each.family is Family.DEB]
    disks = [name(each) for each in debians for name in (disk_name, cloud_disk_name)]
    return {
        **{program.name: {"current": [program.cached_name()], "is_all": True} for program in conda.PROGRAMS},
        pythons.NAME: {"current": [*map(pythons.cached_name, (pythons.OLDEST, pythons.NEWEST))], "is_all": True},
        promtool.NAME: {"current": [promtool.cached_name()], "is_all": True},
        "bolt-writer": {"current": [source_key("bolt-writer")], "is_all": True},
        "cloud-init": {"current": ["library"], "is_all": True},
        "docker": {"current": [docker_release.folder_name()], "is_all": True},
        "ignition-source": {"current": [source_key("ignition-source")], "is_all": True},
        "images": {"current": [*(f"{recipe.name}-{recipe.key}.tar" for recipe in recipes()), "used"], "is_all": False},
        "podman": {"current": [*map(podman_release.folder_name, podman_release.SUITES)], "is_all": True},
        "registrator": {"current": [*map(standin_name, ("", *ARCHITECTURES.values()))], "is_all": True},
        "releases": {"current": [LAST_RELEASE], "is_all": True},
        "selinux": {"current": ["unpacked"], "is_all": True},
        "tailscale-source": {"current": [tailscale.program_name()], "is_all": True},
        "repository-keys": {"current": [KEYS_VERSION], "is_all": True},
        "vm": {"current": [*disks, program_name(), *current_keys()], "is_all": False},
    }


def images(client: docker.DockerClient) -> list[dict[str, Any]]:
    """Return the engine's images of the tests with their states."""
    found: list[dict[str, Any]] = []
    for image in client.images.list(name=REPOSITORY):
        made = datetime.fromisoformat(str(image.attrs["Created"])).timestamp()
        size = int(image.attrs["Size"])
        found += [{"tag": tag, "size": size, "used": max(made, last_use(tag))} for tag in image.tags]
    states = states_of({str(one["tag"]): float(one["used"]) for one in found})
    return [one | {"state": states[str(one["tag"])]} for one in sorted(found, key=lambda one: str(one["tag"]))]


def states_of(tags: dict[str, float]) -> dict[str, str]:
    """Return the state of each image by its tag, given when each was last used.

    A derived image is of the same kind as those with the same parent and name; it is outdated when its base is, or
    when another of its kind was used a day later. So is an image whose recipe is not known here. Of those that were
    made of a host the last used ones are current, since checkouts of several versions have a package each.
    """
    current = {recipe.tag for recipe in recipes()}
    names = {recipe.name for recipe in recipes()}
    newest: dict[str, float] = {}
    for tag, used in tags.items():
        newest[kind_of(tag)] = max(newest.get(kind_of(tag), 0.0), used)
    by_use: dict[str, list[str]] = {}
    for tag in sorted(tags, key=lambda tag: -tags[tag]):
        by_use.setdefault(name_of(tag), []).append(tag)
    states = {}
    for tag, used in tags.items():
        found = TAG.fullmatch(tag)
        is_former = newest[kind_of(tag)] - used > DAY
        if found and is_committed(found["name"]):
            is_kept = tag in by_use[name_of(tag)][:KEPT]
            states[tag] = "current" if is_kept and not is_former else "outdated"
        elif not found or found["name"] not in names:
            states[tag] = "outdated" if is_former else "unknown"
        elif f"{REPOSITORY}:{found['name']}-{found['key']}" not in current:
            states[tag] = "outdated"
        else:
            states[tag] = "outdated" if found["derived"] and is_former else "current"
    # What is made from a former image is of no use either.
    former = [tag for tag, state in states.items() if state == "outdated"]
    return {
        tag: "outdated" if any(tag.startswith(f"{each}-") for each in former) else state
        for tag, state in states.items()
    }


def kind_of(tag: str) -> str:
    """Return a tag without its last key."""
    return re.sub(r"-[0-9a-f]{12}$", "", tag)


def remove_outdated(client: docker.DockerClient) -> None:
    """Remove what is outdated; the engine itself refuses what a container uses."""
    outdated = [str(each["tag"]) for each in images(client) if each["state"] == "outdated"]
    # The longest name first: an image is made from those whose names it begins with.
    for tag in sorted(outdated, key=len, reverse=True):
        with contextlib.suppress(APIError):
            client.images.remove(tag)


def main() -> None:
    """Print the answers."""
    found: list[dict[str, Any]] = []
    if "--prune" in sys.argv[1:]:
        with running_engine() as client:
            remove_outdated(client)
            found = images(client)
    elif client_now := answering(None) or OwnEngine().client():
        found = images(client_now)
        client_now.close()
    print(json.dumps({"sections": sections(), "images": found}))


if __name__ == "__main__":
    main()
