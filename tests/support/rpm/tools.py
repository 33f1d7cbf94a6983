"""The first release depends on curl and jq. The simulated rpm systems have both programs, but not in rpm's database."""

from consul_docker_host.testbed.host import Host

SPEC = """\
Name: tools
Version: 1
Release: 1
Summary: curl and jq of the image
License: Apache-2.0
BuildArch: noarch
Provides: curl jq
%description
Stand-in of the test suite.
%files
"""


def provide_tools(host: Host) -> None:
    """Enter curl and jq into rpm's database, unless it has them."""
    if host.run("rpm --query --whatprovides curl jq", check=False).returncode != 0:
        host.put("/var/tmp/tools.spec", SPEC)
        host.run("rpmbuild -bb --quiet --define '_rpmdir /var/tmp/tools' /var/tmp/tools.spec")
        host.run("rpm --install --force-debian /var/tmp/tools/*.rpm")
