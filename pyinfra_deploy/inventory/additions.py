"""What a deploy adds to a host besides our package. No host is asked here."""

from dataclasses import dataclass
from enum import StrEnum

SET_UP = "Install the missing programs"
# The programs. Consul is installed first, because its repository, key and version are most likely to be wrong.
CONSUL = "consul"
DOCKER = "docker"
COMPOSE = "compose"


class Kind(StrEnum):
    """What is added."""

    PROGRAM = "program"
    REPOSITORY = "repository"
    PACKAGE = "package"  # one that the set-up itself needs
    EXTRA = "extra-package"


# The subjects of their lines in a plan.
SUBJECTS = {Kind.REPOSITORY: "new repository", Kind.PACKAGE: "required packages", Kind.EXTRA: "extra packages"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Addition:
    """A program, a package, or the URL of a repository; only Consul has a ``version``."""

    kind: Kind
    name: str
    version: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Needs:
    """What a host lacks, and the reasons why it cannot get it."""

    additions: tuple[Addition, ...] = ()
    obstacles: tuple[str, ...] = ()

    def names(self, kind: Kind) -> tuple[str, ...]:
        """Return the names of the additions of one kind."""
        return tuple(each.name for each in self.additions if each.kind is kind)

    @property
    def programs(self) -> tuple[str, ...]:
        """The programs, in the order of their installation."""
        return self.names(Kind.PROGRAM)
