"""Call Docker Compose for an application, and give its services our DNS and labels."""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Iterator
from typing import Any

from host_program.applications import compose_files
from host_program.applications.project import Application, Service, read_list
from host_program.system.files import read_text, replace_file
from host_program.system.output import PROGRAM, Failure, say, shorten
from host_program.system.process import Done, run

DIGEST = f"{PROGRAM}.digest"
SECONDS, UP_SECONDS, PULL_SECONDS = 60, 900, 3600
UNSET = re.compile(r'The \\?"(\w+)\\?" variable is not set|required variable (\w+) is missing')
# Compose quotes the line that it cannot read, which may have a secret.
UNREADABLE = re.compile(r"failed to (?:read|load) \S*/\.env: (line \d+)?")
Config = dict[str, Any]


class StartError(Failure):
    """The reason why an application's containers were not started, with its remedy."""

    def __init__(self, reason: str, remedy: str) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason, self.remedy = reason, remedy


def call(application: Application, *words: str, directory: str = "", seconds: float = SECONDS) -> Done:
    """Run Compose with the project's files in ``directory``; without one, it knows only the containers."""
    argv = ["docker", "compose", "--ansi=never", f"--project-name={application.name}"]
    if directory:
        files = compose_files.choose(os.listdir(application.host.path(application.shipped)))
        argv += [f"--project-directory={directory}", *(f"--file={directory}/{name}" for name in files)]
    return run(*argv, *words, seconds=seconds, directory="/")


def last_line(done: Done) -> str:
    """Return why a command of Docker has failed."""
    return shorten(done.err.strip().rpartition("\n")[2]) or f"docker exited with {done.code}"


def read_config(application: Application, directory: str) -> Config:
    """Return the project as Compose resolves it. The result has secrets."""
    done = call(application, "config", "--format=json", directory=directory)
    secrets, again = application.secrets, f"then: {PROGRAM} apply"
    if unset := sorted({"".join(names) for names in UNSET.findall(done.err)}):
        remedy = f"write {unset[0]}=VALUE into {secrets} (mode 0600), {again}"
        raise StartError(f"the variable {', '.join(unset)} has no value", remedy)
    if done.is_ok:
        config: Config = json.loads(done.out)
        return config
    if not run("docker", "compose", "version", seconds=SECONDS).is_ok:
        raise StartError("Docker Compose 2 is not installed", _how_to_install(application))
    if f"{directory}/.env" in done.err and not os.path.exists(f"{directory}/.env"):
        raise StartError(f"it reads .env, and {secrets} is missing", f"create that file with mode 0600, {again}")
    if unreadable := UNREADABLE.search(done.err):
        raise StartError(f"{secrets}: {unreadable[1] or 'a line'} is not NAME=VALUE", f"correct it, {again}")
    reason = last_line(done).replace(directory, application.shipped)
    raise StartError(f"Compose refuses the project: {reason}", "correct it, and install the new package")


def _how_to_install(application: Application) -> str:
    system = read_text(application.host.path("/etc/os-release"))
    if os.path.exists(application.host.path("/usr/share/doc/docker.io")) and "bookworm" not in system:
        return f"apt-get install {'docker-compose-v2' if 'ID=ubuntu' in system else 'docker-compose'}"
    return "install docker-compose-plugin from Docker's repository: https://docs.docker.com/compose/install/linux/"


def get_images(application: Application, directory: str, config: Config) -> dict[str, str]:
    """Pull what is missing or has pull_policy "always", and return the ID of each service's image.

    Compose's own "missing" asks the registry for the tag "latest", which a preloaded host may not reach.
    """
    idents = {}
    for name, service in config["services"].items():
        image, policy = service["image"], service.get("pull_policy")
        ident, reason = _image_id(image), 'pull_policy is "never"'
        if policy == "always" or (not ident and policy != "never"):
            say(f"pulling {image}")
            reason = last_line(call(application, "pull", "--quiet", name, directory=directory, seconds=PULL_SECONDS))
            ident = _image_id(image)
        if not ident:
            remedy = f"correct the image's name, or as root: docker login REGISTRY; to try it: docker pull {image}"
            raise StartError(f"the image {image} cannot be pulled: {reason}", remedy)
        idents[name] = ident
    return idents


def _image_id(image: str) -> str:
    return run("docker", "image", "inspect", "--format={{.Id}}", image, seconds=SECONDS).out.strip()


def describe(application: Application, directory: str, config: Config, images: dict[str, str]) -> dict[str, Service]:
    """Return the services. Compose does not notice a changed file that is mounted, so the digest has those too."""
    files = read_list(application.host.path(f"{application.shipped}.files"))
    needs = [pair for each in config["services"].values() for pair in (each.get("depends_on") or {}).items()]
    awaited = {name for name, need in needs if need.get("condition") == "service_completed_successfully"}
    services = {}
    for name, service in config["services"].items():
        used = [config[kind][each["source"]] for kind in ("configs", "secrets") for each in service.get(kind) or ()]
        used += [config["networks"][network] for network in service.get("networks") or ()]
        sources = [*(each.get("source") for each in service.get("volumes") or ()), *(each.get("file") for each in used)]
        tops = tuple(f"{source}/" for source in sources if f"{source}/".startswith(f"{directory}/"))
        mounted = {path: entry for path, entry in files.items() if f"{directory}/{path}/".startswith(tops)}
        parts = [service, used, mounted, images[name], application.host.built_in.address]
        may_end = str(service.get("restart")).startswith(("no", "on-failure")) and not service.get("ports")
        services[name] = Service(
            digest=hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest(),
            replicas=service.get("scale", (service.get("deploy") or {}).get("replicas", 1)),
            is_job=may_end or name in awaited,
        )
    return services


def dependents(config: Config, names: set[str]) -> set[str]:
    """Return these services with all that depend on them, which Compose may stop while it replaces them."""
    more = {name for name, each in config["services"].items() if names.intersection(each.get("depends_on") or ())}
    return names if more <= names else dependents(config, names | more)


def up(application: Application, config: Config, services: dict[str, Service]) -> None:
    """Start the containers that are missing, and replace those that differ."""
    directory = application.host.path(application.directory)
    additions = {name: dict(_additions(application, config["services"][name], each)) for name, each in services.items()}
    replace_file(f"{directory}.override.json", json.dumps({"services": additions}).encode())
    words = (f"--file={directory}.override.json", "up", "--detach", "--remove-orphans", "--pull=never", "--no-build")
    done = call(application, *words, directory=directory, seconds=UP_SECONDS)
    if not done.is_ok:
        raise StartError(f"Compose cannot start it: {last_line(done)}", f"journalctl -u {application.unit}")


def _additions(application: Application, given: Config, service: Service) -> Iterator[tuple[str, object]]:
    yield "labels", {DIGEST: service.digest}
    if not given.get("dns") and given.get("network_mode", "bridge") in {"bridge", "default"}:
        yield "dns", [application.host.built_in.address]
