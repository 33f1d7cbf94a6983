"""Build programs in Go with the machine's toolchain."""

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from consul_docker_host.core import run
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT, built_once, cache_folder, content_key

OLDEST = (1, 27)  # every go.mod of ours requires it
INSTALL = "install Go 1.27 or later from https://go.dev/dl/, and put its bin directory first on the PATH"
# PyPI's package of actionlint downloads its program without a digest. locks/actionlint has the digests of its modules.
ACTIONLINT = "github.com/rhysd/actionlint/cmd/actionlint"


class MissingGoError(BuildError):
    """The machine has no Go that can build our modules."""


def actionlint_name() -> str:
    """Return the name of actionlint's program in the folder."""
    locks = sorted((ROOT / "locks" / "actionlint").iterdir())
    return f"actionlint-{content_key([path.read_bytes() for path in locks])[:12]}"


def actionlint_program() -> Path:
    """Return the program of actionlint, built on the first call."""
    module = ROOT / "locks" / "actionlint"
    return built_once(cache_folder("go") / actionlint_name(), lambda target: build_program(module, ACTIONLINT, target))


def go_program() -> Path:
    """Return the machine's Go, or say what to install if it is missing or older than our modules require."""
    go = run.find_program("go")
    if go is None:
        raise MissingGoError("go is not on the PATH", hint=INSTALL)
    if (version := go_version(go)) < OLDEST:
        found = f"is Go {'.'.join(map(str, version))}" if version else "does not report a version"
        raise MissingGoError(f"{go}: {found}", hint=INSTALL)
    return go


def go_version(go: Path) -> tuple[int, ...]:
    """Return the version that this Go program reports; () if it does not run."""
    result = run.run([str(go), "version"], env={"GOTOOLCHAIN": "local"}, check=False, timeout=30)
    match = re.search(r"\bgo(\d+(?:\.\d+)+)", result.stdout)
    return tuple(int(part) for part in match.group(1).split(".")) if match else ()


def build_program(
    module: Path,
    package: str,
    target: Path,
    *,
    architecture: str = "",
    variables: Mapping[str, str] | None = None,
    options: Sequence[str] = (),
) -> None:
    """Build a static program for this machine or another ``architecture``, reproducible from the module's pins.

    ``variables`` are strings of the program that its own build sets, such as its version, by their full names;
    ``options`` are further ones of `go build`.
    Go's caches are placed in our own, because HOME may be unset, new or not writable.
    """
    folder = cache_folder("go")
    passed = ("GOPROXY", "GOSUMDB", "GONOSUMDB", "GOPRIVATE", "GOINSECURE")
    go = go_program()
    environment = run.network_environment() | {name: os.environ[name] for name in passed if name in os.environ}
    environment |= {
        "GOMODCACHE": str(folder / "mod"),
        "GOCACHE": str(folder / "build"),
        "GOPATH": str(folder / "path"),
        "GOENV": "off",
        "GOTOOLCHAIN": "local",
        "GOFLAGS": "-buildvcs=false -gcflags=all=-dwarf=false",
        # The compiler spends much of its time collecting garbage otherwise.
        "GOGC": "400",
        "CGO_ENABLED": "0",
        **({"GOARCH": architecture} if architecture else {}),
    }
    flags = " ".join(["-s -w", *(f"-X {name}={value}" for name, value in (variables or {}).items())])
    command = [str(go), "build", "-mod=readonly", "-trimpath", *options, "-ldflags", flags, "-o", str(target), package]
    run.run(command, cwd=module, env=environment, timeout=2400, hint="the first build needs Go's module proxy")
