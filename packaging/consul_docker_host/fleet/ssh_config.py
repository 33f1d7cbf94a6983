"""Let OpenSSH decide how a host is reached, and pass its decision to pyinfra in the simple form that it reads.

pyinfra's own reader lacks a part of ssh_config(5): several names in one Include, Match exec, HostKeyAlias, quotes, the
system's files. ``ssh -G`` prints the result of all of them for one host.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from gevent.pool import Pool

from consul_docker_host.core.run import find_program, run
from consul_docker_host.core.workspace import content_key

AT_ONCE = 16
SECONDS = 20.0
# The keys that pyinfra reads and that need no change.
PLAIN = ("user", "port", "identityagent", "forwardagent", "connecttimeout", "serveraliveinterval", "certificatefile")
KNOWN_HOSTS = ("userknownhostsfile", "globalknownhostsfile")
DEFAULT_KNOWN_HOSTS = "~/.ssh/known_hosts"
ACCEPTING = ("accept-new", "no", "off")
Options = dict[str, list[str]]


def resolve(hosts: Mapping[str, dict[str, Any]], folder: Path) -> None:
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
    path.write_text("\n".join(text), encoding="utf-8")


def target_of(name: str, data: Mapping[str, Any]) -> str:
    """Return the name by which pyinfra looks for a host in ssh_config."""
    return str(data.get("ssh_hostname") or name.removeprefix("@ssh/"))


def decision_of(name: str, data: Mapping[str, Any]) -> Options:
    """Return the options of ``ssh -G`` for a host, in lower case; empty if OpenSSH refuses the files."""
    argv = ["ssh", "-G", *own_file(data)]
    for key, flag in (("ssh_user", "-l"), ("ssh_port", "-p")):
        argv += [flag, str(data[key])] if data.get(key) else []
    # OpenSSH finds the operator's files by the user's entry in passwd, and their agent by this variable.
    result = run([*argv, "--", target_of(name, data)], env=dict(os.environ), timeout=SECONDS, check=False)
    options: Options = {}
    if result.returncode == 0:
        for line in result.stdout.splitlines():
            key, _, value = line.partition(" ")
            options.setdefault(key.lower(), []).append(value)
    return options


def own_file(data: Mapping[str, Any]) -> list[str]:
    """Return the options of ssh for the file that the data of a host name."""
    return ["-F", str(home(data["ssh_config_file"]))] if data.get("ssh_config_file") else []


def home(path: object) -> Path:
    """Return a path with ~ replaced."""
    return Path(str(path)).expanduser()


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
    path.write_text("".join(f"{name} {line.partition(' ')[2]}\n" for line in lines), encoding="utf-8")
    return path


def file_mistakes(name: str, data: Mapping[str, Any]) -> Iterator[str]:
    """Yield the mistakes in the data that name files of ssh's; a missing one would look like an unknown host key."""
    for key in ("ssh_config_file", "ssh_key", "ssh_known_hosts_file"):
        path = home(data.get(key) or "")
        is_written = key == "ssh_known_hosts_file" and data.get("ssh_strict_host_key_checking") in ACCEPTING
        if data.get(key) and not (path.parent.is_dir() if is_written else path.is_file()):
            yield f"{name}: {key}: {path}: no such {'directory' if is_written else 'file'}"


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
