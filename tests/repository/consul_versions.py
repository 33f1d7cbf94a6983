"""A repository in HashiCorp's layout with stand-ins of Consul in several versions, made on the host that reads it."""

from dataclasses import dataclass

from consul_docker_host.core.run import Result
from consul_docker_host.testbed.distributions import Distribution, Family
from tests.repository.client import SERVER, Client

SITE = "http://127.0.0.1:8080"
MIRROR = f"{SITE}/apt"
VERSIONS = ("1.2.3", "1.22.7", "2.0.1", "2.0.3", "2.0.10", "2.1.0", "12.0.0")
# Their names begin like Consul's, and a pin must not hide them.
NEIGHBOURS = ("consul-docker-host", "consul-template")
# Both scripts take NAME=VERSION of each package.
DEBS = r"""
. /etc/os-release
index=dists/$VERSION_CODENAME/main/binary-$(dpkg --print-architecture)
mkdir -p /srv/site/apt/$index && cd /srv/site/apt
for package; do
    name=${package%=*} version=${package#*=} root=/tmp/stand-in/$package
    mkdir -p $root/DEBIAN $root/usr/bin
    printf '#!/bin/sh\necho Consul v%s\n' $version >$root/usr/bin/$name && chmod 755 $root/usr/bin/$name
    printf '%s\n' "Package: $name" "Version: $version-1" 'Architecture: all' 'Maintainer: Tests <t@example.org>' \
        'Description: stand-in' >$root/DEBIAN/control
    file=${name}_$version.deb
    dpkg-deb -Znone -b $root $file
    cat $root/DEBIAN/control - >>$index/Packages <<END
Filename: $file
Size: $(stat -c %s $file)
SHA256: $(sha256sum <$file | cut -c 1-64)

END
done
cd dists/$VERSION_CODENAME && file=$(echo main/*/Packages)
printf '%s\n' 'Origin: Mirror' "Codename: $VERSION_CODENAME" "Date: $(date -Ru)" 'SHA256:' \
    " $(sha256sum <$file | cut -c 1-64) $(stat -c %s $file) $file" >Release
echo "deb [trusted=yes] http://127.0.0.1:8080/apt $VERSION_CODENAME main" >/etc/apt/sources.list.d/mirror.list
echo 'Unattended-Upgrade::Origins-Pattern { "origin=Mirror"; };' >/etc/apt/apt.conf.d/60mirror
rm -f /etc/apt/preferences.d/consul-docker-host-test
"""
RPMS = r"""
for package; do
    name=${package%=*} version=${package#*=}
    printf '%s\n' "Name: $name" "Version: $version" 'Release: 1' 'Summary: stand-in' 'License: Apache-2.0' \
        'BuildArch: noarch' 'AutoReq: no' '%description' '%install' 'mkdir -p %{buildroot}/usr/bin' \
        "(echo '#!/bin/sh'; echo echo Consul v$version) >%{buildroot}/usr/bin/$name" \
        '%files' "%attr(755,root,root) /usr/bin/$name" >/tmp/stand-in.spec
    rpmbuild -bb --quiet --define '_rpmdir /srv/site/rpms' --define '__os_install_post %{nil}' /tmp/stand-in.spec
done
createrepo_c -q /srv/site/rpms
printf '%s\n' '[hashicorp]' name=Mirror baseurl=http://127.0.0.1:8080/rpms gpgcheck=0 >/etc/yum.repos.d/hashicorp.repo
# The simulated system is a Debian root.
rm -f /usr/bin/apt-get
"""


@dataclass(frozen=True, slots=True)
class Offered:
    """A host that has the repository, and its package manager."""

    client: Client
    is_deb: bool

    def manage(self, *arguments: str, check: bool = True) -> Result:
        """Run apt-get or dnf."""
        return (self.client.apt if self.is_deb else self.client.dnf)(*arguments, check=check)

    def upgrade(self) -> None:
        """Upgrade the host in each way that its package manager has."""
        if self.is_deb:
            self.client.host.run("unattended-upgrade", seconds=120)
        self.manage("dist-upgrade" if self.is_deb else "upgrade")

    def install(self, version: str) -> None:
        """Install one release."""
        self.manage("install", f"consul={version}-1" if self.is_deb else f"consul-{version}")

    def reset(self) -> None:
        """Remove Consul and its pin."""
        if self.is_deb:
            self.client.host.run("rm -f /etc/apt/preferences.d/consul.pref; dpkg --purge consul")
        else:
            self.client.host.run("sed -i '/Keeps Consul/d;/^exclude/d' /etc/dnf/dnf.conf; rpm -e consul || :")

    @property
    def version(self) -> str:
        """The installed release of Consul; empty if there is none."""
        return self.client.host.run("consul version", check=False).stdout.strip().partition("Consul v")[2]


def offer(client: Client, distribution: Distribution) -> Offered:
    """Make the repository on this host."""
    is_deb = distribution.family is Family.DEB
    packages = [*(f"consul={version}" for version in VERSIONS), *(f"{name}=0.1.0" for name in NEIGHBOURS)]
    client.host.run(["sh", "-ec", DEBS if is_deb else RPMS, "sh", *packages], seconds=180)
    client.host.run(SERVER)
    client.host.wait_until(f"curl --silent --fail --output /dev/null {SITE}/", 20)
    if is_deb:
        client.apt("update")
    return Offered(client, is_deb)
