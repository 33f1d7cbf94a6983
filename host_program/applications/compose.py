"""Call Docker Compose for an application, and give its services our DNS and labels."""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Iterator
from typing import Any

from host_program import state
from host_program.applications import compose_files, pulled_images, variables
from host_program.applications.project import Application, Difference, Service, read_list
from host_program.containers import large_logs
from host_program.system.files import read_text, replace_file
from host_program.system.output import FOREIGN_LIMIT, PROGRAM, Failure, clean, say
from host_program.system.process import Done, run

DIGEST = f"{PROGRAM}.digest"
# `up` lasts as long as the jobs that it awaits, and a migration may take hours.
SECONDS, UP_SECONDS, PULL_SECONDS = 60, 86400, 3600
STOP_SECONDS = 900
UNSET = re.compile(r'The \\?"(\w+)\\?" variable is not set|required variable (\w+) is missing')
# Compose quotes the line that it cannot read, which may have a secret.
UNREADABLE = re.compile(r"failed to (?:read|load) \S*/\.env: (line \d+)?")
NO_IMAGE = re.compile("no such (image|object)|not known|invalid reference", re.IGNORECASE)
_NO_SPACE = "no space left|quota exceeded"
_UNREACHABLE = "make the registry reachable from this host"
# The remedy for a failed pull, by words of Docker's message.
PULL_REMEDIES = (
    (_NO_SPACE, f"free disk space: {PROGRAM} check names a full disk, and docker system df counts images and volumes"),
    ("toomanyrequests|rate limit", "wait for the registry's limit to end, or as root: docker login REGISTRY"),
    ("x509|certificate|HTTP response to HTTPS", "put the registry's CA into /etc/docker/certs.d/REGISTRY/ca.crt"),
    (
        "dial tcp|no such host|timed out|timeout|deadline exceeded|connection re|unreachable|status:? 5\\d\\d|proxy",
        _UNREACHABLE,
    ),
    ("no matching manifest|platform", "push the image for this host's architecture"),
    ("manifest unknown|not found", "correct the image's name or tag, or push it"),
    ("", "correct the image's name, or as root: docker login REGISTRY"),
)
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
        files = compose_files.choose(read_list(application.host.path(f"{application.shipped}.files")))
        argv += [f"--project-directory={directory}", *(f"--file={directory}/{name}" for name in files)]
    return run(*argv, *words, seconds=seconds, directory="/")


def last_line(done: Done) -> str:
    """Return why a command of Docker has failed."""
    line = clean(done.err.strip().rpartition("\n")[2])
    # Docker wraps an error in each layer, so the cause is at the end.
    shown = line if len(line) <= FOREIGN_LIMIT else f"{line[:100]} ... {line[105 - FOREIGN_LIMIT :]}"
    return shown or f"docker exited with {done.code}"


def reason_of(application: Application, done: Done) -> str:
    """Return the same without secrets."""
    return last_line(done._replace(err=variables.without_values(application, done.err, only_secrets=True)))


def docker(application: Application, *words: str, seconds: float = SECONDS) -> str:
    """Return the output of a command of Docker; raise StartError if it fails, because its answer is then unknown."""
    done = run("docker", *words, seconds=seconds)
    if not done.is_ok:
        raise StartError(f"docker {words[0]} has failed: {reason_of(application, done)}", f"see {PROGRAM} check")
    return done.out


