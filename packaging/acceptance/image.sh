#!/bin/sh
# Installs Docker, the tools of the checks and Consul from what the image has, without a network.
# $1: the tree of Consul's test package, $2: Consul's version.
set -eu
export DEBIAN_FRONTEND=noninteractive
# Since Debian 13 the command is a package of its own.
client=
! apt-cache depends docker.io | grep -q 'Recommends: docker-cli' || client=docker-cli
# Servers come with Python, so no run has to wait for its installation.
apt-get install --yes --no-install-recommends bind9-dnsutils curl jq python3 docker.io $client
sed -i "s/@VERSION@/$2/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/" "$1/DEBIAN/control"
chmod 0755 "$1/DEBIAN" "$1"/DEBIAN/p*
dpkg-deb -Znone --build "$1" "$1.deb"
dpkg --install "$1.deb"
rm -r "$1" "$1.deb"
apt-cache gencaches
