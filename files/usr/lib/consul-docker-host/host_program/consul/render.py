"""Render the host's own part of Consul's configuration below /run, before each start of Consul and by apply.

A wrong line or file is reported, and the part of the configuration that it affects is kept. Secrets are read from files
and written to files that only root and Consul can read. Nothing is written below /etc.
"""

from __future__ import annotations

import contextlib
import json
import os
from typing import Any

from host_program.consul import access, account, advertise, autojoin, domains, private_api, version
from host_program.consul import layers as consul_layers
from host_program.consul.config import agent_config
from host_program.consul.config.effective import Effective
from host_program.consul.layers import ABOVE, BELOW, LAYERS
from host_program.consul.secret_files import file_fault, file_warning, line_problem, read_secret, read_word, tls_problem
from host_program.settings import APPLY, OTHER_AGENT, RUN, STATE, Host
from host_program.system.files import give_to_group, read_bytes, replace_file, write_private
from host_program.system.json_files import find_fault
from host_program.system.output import Failure, report, say, warn

# The script "render" takes every other code as a sign that Python did not run.
DONE, KEPT = 0, 10
KEPT_SETTINGS = "the running configuration is kept"
LAST_ACCESS = f"{RUN}/access"
FOLDERS = (*LAYERS, "tls")
# The files of settings that are not secret; a layer may lack any of them.
DOCUMENTS = ("agent", "client", "extra", "address", "host", "join", "acl", "access", "grpc", "listeners", "dns")
PROTECTIONS = ("acl", "access")
# For each key of a token's file: Consul's purpose of the token. None of them is Consul's default token, because that
# would give every program on the host the agent's rights.
TOKENS = {
    "AGENT_TOKEN_FILE": "agent",
    "DNS_TOKEN_FILE": "dns",
    "SERVICES_TOKEN_FILE": "config_file_service_registration",
}
CERTIFICATES = {"CA_FILE": "ca.pem", "CERT_FILE": "cert.pem", "KEY_FILE": "key.pem"}


def main(host: Host, arguments: list[str]) -> int:
    """Render before a start; --now: for a running Consul; --render: only below /run. The caller holds the lock."""
    if not os.environ.get("QUIET"):
        in_line = line_problem(host)
        for problem in (*host.problems, *([in_line] if in_line else [])):
            report(str(problem))
    try:
        return _render(host, option=arguments[0] if arguments else "")
    except OSError as error:
        warn(f"{error.filename or host.path(RUN)} cannot be written: {error.strerror}")
        return KEPT


def _render(host: Host, *, option: str) -> int:
    if option == "--now":
        advertise.note_address(host)
    is_new = not option and autojoin.find(host)
    rendering = Rendering(host)
    rendering.render()
    if is_new:
        autojoin.heal_guard(host)
    if option != "--render":
        advertise.remember(host, rendering.address, is_start=not option)
    mark = host.path(f"{RUN}/consul.whole")
    if rendering.is_complete:
        _touch(mark)
        _note_access(host)
        if option != "--render":
            _keep_copy(host, rendering.group)
    if option:
        return DONE if rendering.is_complete and rendering.has_tokens else KEPT
    # Consul may start with its former settings, but with a part of the new ones it could do harm.
    if not os.path.exists(mark):
        warn(f"Consul is not started until that is fixed; then: {APPLY}")
        return KEPT
    # Consul names the file that it cannot read, but not the line.
    fault = find_fault(host.root, *rendering.theirs.files)
    if fault:
        warn(fault)
    return DONE


def _note_access(host: Host) -> None:
    """Write the level of the last good CONSUL_ACCESS line, which the guard keeps while that line is mistyped."""
    path = host.path(LAST_ACCESS)
    with contextlib.suppress(FileNotFoundError, Failure):
        if "CONSUL_ACCESS" in host.lines:
            replace_file(path, f"{host.values['CONSUL_ACCESS']}\n".encode())
        else:
            os.unlink(path)


