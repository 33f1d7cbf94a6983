"""The keys that Compose knows, and the kinds of their values. Rarely used mappings are not looked into.

https://docs.docker.com/reference/compose-file/
"""

import difflib
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from consul_docker_host.compose.document import Value
from consul_docker_host.core.errors import BuildError


@dataclass(frozen=True)
class Shape:
    """The ``kinds`` that a value may have, with the shape of ``each`` item of a list.

    A mapping has only ``keys``, or any keys with such ``values``. A string matches ``pattern``, as ``example`` does.
    """

    kinds: str
    keys: Mapping[str, Shape] | None = None
    values: Shape | None = None
    each: Shape | None = None
    pattern: str = ""
    example: str = ""


class UnknownKeyError(BuildError):
    """A key that is a mistake, or newer than these shapes."""


def _all(names: str, shape: Shape) -> dict[str, Shape]:
    return dict.fromkeys(names.split(), shape)


def _choice(words: str, pattern: str = "") -> Shape:
    return Shape("string", pattern=pattern or "|".join(words.split()), example=", ".join(words.split()))


ANY = Shape("string number boolean list mapping empty")
STRING, NUMBER, FLAG = Shape("string"), Shape("number string"), Shape("boolean string")
MAPPING = Shape("mapping")
STRINGS, ONE_OR_MORE = Shape("list", each=STRING), Shape("string list", each=STRING)
PAIRS = Shape("mapping list", each=STRING, values=Shape("string number boolean empty"))
DURATION = Shape("string", pattern=r"0|[-+]?([0-9.]+(ns|us|µs|ms|s|m|h|d|w))+", example="a duration such as 1m30s")
SIZE = Shape("number string", pattern=r"(?i)-1|[0-9.]+ ?[kmgtp]?i?b?", example="a size such as 512m")
GRANTS = Shape("list", each=Shape("string mapping", _all("source target uid gid mode", ANY)))
CONDITION = _choice("service_started service_healthy service_completed_successfully")
LIMITS = Shape("mapping", {"memory": SIZE, **_all("cpus pids devices generic_resources", ANY)})
DEPLOY = {
    **_all("mode endpoint_mode labels rollback_config update_config restart_policy placement", ANY),
    "replicas": NUMBER,
    "resources": Shape("mapping", _all("limits reservations", LIMITS)),
}
HEALTHCHECK = {
    **_all("interval timeout start_period start_interval", DURATION),
    "test": ONE_OR_MORE,
    "retries": NUMBER,
    "disable": FLAG,
}
PORT = {**_all("name mode host_ip protocol app_protocol", STRING), **_all("target published", NUMBER)}
MOUNT = {
    **_all("type source target consistency", STRING),
    **_all("bind volume tmpfs image", MAPPING),
    "read_only": FLAG,
}
SERVICE = {
    **_all("cgroup cgroup_parent container_name cpuset domainname hostname image ipc isolation mac_address", STRING),
    **_all("network_mode platform pull_policy pull_refresh_after runtime stop_signal user userns_mode uts", STRING),
    **_all("cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus", NUMBER),
    **_all("mem_swappiness oom_score_adj pids_limit scale", NUMBER),
    **_all("mem_limit mem_reservation memswap_limit shm_size", SIZE),
    **_all("attach init oom_kill_disable privileged read_only stdin_open tty use_api_socket", FLAG),
    **_all("cap_add cap_drop device_cgroup_rules dns_opt external_links links profiles security_opt", STRINGS),
    **_all("dns dns_search label_file tmpfs", ONE_OR_MORE),
    **_all("annotations environment labels sysctls", PAIRS),
    **_all("blkio_config credential_spec provider storage_opt ulimits", MAPPING),
    **_all("devices expose group_add post_start pre_start pre_stop", Shape("list")),
    **_all("build develop extra_hosts gpus models pid", ANY),
    **_all("command entrypoint", Shape("string list empty", each=STRING)),
    **_all("configs secrets", GRANTS),
    "depends_on": Shape(
        "list mapping",
        each=STRING,
        values=Shape("mapping empty", {"condition": CONDITION, **_all("restart required", FLAG)}),
    ),
    "deploy": Shape("mapping empty", DEPLOY),
    "env_file": Shape("string list", each=Shape("string mapping", _all("path format required", ANY))),
    "extends": Shape("string mapping", _all("service file", STRING)),
    "healthcheck": Shape("mapping", HEALTHCHECK),
    "logging": Shape("mapping", {"driver": STRING, "options": MAPPING}),
    "networks": Shape("list mapping", each=STRING, values=Shape("mapping empty")),
    "ports": Shape("list", each=Shape("string number mapping", PORT)),
    "restart": _choice('"no" always on-failure unless-stopped', "|no|always|unless-stopped|on-failure(:[0-9]+)?"),
    "stop_grace_period": DURATION,
    "volumes": Shape("list", each=Shape("string mapping", MOUNT)),
    "volumes_from": STRINGS,
    "working_dir": STRING,
}
COMMON = "name external labels driver driver_opts"
SECTIONS = {
    "services": Shape("mapping", SERVICE),
    "networks": Shape("mapping empty", _all(f"{COMMON} ipam internal enable_ipv4 enable_ipv6 attachable", ANY)),
    "volumes": Shape("mapping empty", _all(COMMON, ANY)),
    "secrets": Shape("mapping", _all(f"{COMMON} file environment template_driver", ANY)),
    "configs": Shape("mapping", _all(f"{COMMON} file environment template_driver content", ANY)),
}
PROJECT = Shape(
    "mapping",
    {
        **{name: Shape("mapping", values=shape) for name, shape in SECTIONS.items()},
        **_all("version name models", ANY),
        "include": Shape("list", each=Shape("string mapping", _all("path env_file project_directory", ONE_OR_MORE))),
    },
)


