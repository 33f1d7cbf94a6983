"""Choose the label of each service. Compose replaces a container whose label differs, and no other."""

from __future__ import annotations

import hashlib
import json
import os
from typing import NamedTuple

from host_program.applications import additions, compose, secrets, serving
from host_program.applications.compose import Config
from host_program.applications.project import Application, Service
from host_program.applications.secrets import Secret
from host_program.containers.registrar import engine, held

# These keys say how many containers start, and when; a container is not made of them.
NOT_INPUTS = ("build", "depends_on", "develop", "profiles", "pull_policy", "pull_refresh_after", "scale")


class Version(NamedTuple):
    """What is to run: the project in ``preview``, the IDs of its images, the package's files, and its secrets.

    ``miscopied`` are the files that the containers have got with another content than their labels say.
    """

    preview: str
    config: Config
    images: dict[str, str]
    files: dict[str, str]
    secrets: dict[str, list[Secret]]
    miscopied: dict[str, str]


class Choice(NamedTuple):
    """The ``services`` with their labels, those whose containers may be stopped, and what to remember of each."""

    services: dict[str, Service]
    disturbed: set[str]
    known: dict[str, list[str]]


def choose(
    application: Application, version: Version, known: dict[str, list[str]], containers: list[serving.Container]
) -> Choice:
    """Keep the label of each service whose inputs are those that are ``known``, and give the others a new one."""
    preview, config = version.preview, version.config
    images = {name: version.images[service["image"]] for name, service in config["services"].items()}
    described = compose.describe(application, preview, config, images, version.files)
    bare = compose.describe(application, preview, _only_inputs(config), images, version.files)
    as_copied = compose.describe(application, preview, config, images, version.files | version.miscopied)
    networks = (config.get("networks") or {}).items()
    missing = {key for key, each in networks if not engine.look_up(application.host, f"/networks/{each['name']}")}
    choice = Choice({}, set(), {})
    for name, service in described.items():
        own = [each for each in containers if serving.label(each, held.SERVICE) == name]
        inputs = hashlib.sha256(json.dumps([bare[name].digest, version.secrets[name]]).encode()).hexdigest()
        description, former_inputs, label = known.get(name) or (service.digest, "", service.digest)
        if name in known:
            is_same = inputs == former_inputs
        else:
            is_same = all(secrets.is_in(each, secret, preview) for each in own for secret in version.secrets[name])
        # A stopped container cannot start once its network has been removed.
        is_cut_off = bool(own and missing.intersection(config["services"][name].get("networks") or ()))
        is_unfit = is_cut_off or as_copied[name] != service
        if is_unfit or not is_same:
            # Everybody with access to Docker reads a label, so it must not be a digest of a secret.
            label = os.urandom(32).hex() if is_unfit or version.secrets[name] else service.digest
        choice.services[name] = service._replace(digest=label)
        choice.known[name] = [service.digest, inputs, label]
        # Compose may stop a container for a change that leaves its label, such as a smaller scale.
        if own and description != service.digest:
            choice.disturbed.add(name)
    present = {(serving.label(each, held.SERVICE), serving.label(each, compose.DIGEST)) for each in containers}
    choice.services.update(additions.extend_labels(application, config, choice.services, present))
    wanted = {(name, service.digest) for name, service in choice.services.items()}
    choice.disturbed.update(name for name, _ in present - wanted)
    return choice


def _only_inputs(config: Config) -> Config:
    """Return the project without NOT_INPUTS.

    A network's definition stays an input: Compose 5.5 connects a container to the new network without its aliases.
    """
    services = {}
    for name, service in config["services"].items():
        deploy = {key: value for key, value in (service.get("deploy") or {}).items() if value and key != "replicas"}
        services[name] = {key: value for key, value in service.items() if key not in NOT_INPUTS} | {"deploy": deploy}
    return config | {"services": services}
