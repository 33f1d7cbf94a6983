#!/bin/sh
# available.sh FAMILY PACKAGE...: fails unless the host's repositories have each package. The lists
# are refreshed only if they are not sufficient.
. ./managers.sh

family=$1
shift

in_apt() { listed=$(apt-cache show "$1" 2>/dev/null) && [ "$listed" ] || apt-get -s install "$1"; }

is_offered() {
    if [ "$family" != rpm ]; then
        in_apt "$1" || { unlocked apt-get update && in_apt "$1"; }
    elif is_zypper; then
        run_zypper search --match-exact --provides "$1"
    else
        [ "$(run_dnf --quiet repoquery --whatprovides "$1")" ] ||
            [ "$(run_dnf --quiet --refresh repoquery "$1")" ]
    fi
}

for package; do
    # Files, URLs and groups are left to the installation.
    case $package in */* | @* | -*) continue ;; esac
    if ! is_offered "$package" >/dev/null 2>&1; then
        echo "no repository of this host has the extra package $package" >&2
        exit 1
    fi
done
