"""Plan the host's own part of Consul's configuration below /run, before each start of Consul and for apply.

A wrong line or file is reported, and the part of the configuration that it affects is kept. Secrets are read from files
and written to files that only root and Consul can read. Nothing is written below /etc.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import access, account, admission, private_api, releases, secret_files, version
from host_program.consul.config import agent_config
from host_program.consul.config.agent_config import ABOVE, BELOW, LAYERS
from host_program.consul.rendering import autojoin, domains, layers, member, storage, upstream_fallback
from host_program.consul.secret_files import CERTIFICATES, TOKEN_KEYS, TOKENS, Credentials
from host_program.settings import Host, former, membership
from host_program.system.changes import Change, optional
from host_program.system.json_files import find_fault
from host_program.system.output import PROGRAM

# The files of settings that are not secret; a layer may lack any of them.
DOCUMENTS = (
    *("agent", "client", "extra", "address", "host", "join", "acl", "access"),
    *("grpc", "listeners", "dns", "signals", "disposable"),
)
PROTECTIONS = ("acl", "access")
# The content of each file by its path; None: it is removed. A file that is not named is kept.
Files = dict[str, "bytes | None"]


class Facts(NamedTuple):
    """The layers without secrets and their facts, the secrets, the line of version.of_agent, and a member's part."""

    host: layers.Facts
    layers: layers.Layers
    credentials: Credentials
    version: str
    member: member.Documents = member.Documents({})
    admits_nobody: bool = False


class Plan(NamedTuple):
    """The changes of one rendering, and the lines that report its mistakes.

    ``dns_servers`` is the new text of state.CONSUL_SERVERS; None if it is unchanged or unknown. ``is_ok`` is false if a
    setting cannot be applied.
    """

    changes: tuple[Change, ...] = ()
    dns_servers: str | None = None
    is_ok: bool = True
    problems: tuple[str, ...] = ()


def plan(host: Host, *, mode: str) -> Plan:
    """Return what differs, and change nothing. The caller holds state.CONSUL_LOCK, and reports host.problems.

    ``mode`` is "start" before a start of Consul, "now" for a running one, or "render", which saves no copy.
    """
    if member.record_problem(host):
        return Plan(is_ok=False, problems=(f"{PROGRAM}: this host's role is unknown; {secret_files.KEPT}",))
    try:
        present = storage.read(host, state.RUN)
    except PermissionError:
        return Plan(problems=(f"{PROGRAM}: only root can compare Consul's files: sudo {PROGRAM} plan",))
    facts = observe(host, mode=mode)
    theirs, secrets = facts.host.theirs, facts.credentials
    files = {**present.contents, **render(host, facts, present)}
    wanted = {path: content for path, content in files.items() if content is not None}
    group = account.reading_group(theirs.unit.file)
    servers = domains.servers_text(host, theirs, wanted)
    is_new = servers != state.CONSUL_SERVERS.read(host)

    changes = [*_notes(host, facts), *storage.update(host, present, wanted, group)]
    changes += secret_files.registrator_token(host, secrets)
    if servers != state.CONSUL_SERVERS_SAVED.read(host):
        # Nothing is rendered at a boot where another unit than ours starts Consul.
        changes.append(storage.overwrite(host, state.CONSUL_SERVERS_SAVED, servers))
    if is_new:
        changes.append(storage.overwrite(host, state.CONSUL_SERVERS, servers))
    if secrets.is_complete:
        # The guard keeps this level while the line is mistyped.
        level = f"{access.level(host)}\n" if "CONSUL_ACCESS" in host.lines else None
        last = [*storage.mark_complete(host), *storage.note(host, state.LAST_ACCESS, level)]
        last += storage.save(host, wanted, group) if mode != "render" else ()
        changes += (storage.if_written(host, wanted, change) for change in last)

    # Consul names the file that it cannot read, but not the line.
    fault = find_fault(host.root, *theirs.files) if mode == "start" and theirs.faults else ""
    problems = (*secrets.problems, *facts.member.problems, *_ignored_tokens(host, facts))
    problems += (f"{PROGRAM}: {fault}",) if fault else ()
    return Plan(tuple(changes), servers if is_new else None, not (secrets.unusable or facts.member.problems), problems)


def observe(host: Host, *, mode: str) -> Facts:
    """Read Consul's unit and files, the addresses, the secrets and, if a key depends on it, Consul's version."""
    facts = layers.observe(host, agent_config.read(host), mode=mode)
    decided = layers.documents(host, facts)
    for documents in decided:
        if "join" in documents:
            documents["join"] = autojoin.replace(host, documents["join"])
    grpc = decided.below.get("grpc", {}).get("addresses", {})
    # A built-in certificate does not apply to a pre-existing Consul.
    has_tls = not facts.is_existing or _layer_of(host, *CERTIFICATES) == ABOVE
    secrets = secret_files.read_all(host, has_tls=has_tls)
    has_token = any(key in secrets.words and setting in releases.DIFFERENCES for key, setting in TOKEN_KEYS.items())
    line = version.of_agent(host) if has_token or "grpc_tls" in grpc else ""
    if not releases.has(line, releases.GRPC_TLS):
        grpc.pop("grpc_tls", None)
    admits_nobody = "GOSSIP_KEY_FILE" not in secrets.unusable and admission.is_closed(host, facts.theirs)
    for key in admission.CLIENT if admits_nobody and not facts.theirs.faults else ():
        decided.above.get("host", {}).pop(key, None)
    return Facts(facts, decided, secrets, line, member.observe(host, secrets.words), admits_nobody)


