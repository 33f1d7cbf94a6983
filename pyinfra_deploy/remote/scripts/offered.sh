#!/bin/sh
# offered.sh FAMILY LISTS: prints each version of consul in the host's repositories, pinned or not.
#   LISTS   present: by the package lists as they are; refreshed: by new ones; temporary: by new
#           ones that apt does not keep, because a comparison changes nothing
. ./managers.sh

family=$1 lists=$2
set --
if [ "$family" != rpm ]; then
    if [ "$lists" = temporary ]; then
        directory=$(mktemp -d) || exit
        trap 'rm -r "$directory"' EXIT
        chmod 0755 "$directory"
        set -- -o "Dir::State::Lists=$directory" \
            -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
    fi
    [ "$lists" = present ] || unlocked apt-get "$@" update >/dev/null
    apt-cache "$@" madison consul | awk '$NF == "Packages" { print $3 }'
elif is_zypper; then
    [ "$lists" = present ] || run_zypper refresh >/dev/null
    run_zypper --quiet search --details --match-exact --type package consul |
        awk -F ' *[|] *' '$2 == "consul" { print $4 }'
else
    [ "$lists" = present ] || set -- --refresh
    run_dnf --quiet --setopt=disable_excludes=main "$@" repoquery \
        --queryformat '%{version}-%{release}\n' consul
fi
exit 0
