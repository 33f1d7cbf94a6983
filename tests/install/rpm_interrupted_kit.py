"""What the scenarios of an interrupted rpm share."""

from consul_docker_host.testbed.host import Host
from tests.install.rpm_kit import Rpm
from tests.support.packages import NAME, Installer

TARGET = f"{NAME}.target"
# rpm names what it unpacks by the second in which it started; a repetition in the same one stumbles over the first.
NEXT_SECOND = "sleep 1"


def upgrade_command(installer: Installer) -> list[str]:
    """Return the command that installs the package or brings it to the present version."""
    return ["rpm", "--force-debian", "--upgrade", installer.target]


def assert_healed(host: Host, installer: Installer) -> None:
    """Repeat the command and fail unless one version is there and all of it."""
    host.run(NEXT_SECOND)
    Rpm(host).run("--upgrade", "--replacepkgs", installer.target)
    assert len(Rpm(host).versions()) == 1
    assert Rpm(host).verify() == ""
    assert host.service(TARGET).is_enabled
    assert host.output("find / -xdev -name '*;*' -path '*consul*'") == ""
