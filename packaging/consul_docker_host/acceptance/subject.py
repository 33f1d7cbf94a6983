"""What is tested: a package, and what its settings promise. The pytest processes get it as JSON."""

import re
from pathlib import Path
from typing import Any

from pydantic import BaseModel, Field

from consul_docker_host.testbed.distributions import Distribution, Family

# Names the file with the subject.
VARIABLE = "CONSUL_DOCKER_HOST_SUBJECT"
# rpm also knows capabilities, such as perl(JSON) and /usr/bin/jq.
NAME = re.compile(r"[\w/][\w.+/-]*(\([\w.:+-]+\))?")


class ConsulLimits(BaseModel, frozen=True):
    """What the test hosts' Consul cannot do.

    ``unregistered`` is why it registers no [[services]]; with ``is_on_real_hosts`` the Consul of the settings does not
    either.
    """

    has_dns_token: bool = True
    unregistered: str = ""
    is_on_real_hosts: bool = False


class Application(BaseModel, frozen=True):
    """An application: the images that it runs, the files that have some, and the content of its secrets file.

    ``files`` has throwaway content for the host's files that it reads, and ``data`` names where it keeps data.
    """

    name: str
    images: tuple[str, ...] = ()
    archives: tuple[Path, ...] = ()
    variables: dict[str, str] = Field(default_factory=dict)
    files: dict[str, str] = Field(default_factory=dict)
    data: tuple[str, ...] = ()
    awaits_job: bool = False
    secret_owners: dict[str, int] = Field(default_factory=dict)


class Subject(BaseModel, frozen=True):
    """A package on a distribution.

    ``files`` has the mode and SHA-256 of each path. ``container`` is the server, ``client`` the client and ``spare``
    the host for the upgrade; ``engine`` is the address of their engine, None for that of the environment.
    ``consul_version`` is that of the program on all of them. ``other_cluster`` names the settings that rule out
    ``is_init``, and ``no_client`` is why the package cannot run on a client. ``units`` are those of the overlay.
    ``given_files`` are those of test.files.
    """

    distribution: Distribution
    package: Path
    settings: dict[str, Any]
    files: dict[str, tuple[int, str]]
    depends: tuple[str, ...] = ()
    earlier: Path | None = None
    engine: str | None = None
    container: str = ""
    spare: str = ""
    consul_version: str = ""
    limits: ConsulLimits = ConsulLimits()
    client: str = ""
    is_init: bool = False
    other_cluster: str = ""
    no_client: str = ""
    units: tuple[str, ...] = ()
    applications: tuple[Application, ...] = ()
    needs_network: tuple[str, ...] = ()
    given_files: dict[str, Path] = Field(default_factory=dict)

    @property
    def is_deb(self) -> bool:
        """Whether the host has apt. Only those hosts have Docker, which most rpm distributions do not ship."""
        return self.distribution.family is Family.DEB

    @property
    def is_simulated(self) -> bool:
        """Whether the host is a Debian root with rpm, which has no repository of a distribution."""
        return not self.is_deb and bool(self.distribution.suite)

    @property
    def name(self) -> str:
        """The package's name."""
        return str(self.settings["package"]["name"])

    @property
    def consul(self) -> dict[str, Any]:
        """The table [consul] of the settings."""
        return dict(self.settings["consul"])

    @property
    def link_address(self) -> str:
        """The address of Consul and DNS."""
        return str(self.settings["link"]["address"])


def package_names(dependency: str) -> list[str]:
    """Return the names in a dependency of a deb or an rpm, without versions; there are several for alternatives."""
    return [found[0] for part in re.split(r" or |[|]", dependency) if (found := NAME.search(part))]