def nearest(word: str, known: Iterable[str], otherwise: str) -> str:
    """Return the remedy for a word that is not known."""
    near = difflib.get_close_matches(word.lower(), list(known), n=1, cutoff=0.7)
    return f"did you mean {near[0]}?" if near else otherwise


def check_shape(value: Value, shape: Shape = PROJECT, path: str = "") -> Iterator[BuildError]:
    """Yield the unknown keys and the values of a wrong kind. A value may be a secret, so it is seldom shown."""
    kinds = shape.kinds.split()
    if value.kind not in kinds:
        wanted = " or ".join(f"a {kind}" for kind in kinds if kind != "empty")
        found = "empty" if value.kind == "empty" else f"a {value.kind}"
        yield value.mistake(f"{path or 'the file'} must be {wanted}, but is {found}", _remedy(value, kinds))
        return
    is_literal = value.kind == "string" and "$" not in value.text
    if shape.pattern and is_literal and not re.fullmatch(shape.pattern, value.text):
        yield value.mistake(f"{path}: {value.text!r} is not valid", f"use {shape.example}")
    for item in value.items:
        yield from check_shape(item, shape.each or ANY, f"an item of {path}") if shape.each else ()
    for key, inner in value.keys.items():
        known = shape.keys.get(key) if shape.keys else shape.values
        if key.startswith("x-") or not (shape.keys or known):
            continue
        if known:
            yield from check_shape(inner, known, f"{path}.{key}".lstrip("."))
        else:
            remedy = nearest(key, shape.keys or (), "check its indentation; a key of your own must begin with x-")
            yield UnknownKeyError(f"{inner.place}: {path or 'the top level'} has the unknown key {key!r}", hint=remedy)


def _remedy(value: Value, kinds: list[str]) -> str:
    if value.kind == "empty":
        return "indent its content below it, or remove it"
    if "string" in kinds and value.kind != "list":
        return "put it in quotes"
    return 'write each item in a line that begins with "- "' if "list" in kinds else "check its indentation"


def without_resets(value: Value, depth: int = 6) -> Value:
    """Return a value without the keys that `!reset` removes, down to the depth that the shapes have."""
    kept = {key: inner for key, inner in value.keys.items() if inner.tag != "!reset"}
    return replace(value, keys={key: without_resets(each, depth - 1) for key, each in kept.items()}) if depth else value
