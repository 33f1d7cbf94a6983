#!/bin/sh
# content.sh PACKAGE: prints "FAMILY DIGEST" for each database that has the package; see content.py.
# content.sh PACKAGE FAMILY VERSION [refresh]: prints the same for this version in the host's
# repositories, and nothing if it cannot be downloaded.
. ./managers.sh

# deb_digest COMMAND...: the command prints the control file whose name is appended to it
deb_digest() {
    "$@" md5sums >/dev/null 2>&1 || return 0
    for name in md5sums preinst postinst prerm postrm triggers; do
        "$@" $name 2>/dev/null
    done | sha256sum | sed 's/ .*//; s/^/deb /'
}

rpm_digest() { rpm -q --queryformat 'rpm %{SHA256HEADER}\n' "$@" 2>/dev/null | grep '^rpm ' || :; }

if [ $# -eq 1 ]; then
    deb_digest dpkg-query --control-show "$1"
    rpm_digest "$1"
    exit
fi
directory=$(mktemp -d) && cd "$directory" || exit
trap 'rm -rf "$directory"' EXIT
if [ "$2" = rpm ] && is_zypper; then
    {
        [ -z "${4:-}" ] || refresh_zypper
        run_zypper --pkg-cache-dir "$directory" download "$1=$3"
    } >/dev/null 2>&1
    rpm_digest --nosignature --package "$(find . -name '*.rpm')"
elif [ "$2" = rpm ]; then
    # dnf 4 has "download" only with a plugin.
    {
        dnf --assumeyes ${4:+--refresh} download "$1-$3" ||
            dnf --assumeyes ${4:+--refresh} reinstall --downloadonly --destdir "$directory" "$1-$3"
    } >/dev/null 2>&1
    rpm_digest --nosignature --package ./*.rpm
else
    {
        apt-get download "$1=$3" ||
            { [ -n "${4:-}" ] && apt-get update && apt-get download "$1=$3"; }
    } >/dev/null 2>&1
    deb_digest dpkg-deb --info ./*.deb
fi
