#!/bin/sh
# Part of the deb's scripts: lets the files of overlay.replace have the paths of other packages.
# shellcheck disable=SC2154 # each script sets it

# divert_files PATHS: dpkg writes the other packages' versions of these files, and of no others, to
# "before", from where a removal restores them
divert_files() {
    copies=/var/lib/consul-docker-host/before
    LC_ALL=C dpkg-divert --list "$DPKG_MAINTSCRIPT_PACKAGE" |
        sed -n "s|^diversion of .* to $copies\(.*\) by .*|\1|p" |
        xargs -rn1 -d '\n' dpkg-divert --quiet --no-rename --remove
    printf '%s\n' "$1" | grep . | while read -r file; do
        mkdir -p "$root$copies${file%/*}"
        dpkg-divert --quiet --no-rename --divert "$copies$file" --add "$file"
        # The other package is unpacked, and not configured yet.
        [ ! -e "$root$file.dpkg-new" ] || mv -fT "$root$file.dpkg-new" "$root$copies$file.dpkg-new"
    done
}
