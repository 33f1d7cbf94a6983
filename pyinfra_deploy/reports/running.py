"""Describe what runs on a fleet: each application's hosts, health and images, and who deployed the package."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from consul_docker_host.core.report import table
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.record.history import History, Release
from pyinfra_deploy.remote.questions import ask_once

Row = Mapping[str, Any]
SHOWN_DIGITS = len("sha256:") + 12
NEW_TAG = "give each image a tag of its own, and deploy a package that names it"


def applications_as_json(states: Mapping[str, str]) -> list[Row]:
    """Return the current host's applications; their images are None if Docker has not answered."""
    images = images_in(ask_once("images.sh")) if states else {}
    return [
        {"name": name, "health": state, "images": None if images is None else images.get(name, [])}
        for name, state in states.items()
    ]


def images_in(output: Sequence[str]) -> dict[str, list[Row]] | None:
    """Return the images of each application: the name in the Compose file, Docker's ID, and digests in registries."""
    lines = [line.split() for line in output]
    if ["unknown"] in lines:
        return None
    digests = {words[1]: words[2:] for words in lines if words[:1] == ["image"]}
    images: dict[str, list[Row]] = {}
    for _, application, name, ident in sorted({tuple(words) for words in lines if words[:1] == ["container"]}):
        own = tuple(each.rpartition("@")[2] for each in digests.get(ident, ()))
        images.setdefault(application, []).append({"name": name, "id": ident, "digests": own})
    return images


def deploys_as_json(history: History | None) -> list[Row]:
    """Return a host's record, the oldest deploy first."""
    return [deploy_as_json(each, history) for each in history.releases] if history else []


def deploy_as_json(release: Release, history: History) -> Row:
    """Return one entry of a host's record."""
    return {
        "version": release.version,
        "digest": release.digest,
        "time": release.time,
        "who": release.who,
        "result": release.result,
        "is_rollback": release.is_rollback,
        "is_installed": release is history.current,
        "is_kept": bool(release.file),
    }


def application_lines(rows: Sequence[Row]) -> tuple[str, ...]:
    """Return the table of applications, with equal hosts together."""
    found = (
        ((each["name"], each["health"], image_names(each)), row["host"]) for row in rows for each in row["applications"]
    )
    cells = [(name, listed(hosts), health, images) for (name, health, images), hosts in sorted(grouped(found))]
    return ("", *table(("application", "hosts", "health", "image"), cells)) if cells else ()


def image_names(application: Row) -> str:
    """Return the images of an application's containers on one host."""
    if application["images"] is None:
        return "unknown"
    return ", ".join(dict.fromkeys(each["name"] for each in application["images"])) or "-"


def deploy_lines(rows: Sequence[Row]) -> tuple[str, ...]:
    """Return the table of the deploys that have installed the hosts' packages."""
    found = ((deploy_cells(each), row["host"]) for row in rows for each in row["deploys"] if each["is_installed"])
    cells = [(version, listed(hosts), *rest) for (version, *rest), hosts in grouped(found)]
    has_record = any(each["who"] for row in rows for each in row["deploys"])
    return ("", *table(("version", "hosts", "deployed at", "by", "result"), cells)) if has_record else ()


def deploy_cells(deploy: Row) -> tuple[str, str, str, str]:
    """Return the version, the time, the person and the result of a deploy."""
    if not deploy["who"]:
        return deploy["version"], "unknown", "unknown", "not recorded"
    result = f"{deploy['result']} (rollback)" if deploy["is_rollback"] else str(deploy["result"])
    return deploy["version"], deploy["time"], deploy["who"], result


def differing_images(rows: Sequence[Row]) -> list[Row]:
    """Return each name of an image that stands for different images, with the hosts of each."""
    variants: dict[str, list[tuple[set[str], Row, list[str]]]] = {}
    for host, image in images_of(rows):
        # One image has another ID with another architecture or image store, but the same digest in its registry.
        marks = {image["id"], *image["digests"]}
        known = variants.setdefault(image["name"], [])
        same = next((each for each in known if each[0] & marks), None)
        if same is None:
            known.append((marks, image, [host]))
        elif host not in same[2]:
            same[2].append(host)
    return [
        {"name": name, "images": [{"id": image["id"], "hosts": hosts} for _, image, hosts in known]}
        for name, known in variants.items()
        if len(known) > 1
    ]


def images_of(rows: Sequence[Row]) -> Iterator[tuple[str, Row]]:
    """Yield each image with its host."""
    for row in rows:
        for application in row["applications"]:
            yield from ((row["host"], image) for image in application["images"] or ())


def differing_image_lines(rows: Sequence[Row]) -> Iterator[str]:
    """Yield a warning for each name that stands for different images."""
    for each in differing_images(rows):
        places = "; ".join(f"{image['id'][:SHOWN_DIGITS]} on {listed(image['hosts'])}" for image in each["images"])
        yield f"warning: {each['name']} is not the same image everywhere: {places}"
        yield f"  {NEW_TAG}"
