#!/bin/sh
# Gives a bare host a stand-in for Docker's repository, and installs docker-ce without Compose.
# The packages have Debian's programs under Docker's names, and conflict with Debian's packages.
set -eu
mkdir /srv/docker
cd /srv/docker

# repack DEBIANS_NAME DOCKERS_NAME DEPENDENCY
repack() {
    dpkg-deb --raw-extract "/srv/debian/$1.deb" tree
    sed -Ei -e '/^(Source|Recommends|Conflicts|Breaks|Replaces|Provides):/d' \
        -e "s/^Package: .*/Package: $2\nConflicts: $1/" \
        -e "s/^Depends: /&$3, /" tree/DEBIAN/control
    dpkg-deb -Znone --build tree "$2.deb" >/dev/null
    rm -r tree
    dpkg-deb --field "$2.deb"
    printf 'Filename: ./%s\nSize: %s\n' "$2.deb" "$(stat -c %s "$2.deb")"
    printf 'SHA256: %s\n\n' "$(sha256sum <"$2.deb" | cut -c 1-64)"
}

{
    repack docker.io docker-ce docker-ce-cli
    repack docker-cli docker-ce-cli libc6
    repack docker-compose docker-compose-plugin libc6
} >Packages
echo 'deb [trusted=yes] file:/srv/docker ./' >/etc/apt/sources.list.d/docker.list
apt-get --quiet update
DEBIAN_FRONTEND=noninteractive apt-get install --quiet --yes --no-install-recommends docker-ce
