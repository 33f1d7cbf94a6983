"""A deb with one file, for the tests of the repository."""

from pathlib import Path

from tests.support.simulation import archives

CONTROL = """Package: {name}
Version: {version}
Section: net
Priority: optional
Architecture: all
Maintainer: bench <bench@bench.example>
Installed-Size: 100
Depends: dnsmasq, nftables, iproute2, python3 (>= 3.9), systemd, procps
Description: one of many
 It has a second line.
"""


def write_deb(folder: Path, version: str, name: str = "bench") -> Path:
    """Write the deb into ``folder``."""
    path = folder / f"{name}_{version}_all.deb"
    control = {"control": CONTROL.format(name=name, version=version)}
    path.write_bytes(archives.write_deb(control, {"usr/share/bench": version}))
    return path