def read_config(application: Application, directory: str) -> Config:
    """Return the project as Compose resolves it. The result has secrets."""
    done = call(application, "config", "--format=json", directory=directory)
    secrets, again = application.secrets, f"then: {PROGRAM} apply"
    if unset := sorted({"".join(names) for names in UNSET.findall(done.err)}):
        if used := variables.in_project(application, unset):
            raise unset_error(application, used)
        line = variables.line_with(application, unset)
        where = f"{secrets}:{line}: the value" if line else "a value in an env_file"
        raise StartError(f"{where} has a $, which begins a variable", f"put the value in single quotes, {again}")
    if done.is_ok:
        return _usable(application, json.loads(done.out))
    if not run("docker", "compose", "version", seconds=SECONDS).is_ok:
        raise StartError("Docker Compose 2 is not installed", _how_to_install(application))
    if f"{directory}/.env" in done.err and not os.path.exists(f"{directory}/.env"):
        raise StartError(f"it reads .env, and {secrets} is missing", f"create that file with mode 0600, {again}")
    if unreadable := UNREADABLE.search(done.err):
        line = variables.line_in_secrets(application, int(unreadable[1].split()[1])) if unreadable[1] else 0
        remedy = f"correct it, and put a value with a $ in single quotes, {again}"
        raise StartError(f"{secrets}: {f'line {line}' if line else 'a line'} is not NAME=VALUE", remedy)
    done = done._replace(err=variables.without_values(application, done.err))
    reason = last_line(done).replace(directory, application.shipped)
    raise StartError(f"Compose refuses the project: {reason}", "correct it, and install the new package")


def unset_error(application: Application, names: list[str]) -> StartError:
    """Return the error for variables that have no value."""
    remedy = f"write {names[0]}=VALUE into {application.secrets} (mode 0600), then: {PROGRAM} apply"
    return StartError(f"the variable {', '.join(names)} has no value", remedy)


def _usable(application: Application, config: Config) -> Config:
    """Return the project, unless the host's variables have chosen services that cannot run here."""
    remedy = f"correct the package, or COMPOSE_PROFILES in {application.secrets}"
    if not config.get("services"):
        raise StartError("it has no service that starts", remedy)
    for name, service in config["services"].items():
        if not service.get("image") or service.get("pull_policy") == "build":
            raise StartError(f"the service {name} needs an image, because hosts build none", remedy)
    return config


def resolve(application: Application, directory: str, environment: dict[str, str | None]) -> dict[str, str | None]:
    """Return what Compose makes of a service's `environment`; None is the variable of that name, if it is set."""
    text = json.dumps({"services": {"probe": {"image": "probe", "environment": environment}}})
    options = (f"--project-name={application.name}", f"--project-directory={directory}", "--file=-")
    done = run("docker", "compose", *options, "config", "--format=json", text=text, seconds=SECONDS, directory="/")
    if not done.is_ok:
        raise StartError(f"Compose cannot read {application.secrets}", f"correct it, then: {PROGRAM} apply")
    values = json.loads(done.out)["services"]["probe"].get("environment") or {}
    return {name: values.get(name) and values[name].replace("$$", "$") for name in environment}


def _how_to_install(application: Application) -> str:
    system = read_text(application.host.path("/etc/os-release"))
    if os.path.exists(application.host.path("/usr/share/doc/docker.io")) and "bookworm" not in system:
        return f"apt-get install {'docker-compose-v2' if 'ID=ubuntu' in system else 'docker-compose'}"
    return "install docker-compose-plugin from Docker's repository: https://docs.docker.com/compose/install/linux/"


def pull_images(application: Application, directory: str, config: Config) -> tuple[dict[str, str], list[Difference]]:
    """Pull what is missing or has pull_policy "always"; return each image's ID, and the pulls that left an older one.

    Compose's own "missing" asks the registry for the tag "latest", which a preloaded host may not reach.
    """
    idents, differences = {}, []
    for name, service in config["services"].items():
        policy = service.get("pull_policy")
        for image in _images_of(service):
            before = idents[image] = _image_id(image)
            if policy == "always" or (policy != "never" and not before):
                say(f"pulling {image}")
                done = (
                    call(application, "pull", "--quiet", name, directory=directory, seconds=PULL_SECONDS)
                    if image == service["image"]
                    else run("docker", "pull", "--quiet", image, seconds=PULL_SECONDS)
                )
                idents[image] = _image_id(image)
            else:
                done = Done(0, "", 'pull_policy is "never"')
            advice = _pull_remedy(application, done.err)
            reason = f"the image {image} cannot be pulled: {reason_of(application, done)}"
            if not idents[image]:
                raise StartError(reason, f"{advice}; to try it: docker pull {image}")
            if idents[image] != before:
                pulled_images.note(application, image, idents[image])
            if not done.is_ok:
                again = f"{advice}, then: systemctl restart {application.unit}"
                differences.append(Difference(f"{name} runs the image that this host had, because {reason}", again))
    return idents, differences


