"""Create a virtual environment, and let pip install locked packages from the index that the user has configured."""

import os
import venv
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import network_environment, run

INSTALL_SECONDS = 3600.0
# Other variables of pip, such as PIP_USER and PIP_TARGET, would install elsewhere.
PIP_SETTINGS = (
    *("CACHE_DIR", "CERT", "CLIENT_CERT", "CONFIG_FILE", "DEFAULT_TIMEOUT", "EXTRA_INDEX_URL", "FIND_LINKS"),
    *("INDEX_URL", "KEYRING_PROVIDER", "NO_CACHE_DIR", "NO_INDEX", "PROXY", "RETRIES", "TIMEOUT", "TRUSTED_HOST"),
)
# The variables by which programs that fetch packages find certificates and passwords.
FETCHING = ("CURL_CA_BUNDLE", "NETRC", "REQUESTS_CA_BUNDLE", "XDG_CONFIG_HOME")


def create(path: Path) -> None:
    """Create an environment with pip."""
    try:
        # Python refuses a path with a colon: ./inv gives a link without one, unless the cache has one too.
        venv.create(path.resolve() if path.is_symlink() else path, symlinks=True)
    except ValueError as error:
        raise BuildError(str(error), hint="set XDG_CACHE_HOME to a directory without a colon") from error
    run([str(path / "bin/python"), "-Im", "ensurepip", "--default-pip"], hint="install the package python3.15-venv")


def install(path: Path, lock: Path) -> None:
    """Install a lock into the environment; a lock is complete, so nothing is resolved."""
    variables = fetching_environment("PIP", PIP_SETTINGS)
    argv = [str(path / "bin/python"), "-Im", "pip", "install", "--disable-pip-version-check", "--no-input", "--no-user"]
    argv += ["--no-compile", "--require-hashes", "--no-deps", f"--requirement={lock}"]
    hint = f"if it is the network, run the same command again {proxy.note_of(variables)}"
    run(argv, env=variables, timeout=INSTALL_SECONDS, hint=hint)


def fetching_environment(prefix: str, settings: Sequence[str]) -> dict[str, str]:
    """Return the caller's variables by which a program that fetches packages finds its index."""
    names = (*FETCHING, *(f"{prefix}_{setting}" for setting in settings))
    return network_environment() | {name: os.environ[name] for name in names if name in os.environ}
