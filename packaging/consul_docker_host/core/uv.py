"""Bootstrap the pinned uv, and let it install from the index that the user has configured for pip.

uv reads neither pip.conf nor PIP_*, and cannot fetch itself. So the interpreter's own pip does both.
"""

import ast
import os
import re
import sysconfig
import venv
import zipfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import cache_path

INSTALL_SECONDS = 3600.0
AGAIN = "if it is the network, run the same command again"
# pip's settings that lead to an index, each with uv's variable.
FOR_UV = {
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
    "extra-index-url": "UV_EXTRA_INDEX_URL",
    "index-url": "UV_DEFAULT_INDEX",
    "proxy": "HTTPS_PROXY",
    "retries": "UV_HTTP_RETRIES",
    "trusted-host": "UV_INSECURE_HOST",
}
# Other variables of pip, such as PIP_USER and PIP_TARGET, would install elsewhere.
PIP_SETTINGS = (
    *("CACHE_DIR", "CONFIG_FILE", "DEFAULT_TIMEOUT", "FIND_LINKS", "KEYRING_PROVIDER", "NO_CACHE_DIR", "NO_INDEX"),
    *("TIMEOUT", "USE_FEATURE", *(name.upper().replace("-", "_") for name in FOR_UV)),
)
# The variables by which programs that fetch packages find certificates and passwords.
FETCHING = ("CURL_CA_BUNDLE", "NETRC", "REQUESTS_CA_BUNDLE", "XDG_CONFIG_HOME")


def create(path: Path, lock: Path) -> None:
    """Create an environment with pip, and with the uv that ``lock`` pins."""
    try:
        # Python refuses a path with a colon: ./inv gives a link without one, unless the cache has one too.
        venv.EnvBuilder(symlinks=True).create(path.resolve() if path.is_symlink() else path)
    except ValueError as error:
        raise BuildError(str(error), hint="set XDG_CACHE_HOME to a directory without a colon") from error
    # Unpacking pip is ten times as fast as ensurepip. Debian and Fedora keep its wheel in a directory of their own.
    folders = (sysconfig.get_config_var("WHEEL_PKG_DIR"), f"{sysconfig.get_path('stdlib')}/ensurepip/_bundled")
    if wheels := [wheel for folder in folders if folder for wheel in Path(folder).glob("pip-*.whl")]:
        with zipfile.ZipFile(wheels[0]) as archive:
            archive.extractall(sysconfig.get_path("purelib", "venv", {"base": str(path)}))
    else:
        run([str(path / "bin/python"), "-Im", "ensurepip"], hint=f"install python{sysconfig.get_python_version()}-venv")
    _pip(path, "install", "--no-user", "--no-compile", "--require-hashes", "--no-deps", f"--requirement={lock}")
    if not (path / "bin/uv").exists():
        hint = "see pip config list: a target, prefix or root in it leads elsewhere"
        raise BuildError(f"pip did not install into {path}: uv", hint=hint)


def install(path: Path, lock: Path) -> None:
    """Install a lock into the environment; a lock is complete, so nothing is resolved."""
    options, variables = index_settings(path)
    options += ["--no-config", "--require-hashes", "--no-deps", f"--python={path}/bin/python", "--requirement=-"]
    # Unlike pip, uv fails where it cannot write its cache, as in a container whose user has no home.
    if not os.access(next(folder for folder in cache_path().parents if folder.exists()), os.W_OK):
        options.append("--no-cache")
    argv = [str(path / "bin/uv"), "pip", "install", *options]
    run(argv, env=variables, stdin=lock.read_text(), timeout=INSTALL_SECONDS, hint=_again(variables))


def index_settings(path: Path) -> tuple[list[str], dict[str, str]]:
    """Return uv's options and variables for pip's settings; a URL may have a password, so none is an option."""
    # -vvv outweighs a `quiet` in pip.conf, which would hide the list.
    listed = _pip(path, "config", "list", "-vvv")
    found = [
        re.findall(rf"^{section}\.([\w-]+)=(.*)", listed, re.MULTILINE) for section in ("global", "install", ":env:")
    ]
    pip: dict[str, str] = {name: ast.literal_eval(value).strip() for pairs in found for name, value in pairs}
    # pip passes over a directory that does not exist.
    links = [item for item in pip.get("find-links", "").split() if "://" in item or Path(item).exists()]
    variables = {FOR_UV[name]: value.replace("\n", " ") for name, value in pip.items() if name in FOR_UV} | {
        "UV_FIND_LINKS": ",".join(links),
        "UV_HTTP_TIMEOUT": pip.get("timeout", pip.get("default-timeout", "")).partition(".")[0],
        "UV_KEYRING_PROVIDER": "subprocess" if pip.get("keyring-provider") == "subprocess" else "",
    }
    # Like pip, uv looks at every index and trusts the system's certificates; the hashes decide what is installed.
    options = ["--index-strategy=unsafe-best-match", "--system-certs"]
    options += ["--no-index"] if pip.get("no-index", "").lower() in {"1", "on", "true", "yes"} else []
    return options, fetching_environment("UV", ["CACHE_DIR"]) | {key: text for key, text in variables.items() if text}


def fetching_environment(prefix: str, settings: Sequence[str]) -> dict[str, str]:
    """Return the caller's variables by which a program that fetches packages finds its index."""
    names = (*FETCHING, *(f"{prefix}_{setting}" for setting in settings))
    return network_environment() | {name: os.environ[name] for name in names if name in os.environ}


def _pip(path: Path, *arguments: str) -> str:
    argv = [str(path / "bin/python"), "-Im", "pip", "--disable-pip-version-check", "--no-input", *arguments]
    variables = fetching_environment("PIP", PIP_SETTINGS)
    return run(argv, env=variables, timeout=INSTALL_SECONDS, hint=_again(variables)).stdout


def _again(variables: Mapping[str, str]) -> str:
    return f"{AGAIN} {proxy.note_of(variables)}"
