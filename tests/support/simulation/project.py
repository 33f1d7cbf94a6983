"""What a team has in its checkout: the build, the inventory and the secrets."""

import os
import zlib
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.simulation.builds import DEB, PACKAGE, RPM, Application, Build

INVENTORY = "fleet.py"
# An application exits at once if the value of a secret begins with this.
MISTYPED = "mistyped"


@dataclass(kw_only=True)
class Project:
    """``placement`` has every host of the inventory with its applications, and ``secrets`` are by application."""

    build: Build
    servers: tuple[str, ...]
    placement: dict[str, tuple[str, ...]]
    secrets: dict[str, dict[str, str]]
    consul: str = "1.14.11-1"
    inventory: str = INVENTORY
    fleet: str = ""  # cdh_fleet
    rpm_hosts: tuple[str, ...] = ()
    installs_missing: bool = False
    more_data: dict[str, dict] = field(default_factory=dict)  # further keys of the inventory, by host

    def hosts_of(self, application: str) -> list[str]:
        return [host for host, names in self.placement.items() if application in names]

    def family_of(self, host: str) -> str:
        return RPM if host in self.rpm_hosts else DEB

    def consul_file(self, family: str) -> str:
        return f"consul-{self.consul}.x86_64.rpm" if family == RPM else f"consul_{self.consul}_amd64.deb"

    def env_file(self, application: str) -> str:
        return "".join(f"{name}={value}\n" for name, value in self.secrets.get(application, {}).items())

    def data_of(self, host: str) -> dict:
        return {
            "cdh_secure_cluster": True,
            "cdh_consul": self.consul_file(self.family_of(host)),
            "cdh_applications": list(self.placement[host]),
            "cdh_application_secrets": {name: f"secrets/{name}.env" for name in self.secrets},
            **({"cdh_role": "server"} if host in self.servers else {}),
            **({"cdh_fleet": self.fleet} if self.fleet else {}),
            **({"cdh_install_missing": True} if self.installs_missing else {}),
            **self.more_data.get(host, {}),
        }

    def files(self) -> dict[str, bytes]:
        servers = [(host, self.data_of(host)) for host in self.placement if host in self.servers]
        clients = [(host, self.data_of(host)) for host in self.placement if host not in self.servers]
        tables = "".join(f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\n' for name in self.build.by_name)
        families = (DEB, RPM) if self.rpm_hosts else (DEB,)
        return {
            "cdh.toml": f'[package]\nname = "{PACKAGE}"\n{tables}'.encode(),
            self.inventory: f"servers = {servers!r}\nclients = {clients!r}\n".encode(),
            **{self.consul_file(each): self.consul.encode() for each in families},
            **{f"dist/{self.build.file_name(each)}": self.build.packages[each] for each in families},
            **{f"secrets/{name}.env": self.env_file(name).encode() for name in self.secrets},
        }


def first_project(servers: int, rpm_hosts: tuple[str, ...] = ()) -> Project:
    """Return version 1.0.0, with `shop` on the clients a and b, and `db` on the server s1."""
    names = tuple(f"s{number + 1}" for number in range(servers))
    db = Application(name="db", tag="1.0.0", has_data=True)
    shop = Application(name="shop", tag="1.0.0", variables=("API_KEY",))
    return Project(
        build=Build(version="1.0.0", applications=(db, shop), revision="2.el9" if rpm_hosts else "1"),
        rpm_hosts=rpm_hosts,
        servers=names,
        placement={**dict.fromkeys(names, ()), "s1": ("db",), "a": ("shop",), "b": ("shop",)},
        secrets={"shop": {"API_KEY": "secret-0"}},
    )


def staging_project() -> Project:
    """Return version 1.100.0 with other secrets, `shop` on the client x, and `db` on the server t1."""
    return Project(
        build=Build(version="1.100.0", applications=first_project(1).build.applications),
        servers=("t1",),
        placement={"t1": ("db",), "x": ("shop",)},
        secrets={"shop": {"API_KEY": "staging-0"}},
        inventory="staging.py",
    )


def write_changes(directory: Path, former: dict[str, bytes], files: dict[str, bytes]) -> None:
    """Turn a directory with the ``former`` files into one with these."""
    for name in former.keys() - files.keys():
        (directory / name).unlink()
    for name, content in files.items() - former.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        path.chmod(0o600 if name.startswith("secrets/") else 0o644)
        # The deploy caches a package by its path and time, and all histories share one process.
        os.utime(path, ns=(0, zlib.crc32(content)))
