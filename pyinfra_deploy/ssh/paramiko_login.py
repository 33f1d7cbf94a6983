"""Log in with paramiko, where OpenSSH is missing or a key of the inventory needs it; nothing else patches pyinfra.

pyinfra's own reader lacks a part of ssh_config(5): several names in one Include, Match exec, HostKeyAlias, quotes, the
system's files. Where there is an ``ssh``, its ``-G`` prints the result of all of them, and pyinfra gets that result.
"""

import base64
import hashlib
import os
import shlex
import socket
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

from gevent.pool import Pool
from paramiko import PKey, SSHException, Transport
from pyinfra.api.exceptions import ConnectError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors import ssh
from pyinfra.connectors.base import DataMeta
from pyinfra.connectors.sshuserclient import client

from consul_docker_host.core.run import connect_through, find_program, run
from consul_docker_host.core.workspace import content_key
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.ssh.shell import LOGIN_SECONDS, PROGRAM, Shell
from pyinfra_deploy.ssh.ssh_config import SECONDS, Options, decision_of, home, own_file, target_of

AT_ONCE = 16
# A host that crashes does not close its connection, so the connection counts as lost after this time without an answer.
SILENT_SECONDS = 20
SETTING = "ssh_strict_host_key_checking"
# The keys that pyinfra reads and that need no change.
PLAIN = ("user", "port", "identityagent", "forwardagent", "connecttimeout", "serveraliveinterval", "certificatefile")
KNOWN_HOSTS = ("userknownhostsfile", "globalknownhostsfile")
DEFAULT_KNOWN_HOSTS = "~/.ssh/known_hosts"


