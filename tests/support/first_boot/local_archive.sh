#!/bin/sh
# Replaces Debian's archive with a local one, which has what the installers need and $ALSO_WANTED.
set -eu
apt-get clean
rm -f /etc/apt/preferences.d/consul-docker-host-test
# Of the recommended packages only these: git and the like would double the time of a first boot.
wanted='docker.io dnsmasq nftables python3 iproute2 gpg gnupg curl apparmor dns-root-data'
if apt-cache show docker-cli 2>/dev/null | grep -q .; then wanted="$wanted docker-cli"; fi
# shellcheck disable=SC2086
apt-get install --quiet --yes --download-only --no-install-recommends $wanted ${ALSO_WANTED:-}

mkdir /srv/debian
cd /srv/debian
for file in /var/cache/apt/archives/*.deb; do
    # Uncompressed, because an emulated processor needs minutes for xz.
    name=$(dpkg-deb --field "$file" Package).deb
    dpkg-deb --raw-extract "$file" tree
    dpkg-deb --nocheck -Znone --build tree "$name" >/dev/null
    rm -r tree "$file"
    dpkg-deb --field "$name"
    printf 'Filename: ./%s\nSize: %s\n' "$name" "$(stat -c %s "$name")"
    printf 'SHA256: %s\n\n' "$(sha256sum <"$name" | cut -c 1-64)"
done >Packages
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/srv/debian ./' >/etc/apt/sources.list