def render(host: Host, facts: Facts, present: storage.Stored) -> Files:
    """Return the files; those of a secret that cannot be used are left out, so that they are kept."""
    secrets = facts.credentials
    # A mistyped line keeps all protections, as its key is a guess.
    names = [name for name in DOCUMENTS if not (host.unprotected and name in PROTECTIONS)]
    files: Files = {
        f"{layer}/{name}.json": _line(documents.get(name))
        for layer, documents in zip(LAYERS, facts.layers)
        for name in names
    }

    def put(name: str, layer: str, document: dict[str, Any] | None) -> None:
        files.update({f"{each}/{name}.json": _line(document if each == layer else None) for each in LAYERS})

    def word(key: str, setting: str) -> str:
        # A built-in secret yields to the administrator's, and to the default of a pre-existing Consul.
        is_theirs = key not in host.lines and (facts.host.is_existing or facts.host.theirs.has(setting))
        return "" if is_theirs else secrets.words.get(key, "")

    for key, purpose in TOKENS.items():
        if key not in secrets.unusable:
            # It does not become the default token instead: every caller without a token would get its rights.
            token = word(key, "acl.tokens") if releases.has(facts.version, TOKEN_KEYS[key]) else ""
            put(f"token-{purpose}", _layer_of(host, key), {"acl": {"tokens": {purpose: token}}} if token else None)
    if facts.admits_nobody:
        # A file that cannot be read may have the key.
        layer = BELOW if facts.host.theirs.faults else ABOVE
        put("encrypt", layer, admission.document(present.contents.get(f"{layer}/encrypt.json", b"")))
    elif "GOSSIP_KEY_FILE" not in secrets.unusable:
        key = word("GOSSIP_KEY_FILE", "encrypt")
        # Consul would keep the first key in its keyring file forever. A member's is reset by stored/data.py.
        encrypt = {"encrypt": key, "disable_keyring_file": host.member is None} if key else None
        put("encrypt", _layer_of(host, "GOSSIP_KEY_FILE"), encrypt)
    if secrets.unusable.isdisjoint(CERTIFICATES):
        # Consul can read copies whoever owns the originals, also after these are removed.
        copies = {f"{state.CONSUL_TLS}/{CERTIFICATES[key]}": content for key, content in secrets.certificates.items()}
        former = (path for path in present.contents if os.path.dirname(path) == state.CONSUL_TLS)
        files.update({**dict.fromkeys(former), **copies})
        tls = tls_settings(host.path(state.CONSUL_TLS), secrets.certificates) if copies else None
        put("tls", _layer_of(host, *CERTIFICATES), tls)
    if not host.unprotected:
        files.update({path: _line(document) for path, document in facts.member.by_path.items()})
    return files


def _ignored_tokens(host: Host, facts: Facts) -> Iterator[str]:
    """Yield a line for each token that people have set, and that this Consul has no key for."""
    for key, setting in TOKEN_KEYS.items():
        is_chosen = key in facts.credentials.words and host.source(key) != membership.DIRECTORY
        if is_chosen and not releases.has(facts.version, setting):
            reason = f"has no effect, because {releases.DIFFERENCES[setting].without}; {releases.upgrade_for(setting)}"
            yield str(host.problem(key, reason))


def tls_settings(directory: str, keys: Iterable[str] = CERTIFICATES) -> dict[str, Any]:
    """Return the settings that make Consul use the certificates of these keys, whose copies are in ``directory``."""
    files = {key.lower(): f"{directory}/{CERTIFICATES[key]}" for key in keys}
    defaults = {**files, "verify_incoming": True, "verify_outgoing": True}
    return {"tls": {"defaults": defaults, "internal_rpc": {"verify_server_hostname": True}}}


def _layer_of(host: Host, *keys: str) -> str:
    """Return the layer of a value: a line of the settings file overrides the administrator's own files."""
    return ABOVE if any(key in host.lines for key in keys) else BELOW


def _line(document: dict[str, Any] | None) -> bytes | None:
    return f"{json.dumps(document, separators=(',', ':'), ensure_ascii=False)}\n".encode() if document else None


def _notes(host: Host, facts: Facts) -> Iterator[Change]:
    """Yield the changes of the state files in which a rendering tells others what it has found."""
    for path, address in facts.host.address.notes.items():
        yield from storage.note(host, path, f"{address}\n")
    if facts.host.is_closed and not state.CLOSED_BEFORE.exists(host):
        yield from storage.note(host, state.CLOSED_BEFORE, "")
    # A mistyped line is no choice yet.
    if not host.unprotected:
        yield from optional(former.record(host))
        yield from storage.note(
            host, admission.RECORD, "yes\n" if admission.is_kept_open(host, facts.host.theirs) else None
        )
    reason = private_api.why_moved(host, facts.host.theirs)
    yield from storage.note(host, state.API_MOVED, f"{reason}\n" if reason else None)
    if facts.version:
        yield from storage.note(host, state.CONSUL_VERSION, facts.version)
    if upstream_fallback.is_over(host):
        yield from storage.note(host, state.UPSTREAM_FALLBACK, None)