class Login:
    """A session of paramiko's, as the channel of a Shell."""

    def __init__(self, transport: Transport) -> None:
        self.session = transport.open_session()
        self.session.exec_command(PROGRAM)

    def send(self, data: bytes) -> None:
        """Write all of the data."""
        self.session.sendall(data)

    def read_output(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard output; none at its end."""
        return self.session.recv(size)

    def read_errors(self, size: int) -> bytes:
        """Return up to ``size`` bytes of the standard error; none at its end."""
        return self.session.recv_stderr(size)

    def close(self) -> None:
        """End the connection."""
        self.session.get_transport().close()


def is_needed(data: Mapping[str, Any]) -> bool:
    """Return whether OpenSSH cannot log in to a host with these keys."""
    if data.get("ssh_paramiko_connect_kwargs") or find_program("ssh") is None:
        return True
    return bool(data.get("ssh_key")) and is_only_for_paramiko(home(data["ssh_key"]))


def is_only_for_paramiko(key: Path) -> bool:
    """Return whether a private key is as pipelines often write it: readable by others, or with other line ends."""
    text = key.read_bytes()
    is_open = bool(key.stat().st_mode & 0o077)
    return b"PRIVATE KEY" in text and (is_open or b"\r" in text or not text.endswith(b"\n"))


def log_in(state: State, host: Host) -> Shell:
    """Return the shell of a new connection; raise ConnectError if there is none."""
    refuse_unknown_keys()
    use_sockets()
    data = host.data.dict()
    connector = ssh.SSHConnector(state, host)
    with tempfile.TemporaryDirectory(prefix="deploy-") as folder:
        resolve({host.name: data}, Path(folder))
        connector.data["ssh_config_file"] = data.get("ssh_config_file")
        try:
            connector.connect()
        except ConnectError as error:
            reason = why_unreachable(host.name, data) if find_program("ssh") else ""
            raise ConnectError(f"{error}; on the way there: {reason}" if reason else str(error)) from None
    transport = connector.client.get_transport() if connector.client else None
    if transport is None:
        raise ConnectError("connection lost")
    watch(transport)
    shell = Shell(Login(transport))
    shell.start(LOGIN_SECONDS)
    return shell


def watch(transport: Transport) -> None:
    """Set the socket's options so that a crashed host is noticed."""
    link: Any = transport.sock
    if getattr(link, "family", None) not in (socket.AF_INET, socket.AF_INET6):
        # Behind another host the way is a program of OpenSSH's, which watches its own connection.
        transport.set_keepalive(SILENT_SECONDS // 2)
        return
    for option, value in (
        # Else each command waits 40 ms for a delayed acknowledgement.
        ("TCP_NODELAY", 1),
        ("TCP_USER_TIMEOUT", SILENT_SECONDS * 1000),
        ("TCP_KEEPIDLE", SILENT_SECONDS // 2),
        ("TCP_KEEPINTVL", 5),
        ("TCP_KEEPCNT", 2),
    ):
        # Only Linux has them all.
        if hasattr(socket, option):
            link.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def use_sockets() -> None:
    """Replace paramiko's ProxyCommand in pyinfra's connections by a socket.

    Paramiko writes to a pipe and takes it for granted that all was written. With gevent a part may be left, so a larger
    file breaks the connection: https://github.com/paramiko/paramiko/issues/764
    """
    vars(client)["ProxyCommand"] = connect_through


def refuse_unknown_keys() -> None:
    """Make pyinfra refuse unknown keys, unless the inventory sets ssh_strict_host_key_checking to another policy."""
    ssh.connector_data_meta[SETTING] = DataMeta("SSH strict host key checking", "yes")
    client.StrictPolicy.missing_host_key = _refuse  # type: ignore[method-assign]


def fingerprint(key: PKey) -> str:
    """Return a key's fingerprint as ssh shows it."""
    digest = base64.b64encode(hashlib.sha256(key.asbytes()).digest()).decode().rstrip("=")
    return f"{key.get_name()} SHA256:{digest}"


def _refuse(_policy: client.StrictPolicy, _client: Any, hostname: str, key: PKey) -> NoReturn:
    raise SSHException(f"unknown host key of {hostname}: {fingerprint(key)}")


def resolve(hosts: Hosts, folder: Path) -> None:
    """Write OpenSSH's decisions for all hosts into ``folder``, and name that file in the hosts' data.

    Without OpenSSH's program pyinfra reads the operator's files itself.
    """
    if find_program("ssh") is None:
        return
    chosen = {name: data for name, data in hosts.items() if not name.startswith("@") or name.startswith("@ssh/")}
    pool = Pool(AT_ONCE)
    decisions = pool.map(lambda item: decision_of(*item), chosen.items())
    path = folder / "config"
    text = []
    for (name, data), options in zip(chosen.items(), decisions, strict=True):
        if options:
            text += [f"Host {target_of(name, data)}", *block(options, data, folder), ""]
            data["ssh_config_file"] = str(path)
    path.write_text("\n".join(text))


def block(options: Options, data: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield the lines that say the same in pyinfra's subset of ssh_config."""
    yield f"  HostName {options['hostname'][0]}"
    yield from (f"  {key} {value}" for key in PLAIN for value in options.get(key, ()) if value != "none")
    yield from (f"  IdentityFile {path}" for path in map(home, options.get("identityfile", ())) if path.exists())
    yield f"  UserKnownHostsFile {' '.join(known_hosts(options, folder))}"
    if proxy := proxy_command(options, data):
        yield f"  ProxyCommand {proxy}"


def proxy_command(options: Options, data: Mapping[str, Any]) -> str:
    """Return the command through which the host is reached; empty if it is reached directly.

    OpenSSH itself connects to the hosts on the way, with their own options.
    """
    own, jumps = (options.get(key, ["none"])[0] for key in ("proxycommand", "proxyjump"))
    if own != "none":
        return own
    if jumps == "none":
        return ""
    *before, last = jumps.split(",")
    argv = ["ssh", "-o", "BatchMode=yes", *own_file(data), *(["-J", ",".join(before)] if before else [])]
    return f"{shlex.join(argv)} -W [%h]:%p {shlex.quote(destination(last))}"


def destination(jump: str) -> str:
    """Return a jump host ([user@]host[:port] or a URL) as a destination of ssh, which takes a port only in a URL."""
    return jump if jump.startswith("ssh://") else f"ssh://{jump}"


def known_hosts(options: Options, folder: Path) -> Sequence[str]:
    """Return the files with known hosts, as paths without spaces; the first one receives new keys."""
    paths = [path for key in KNOWN_HOSTS for line in options.get(key, ()) for path in split(line)]
    first = paths[0] if paths else home(DEFAULT_KNOWN_HOSTS)
    files = [first, *(path for path in paths[1:] if path.is_file())]
    if alias := next(iter(options.get("hostkeyalias", ())), ""):
        files.append(alias_file(alias, options, files, folder))
    return [without_blanks(path, folder) for path in files]


def split(line: str) -> list[Path]:
    """Return the paths of one option; ssh -G prints them without the quotes that they had."""
    return [home(line)] if home(line).is_file() else [home(part) for part in line.split()]


def without_blanks(path: Path, folder: Path) -> str:
    """Return the path, or that of a link to it if it has a space."""
    if " " not in str(path):
        return str(path)
    link = folder / f"known-{content_key([str(path)])[:16]}"
    if not link.is_symlink():
        link.symlink_to(path)
    return str(link)


def alias_file(alias: str, options: Options, files: Sequence[Path], folder: Path) -> Path:
    """Write the keys that are known by an alias under the name for which pyinfra looks, and return the file."""
    host, port = options["hostname"][0], options["port"][0]
    name = host if port == "22" else f"[{host}]:{port}"
    lines = []
    for file in files:
        if file.is_file():
            entries = run(["ssh-keygen", "-F", alias, "-f", str(file)], check=False).stdout.splitlines()
            lines += [line for line in entries if line and not line.startswith("#")]
    path = folder / f"alias-{content_key([alias, name])[:16]}"
    path.write_text("".join(f"{name} {line.partition(' ')[2]}\n" for line in lines))
    return path


def why_unreachable(name: str, data: Mapping[str, Any]) -> str:
    """Return what OpenSSH says about a host behind others; pyinfra does not see why a proxy fails."""
    options = decision_of(name, data)
    proxy = proxy_command(options, data) if options else ""
    if not proxy:
        return ""
    host, port = options["hostname"][0], options["port"][0]
    command = proxy.replace("[%h]:%p", f"{host}:{port}").replace("%h", host).replace("%p", port)
    # The proxy ends when it has nothing more to read.
    result = run(["sh", "-c", f"timeout 10 {command} </dev/null"], env=dict(os.environ), timeout=SECONDS, check=False)
    lines = [line for line in result.stderr.splitlines() if line.strip()]
    return lines[-1] if lines else ""
