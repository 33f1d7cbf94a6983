"""Let the user's services start only when the container images of a disk image are loaded."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from consul_docker_host.core.workspace import PROJECT, write_text
from consul_docker_host.package.overlay import LIST

PRELOAD_UNIT = f"{PROJECT}-preload.service"
DIRECTORIES = ("etc/systemd/system", "usr/local/lib/systemd/system", "usr/lib/systemd/system")
SERVICE_FILE = re.compile(rf"(?:^| /)(?:{'|'.join(DIRECTORIES)})/([^/\n]+\.service)$", re.MULTILINE)
SETTING = re.compile(r"^[ \t]*(After|Before|Wants|Requires|DefaultDependencies)[ \t]*=(.*)", re.MULTILINE)


def order_after_loading(tree: Path, paths: Iterable[str]) -> None:
    """Give a drop-in to each service of the overlay, and to each among ``paths``.

    A service that starts before Docker is left out, because systemd would break the cycle by dropping a unit.
    """
    overlay = (tree / LIST).read_text() if (tree / LIST).exists() else ""
    if services := set(SERVICE_FILE.findall("\n".join((overlay, *paths)))):
        early = _before_loading(tree)
        for name in sorted(name for name in services if _template(name) not in early):
            drop_in = tree / DIRECTORIES[0] / f"{name}.d" / f"50-{PROJECT}-preload.conf"
            write_text(drop_in, f"[Unit]\nAfter={PRELOAD_UNIT}\n")
            drop_in.parent.chmod(0o755)


def _before_loading(tree: Path) -> set[str]:
    """Return the units that start before the loading, or may do so."""
    earlier: dict[str, set[str]] = defaultdict(set)
    waiting = [PRELOAD_UNIT, "docker.service", "basic.target"]
    of_early_boot = set()
    for unit, key, value in _settings(tree):
        if key == "Before":
            earlier[value].add(unit)
        # A target starts after what it wants.
        elif key == "After" or (key in {"Wants", "Requires"} and unit.endswith(".target")):
            earlier[unit].add(value)
        # Mounts and sockets come before other units without a line that says so.
        if unit.endswith((".mount", ".socket")):
            waiting.append(unit)
        if key == "DefaultDependencies" and value.lower() in {"no", "false", "off", "0"}:
            of_early_boot.add(unit)
    found: set[str] = set()
    while waiting:
        if (unit := waiting.pop()) not in found:
            found.add(unit)
            waiting += earlier[unit]
    return found | of_early_boot


def _settings(tree: Path) -> Iterator[tuple[str, str, str]]:
    """Yield the unit, the key and each value of the settings that bear on the order."""
    for directory in (tree / name for name in DIRECTORIES):
        for path in (*directory.glob("*"), *directory.glob("*.d/*.conf")):
            # A link may lead out of the root.
            if not path.is_symlink() and path.is_file():
                unit = _template(path.relative_to(directory).parts[0].removesuffix(".d"))
                text = path.read_text(errors="replace").replace("\\\n", " ")
                for key, values in SETTING.findall(text):
                    yield from ((unit, key, _template(value)) for value in values.split())
        for link in (*directory.glob("*.wants/*"), *directory.glob("*.requires/*")):
            yield link.parent.stem, "Wants", _template(link.name)


def _template(unit: str) -> str:
    return re.sub(r"@.*\.", "@.", unit)
