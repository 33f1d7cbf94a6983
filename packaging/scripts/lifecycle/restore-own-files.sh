#!/bin/sh
# Part of the scripts that run after dpkg or rpm have removed files: see save-own-files.sh.
# shellcheck disable=SC2154 # each script sets it

# overlay_has KINDS FILE: the installed version lists the file with one of the kinds
overlay_has() {
    sed -nE "s/^($1) [^ ]* //p" "$root/usr/share/consul-docker-host/overlay" 2>/dev/null |
        grep -qxF "$2"
}

# restore_own_files: give the host its files back whose paths the package no longer uses
restore_own_files() {
    copies="$root/var/lib/consul-docker-host/before"
    [ -d "$copies" ] || return 0
    find "$copies" ! -type d | while read -r copy; do
        file=${copy#"$copies"}
        [ ! -e "$root$file" ] && [ ! -L "$root$file" ] || continue
        [ "$file" != /etc/dnsmasq.d/consul.conf ] || continue
        ! overlay_has 'keep|replace' "$file" || continue
        mkdir -p "$root${file%/*}"
        mv -fT "$copy" "$root$file" || exit
        ! cmp -s "$root$file" "$root$file.rpmsave" || rm -f "$root$file.rpmsave"
    done
}