class Rendering:
    """One rendering: it prints the files that it changes, and remembers whether it is complete."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.group = _consul_group(host)
        # Consul may start only if the rendering is complete; without a token it starts with fewer rights.
        self.is_complete = True
        self.has_tokens = True
        self.theirs = agent_config.read(host)
        self.address: dict[str, Any] = {}

    def render(self) -> None:
        """Write the files of all settings."""
        for name in FOLDERS:
            os.makedirs(self.host.path(f"{RUN}/{name}"), mode=0o750, exist_ok=True)
        if advertise.is_living(self.host):
            self._note_api()
        private_api.note(self.host, self.theirs)
        layers = consul_layers.decide(self.host, self.theirs)
        self.address = layers.below.get("address", {})
        grpc = layers.below.get("grpc", {}).get("addresses", {})
        if "grpc_tls" in grpc and not version.knows(self.host, version.GRPC_TLS):
            del grpc["grpc_tls"]
        for layer, documents in ((BELOW, layers.below), (ABOVE, layers.above)):
            if "join" in documents:
                documents["join"] = autojoin.replace(self.host, documents["join"])
            for name in DOCUMENTS:
                if not (self.host.unprotected and name in PROTECTIONS):
                    self._put(layer, name, documents.get(name))
        self._put_protections()
        for key, purpose in TOKENS.items():
            self._put_token(key, purpose)
        if self.host.built_in.registrator:
            self.has_tokens &= put_registrator_token(self.host, KEPT_SETTINGS)
        self._hand_over()
        self._name_servers()

    def _note_api(self) -> None:
        """Note how a Consul that ran before the package serves its API, as far as its configuration is understood."""
        command = self.theirs.command
        is_unknown = command is None or command.problem or self.theirs.faults
        if is_unknown or os.path.exists(self.host.path(OTHER_AGENT)):
            return
        config = Effective(self.theirs, self.theirs, has_ours=False)
        if not os.path.exists(self.host.path(f"{STATE}/rendered")):
            # A later change of the administrator's files does not say what containers were used to.
            access.note_closed(self.host, config)

    def _name_servers(self) -> None:
        """Write where Consul answers for names; without it dnsmasq asks where the package's own file says so."""
        try:
            domains.write_servers(self.host, self.theirs)
        except OSError as error:
            warn(f"{domains.SERVERS} cannot be written and is unchanged: {error.strerror}")

    def _layer_of(self, *keys: str) -> str:
        """Return the layer of a value: a line of the settings file outranks the administrator's own files."""
        return ABOVE if any(key in self.host.lines for key in keys) else BELOW

    def _hand_over(self) -> None:
        # A file that was rendered before Consul was installed belongs to a group that is not Consul's.
        for name in FOLDERS:
            folder = self.host.path(f"{RUN}/{name}")
            for path in (folder, *(entry.path for entry in os.scandir(folder))):
                give_to_group(path, self.group)

    def _store(self, place: str, content: bytes) -> None:
        path = f"{RUN}/{place}"
        try:
            # The temporary file is in another directory, because Consul reads every file beside ``path``.
            is_new = write_private(self.host.path(path), content, group=self.group, folder=self.host.path(RUN))
        except OSError as error:
            warn(f"{path} cannot be written and is unchanged: {error.strerror}")
            self.is_complete = False
            return
        if is_new:
            say(os.path.basename(place))

    def _put(self, layer: str, name: str, value: dict[str, Any] | None) -> None:
        """Store one line of JSON in the layer, or remove the file if there is nothing to store."""
        file = f"{layer}/{name}.json"
        if value:
            text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
            self._store(file, f"{text}\n".encode())
            return
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.host.path(f"{RUN}/{file}"))
            say(os.path.basename(file))

    def _put_in(self, layer: str, name: str, value: dict[str, Any] | None) -> None:
        """Store it in one layer, and remove it from the other one."""
        for each in LAYERS:
            self._put(each, name, value if each == layer else None)

    def _put_protections(self) -> None:
        """Store the gossip key and the certificates. A mistyped line keeps all protections, as its key is a guess."""
        for key, problem in self.host.unprotected:
            report(f"{problem.place}: {key}: the line has a mistake; {KEPT_SETTINGS}")
            self.is_complete = False
        if not self.host.unprotected:
            self._put_gossip_key()
            self._put_certificates()

    def _put_gossip_key(self) -> None:
        key = "GOSSIP_KEY_FILE"
        layer = self._layer_of(key)
        # Without its key Consul would send gossip unencrypted, so it must not start.
        if not are_usable(self.host, key):
            self.is_complete = False
        elif self.host.values[key] and not (layer == BELOW and self._is_theirs("encrypt")):
            # The keyring file is disabled, because Consul would keep the first key in it forever.
            self._put_in(layer, "encrypt", {"encrypt": read_word(self.host, key), "disable_keyring_file": True})
        else:
            self._put_in(layer, "encrypt", None)

    def _is_theirs(self, key: str) -> bool:
        """Return whether the administrator's files set the key, or may rely on its default, as Consul ran before us."""
        return self.theirs.has(key) or advertise.is_living(self.host)

    def _put_token(self, key: str, purpose: str) -> None:
        if not are_usable(self.host, key):
            self.has_tokens = False
            return
        is_set = bool(self.host.values[key]) and not (self._layer_of(key) == BELOW and self._is_theirs("acl.tokens"))
        value = {"acl": {"tokens": {purpose: read_word(self.host, key)}}} if is_set else None
        self._put_in(self._layer_of(key), f"token-{purpose}", value)

    def _put_certificates(self) -> None:
        """Store copies, so that Consul can read them whoever owns the originals, also after these are removed."""
        named = [key for key in CERTIFICATES if self.host.values[key]]
        layer = self._layer_of(*CERTIFICATES)
        if not named or (layer == BELOW and advertise.is_living(self.host)):
            self._put_in(layer, "tls", None)
            for entry in os.scandir(self.host.path(f"{RUN}/tls")):
                os.unlink(entry.path)
        elif belong_together(self.host) and are_usable(self.host, *CERTIFICATES):
            for key, name in CERTIFICATES.items():
                self._store(f"tls/{name}", read_secret(self.host, key))
            self._put_in(layer, "tls", tls_settings(self.host.path(f"{RUN}/tls")))
        else:
            self.is_complete = False


