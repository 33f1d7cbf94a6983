"""Write dist/cloud-init/user-data.yaml: one snippet with a host's settings and the user's own cloud-config.

The file may contain secrets, so only its owner can read it, and neither SHA256SUMS nor the build's record names it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.build.artefacts import downloads_of
from consul_docker_host.build.last import USER_DATA, last_build
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.incomplete import refuse_incomplete
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import fitted, say, warn
from consul_docker_host.core.workspace import Workspace, file_digest, only_one, write_text
from consul_docker_host.package.advice import list_advice
from consul_docker_host.package.guard_advice import print_guard_advice
from consul_docker_host.package.plans import make_plan
from consul_docker_host.package.standalone import UnsupportedError
from consul_docker_host.package.standalone_settings import with_host_keys
from consul_docker_host.settings.host_keys import (
    host_values,
    refuse_join_conflicts,
    refuse_keyless_cluster,
    refuse_unknown_applications,
    settings_text,
)
from consul_docker_host.settings.model import Settings
from consul_docker_host.snippets import cloudinit, clouds, standalone
from consul_docker_host.snippets.user_data import SETTINGS_FILE, clashes, has_settings_file, joined, read_own_config
lazy from host_program.settings import parser

FAMILIES = {name.removesuffix(".yaml"): family for family, name in standalone.NAMES.items()}
SNIPPETS = ("repository", "package", "inline", *FAMILIES)
WITH_PACKAGE = "use --from package or --from repository"


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    """The validated options: the snippet's name, the host's settings by key, and the user's cloud-config."""

    snippet: str
    host: Mapping[str, str]
    own: Mapping[str, Any]


def read_order(settings: Settings, *, snippet: str, pairs: Sequence[str], file: str) -> Order:
    """Return what --from, --host and --user-data ask for; one BuildError has all mistakes."""
    name = snippet.removesuffix(".yaml")
    mistakes = Mistakes()
    with mistakes.collected():
        _check_snippet(name, settings)
    with mistakes.collected():
        host = host_values(pairs, settings.link.address)
        refuse_join_conflicts(host, settings)
        refuse_unknown_applications(host, settings)
        refuse_keyless_cluster(host, settings)
    with mistakes.collected():
        if file:
            refuse_incomplete(Path(file), f"--user-data {file}")
        own = read_own_config(file) if file else {}
        if name in FAMILIES and has_settings_file(own):
            hint = f"remove that entry and give its lines as --host KEY=VALUE, or {WITH_PACKAGE}"
            raise BuildError(f"{file}: writes {SETTINGS_FILE}, which a standalone host does not read", hint=hint)
    mistakes.refuse()
    return Order(snippet=name, host=host, own=own)


def _check_snippet(name: str, settings: Settings) -> None:
    if not name:
        hint = "add --from repository or --from package; for a trial host without the package, add --from standalone"
        raise BuildError("--host and --user-data need --from, which names the snippet to start from", hint=hint)
    if name not in SNIPPETS:
        raise BuildError(f"--from {name}: unknown snippet", hint=f"use one of {', '.join(SNIPPETS)}")
    if name == "package" and not settings.cloud_init.package_url:
        hint = "add --set cloud_init.package_url=URL, with the directory or bucket that the packages are in"
        raise BuildError("--from package: cloud_init.package_url is empty", hint=hint)
    if name == "repository" and not settings.repository.key_file:
        hint = f"set it to the repository's public key; {command()} repo.key makes one"
        raise BuildError("--from repository: repository.key_file is empty", hint=hint)


def write_user_data(work: Workspace, settings: Settings, order: Order) -> dict[str, Any]:
    """Write the file from the snippets in dist/, print which clouds accept it, and return its entry of the report."""
    path = work.dist / USER_DATA
    with only_one(work):
        is_standalone = order.snippet in FAMILIES
        snippet = _standalone(work, settings, order) if is_standalone else _built(work, settings, order.snippet)
        text = joined(snippet, order.own, "" if is_standalone else settings_text(order.host))
        write_text(path, text, mode=0o600)
    for clash in clashes(snippet, order.own) if order.own else ():
        remedy = "copy the snippet's content into your entry, or remove the entry"
        warn(f"your cloud-config and {order.snippet}.yaml both write {clash}, and a host gets only one; {remedy}")
    if is_standalone:
        # The build has printed the lines that apply to every host.
        printed = set(list_advice(settings, has_standalone=False))
        for line in list_advice(with_host_keys(settings, order.host), has_standalone=True):
            if line not in printed:
                say(fitted(line))
    else:
        print_guard_advice(settings, work, {**_written_keys(order.own), **order.host})
    size = path.stat().st_size
    say(f"{work.shown(path)}: from {order.snippet}.yaml; {size / 1024:.1f} KiB, {clouds.verdict(text)}")
    if names := clouds.only_packed(text):
        say(f"for {', '.join(names)}, compress it first: gzip -k {work.shown(path)}")
    return {"path": str(path), "size": size, "sha256": file_digest(path), "by": "PyYAML"}


def _written_keys(own: Mapping[str, Any]) -> dict[str, str]:
    """Return the host's keys that the user's cloud-config writes."""
    texts = (str(file.get("content")) for file in own.get("write_files") or () if file.get("path") == SETTINGS_FILE)
    return {line.key: line.value for text in texts for line in map(parser.parse_line, text.splitlines())}


def _standalone(work: Workspace, settings: Settings, order: Order) -> str:
    try:
        return standalone.standalone_snippet(make_plan(settings, work), work, FAMILIES[order.snippet], order.host)
    except UnsupportedError as error:
        raise BuildError(f"--from {order.snippet}: {error.message}", hint=WITH_PACKAGE) from error


def _built(work: Workspace, settings: Settings, snippet: str) -> str:
    path = work.dist / "cloud-init" / f"{snippet}.yaml"
    if path.is_file():
        return path.read_text()
    # A build writes no package.yaml with a signed URL.
    if snippet == "package" and (built := last_build(work)):
        plan = make_plan(settings, work)
        if downloads := downloads_of(work, plan, [name for name, key in built.trees.items() if key == built.tree]):
            return cloudinit.package_snippet(plan, work.packaging / "cloud-init", downloads)
    reason = f"--from {snippet}: {work.shown(work.dist)}/ has no package of these settings"
    raise BuildError(reason, hint=f"run {command()} build with the same settings first")