def _pull_remedy(application: Application, error: str) -> str:
    if re.search(_NO_SPACE, error, re.IGNORECASE):
        data_root = run("docker", "info", "--format={{.DockerRootDir}}", seconds=SECONDS).out.strip()
        if log := large_logs.find(application.host, data_root):
            return f"{log.text}; {log.remedy}"
    remedy = next(text for pattern, text in PULL_REMEDIES if re.search(pattern, error, re.IGNORECASE))
    if remedy != _UNREACHABLE:
        return remedy
    proxy = run("docker", "info", "--format={{.HTTPSProxy}}", seconds=SECONDS).out.strip().rpartition("@")[2]
    return f"{remedy} (Docker's proxy: {proxy or 'none'}; see https://docs.docker.com/engine/daemon/proxy/)"


def _images_of(service: Config) -> list[str]:
    """Return a service's image, then those of its hooks and of its mounts."""
    hooks = (each.get("image") for each in service.get("pre_start") or ())
    mounts = (each.get("source") for each in service.get("volumes") or () if each.get("type") == "image")
    return list(dict.fromkeys(filter(None, (service["image"], *hooks, *mounts))))


def _image_id(image: str) -> str:
    """Return the ID of an image; empty if the host lacks it, or if its name is wrong, which the pull explains."""
    done = run("docker", "image", "inspect", "--format={{.Id}}", image, seconds=SECONDS)
    if not done.is_ok and not NO_IMAGE.search(done.err):
        reason = f"Docker does not say whether it has the image {image}: {last_line(done)}"
        raise StartError(reason, f"see {PROGRAM} check")
    return done.out.strip()


def describe(
    application: Application,
    directory: str,
    config: Config,
    images: dict[str, str],
    files: dict[str, str] | None = None,
) -> dict[str, Service]:
    """Return the services. Compose does not notice a changed file that is mounted, so the digest has those too.

    ``files`` is the list of what the package installs. Containers of release 0.4.0 have this digest as their label,
    so a change of its parts would replace them.
    """
    files = read_list(application.host.path(f"{application.shipped}.files")) if files is None else files
    awaited, services = awaited_jobs(config), {}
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


def awaited_jobs(config: Config) -> set[str]:
    """Return the services whose successful end another one waits for."""
    needs = [pair for each in config["services"].values() for pair in (each.get("depends_on") or {}).items()]
    return {name for name, need in needs if need.get("condition") == "service_completed_successfully"}


def dependents(config: Config, names: set[str]) -> set[str]:
    """Return these services with all that depend on them, which Compose may stop while it replaces them."""
    more = {name for name, each in config["services"].items() if names.intersection(each.get("depends_on") or ())}
    return names if more <= names else dependents(config, names | more)


def up(application: Application, config: Config, services: dict[str, Service]) -> None:
    """Start the containers that are missing, and replace those that differ."""
    directory = application.host.path(application.directory)
    additions = {name: dict(_additions(application, config["services"][name], each)) for name, each in services.items()}
    override = application.host.path(state.APPLICATION_OVERRIDE(application.name))
    replace_file(override, json.dumps({"services": additions}).encode())
    words = (f"--file={override}", "up", "--detach", "--remove-orphans", "--pull=never", "--no-build")
    done = call(application, *words, directory=directory, seconds=UP_SECONDS)
    if not done.is_ok:
        raise StartError(
            f"Compose cannot start it: {reason_of(application, done)}", f"journalctl -u {application.unit}"
        )


def _additions(application: Application, given: Config, service: Service) -> Iterator[tuple[str, object]]:
    yield "labels", {DIGEST: service.digest}
    # See additions.py.
    yield from json.loads(service.digest.partition(" ")[2] or "{}").items()
    if not given.get("dns") and given.get("network_mode", "bridge") in {"bridge", "default"}:
        yield "dns", [application.host.built_in.address]