def tls_settings(folder: str) -> dict[str, Any]:
    """Return the settings that make Consul use the certificates in ``folder``."""
    files = {"ca_file": f"{folder}/ca.pem", "cert_file": f"{folder}/cert.pem", "key_file": f"{folder}/key.pem"}
    defaults = {**files, "verify_incoming": True, "verify_outgoing": True}
    return {"tls": {"defaults": defaults, "internal_rpc": {"verify_server_hostname": True}}}


def are_usable(host: Host, *keys: str, consequence: str = KEPT_SETTINGS) -> bool:
    """Return whether the files that the keys name are usable; report unusable ones, and those that others can read."""
    is_usable = True
    for key in keys:
        fault = file_fault(host, key)
        if fault:
            report(str(host.problem(key, f"{fault}; {consequence}")))
            is_usable = False
        warning = file_warning(host, key)
        if warning:
            report(str(host.problem(key, warning)))
    return is_usable


def belong_together(host: Host) -> bool:
    """Return whether all three files of TLS are named and match; report it if they do not."""
    problem = tls_problem(host)
    if problem:
        report(f"{problem}; {KEPT_SETTINGS}")
    return problem is None


def put_registrator_token(host: Host, consequence: str) -> bool:
    """Write Registrator's token for its container to a file that only root reads; return whether it is usable."""
    path = host.path(f"{RUN}/registrator.env")
    if not are_usable(host, "REGISTRATOR_TOKEN_FILE", consequence=consequence):
        return False
    if not host.values["REGISTRATOR_TOKEN_FILE"]:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        return True
    text = f"CONSUL_HTTP_TOKEN={read_word(host, 'REGISTRATOR_TOKEN_FILE')}\n"
    try:
        os.makedirs(host.path(RUN), exist_ok=True)
        write_private(path, text.encode(), group=-1, mode=0o600)
    except OSError as error:
        warn(f"{RUN}/registrator.env cannot be written and is unchanged: {error.strerror}")
        return False
    return True


def _consul_group(host: Host) -> int:
    """Return the group that reads the rendering: that of the unit's user, which may be another one than usual."""
    import grp  # noqa: PLC0415

    user = account.of_consul(host)
    with contextlib.suppress(KeyError):
        return user.group if user else grp.getgrnam("consul").gr_gid
    return -1


def _touch(path: str) -> None:
    with open(path, "wb"):
        pass


def _keep_copy(host: Host, group: int) -> None:
    """Copy the rendering to the disk, so that after a boot a host with a broken Python can start Consul with it."""
    try:
        _copy(host.path(RUN), host.path(f"{STATE}/rendered"), group)
    except OSError as error:
        warn(f"{STATE}/rendered cannot be written: {error.strerror}; without Python, Consul starts with older settings")


def _copy(source: str, target: str, group: int) -> None:
    wanted = _contents(source)
    mark = f"{target}/whole"
    if os.path.exists(mark) and _contents(target) == wanted:
        return
    for path in (target, *(f"{target}/{name}" for name in FOLDERS)):
        os.makedirs(path, exist_ok=True)
        os.chmod(path, 0o750)  # noqa: S103 - Consul's group reads it
        give_to_group(path, group)
    # The mark is removed first, so that a partial copy is never used.
    with contextlib.suppress(FileNotFoundError):
        os.unlink(mark)
    for name in _contents(target).keys() - wanted.keys():
        os.unlink(f"{target}/{name}")
    for name, content in wanted.items():
        write_private(f"{target}/{name}", content, group=group, is_synced=True)
    _touch(mark)


def _contents(folder: str) -> dict[str, bytes]:
    contents = {}
    for name in FOLDERS:
        with contextlib.suppress(FileNotFoundError):
            for entry in os.scandir(f"{folder}/{name}"):
                contents[f"{name}/{entry.name}"] = read_bytes(entry.path) or b""
    return contents
